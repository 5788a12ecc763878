/**
 * Publishes the live threads of this process (the survivors) and their current sessions. Other processes
 * learn from this report that a thread has exited, or has lost its session because it stalled. They release
 * the thread's locks and ephemeral nodes only then.
 *
 *   the thread exits or its session ends ──▶ the thread's last entries reach the log ──▶ publish
 */
import { TangoError } from '../../common/tango-error.ts';
import type { LivenessReport } from '../../shared-memory/process-table.ts';
import {
  type StallDetector,
  sessionPollMs,
  sessionStallDetector,
} from '../../shared-memory/stalls.ts';
import type { LogClient } from '../log/log-client.ts';
import type { ClusterLog } from './cluster-log.ts';

/** The delay before a retry after the cluster has rejected an update. */
const RETRY_MS = 1000;

export class SurvivorPublisher {
  readonly #client: LogClient;
  readonly #oldestPendingMs: () => number;
  readonly #stalls: StallDetector;
  #published = '';
  /** A report that waits to be published, and the time at which it was made. */
  #unpublished: { readonly text: string; readonly ms: number } | undefined;
  #isPublishing = false;
  #retryAtMs = 0;

  /**
   * @param oldestPendingMs Returns the arrival time of the oldest entry that is not in the log yet, or
   *   Infinity if there is no such entry.
   */
  constructor(client: LogClient, oldestPendingMs: () => number) {
    this.#client = client;
    this.#oldestPendingMs = oldestPendingMs;
    this.#stalls = sessionStallDetector(client.memory.views, client.times.sessionTimeoutMs);
  }

  get pollMs(): number {
    return sessionPollMs(this.#client.times.sessionTimeoutMs);
  }

  /** Records that `text` is the value that all processes currently see for this process. */
  onPublished(text: string): void {
    this.#published = text;
    if (this.#unpublished?.text === text) this.#unpublished = undefined;
  }

  /** Ends the sessions of stalled threads, and publishes the report if it has changed. */
  poll(log: ClusterLog): void {
    const { memory, context } = this.#client;
    // No thread has ever had a session, so there is nothing to release.
    if (memory.views.users() === 0) return;
    this.#endStalledSessions();
    if (this.#isPublishing || context.now() < this.#retryAtMs) return;
    const report = this.#unpublished;
    if (report === undefined) {
      const text = JSON.stringify(this.#survivors());
      if (text !== this.#published) this.#unpublished = { text, ms: context.now() };
      return;
    }
    // The last entries of a thread that the report declares ended reach the gateway within one polling
    // interval after the report was made. Wait until these entries have reached the cluster.
    if (this.#oldestPendingMs() <= report.ms + this.pollMs) return;
    this.#unpublished = undefined;
    void this.#publish(log, report.text);
  }

  #endStalledSessions(): void {
    const { threads, views } = this.#client.memory;
    for (let thread = 0; thread < threads.count; thread++) {
      const incarnation = threads.tenant(thread);
      if (incarnation === 0) continue;
      this.#stalls.poll(thread, incarnation);
      const beats = this.#stalls.stalledAt(thread, incarnation);
      if (beats !== undefined) views.endSession(thread, beats);
    }
  }

  #survivors(): LivenessReport {
    const { threads, views } = this.#client.memory;
    // Read `upTo`, the highest incarnation that has used a session, FIRST. The owner assigns thread indexes
    // in the order of the incarnations, so the loop below finds every live thread up to `upTo`.
    const upTo = views.users();
    const living: [number, number][] = [];
    for (let thread = 0; thread < threads.count; thread++) {
      const session = views.session(thread);
      // AFTER reading the session, which therefore belongs to this incarnation or to an earlier one.
      const incarnation = threads.tenant(thread);
      if (incarnation > 0 && incarnation <= upTo) living.push([incarnation, session]);
    }
    return { upTo, living };
  }

  async #publish(log: ClusterLog, text: string): Promise<void> {
    this.#isPublishing = true;
    try {
      await log.publish(text);
    } catch (error) {
      if (!(error instanceof TangoError)) throw error;
      this.#retryAtMs = this.#client.context.now() + RETRY_MS;
    }
    this.#isPublishing = false;
  }
}
