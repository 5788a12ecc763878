/**
 * Publishes which threads of this process have exited, and which have lost their session because they
 * stalled. The gateway detects both. Other processes release what such a thread held only after it has been
 * published.
 *
 *   the session ends in the view table ──▶ the thread's last entries reach the log ──▶ publish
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
  #unpublished: { readonly text: string; readonly ms: number } | undefined;
  #isPublishing = false;
  #retryAtMs = 0;

  /**
   * @param oldestPendingMs Returns the arrival time of the oldest entry that is not in the log yet, or
   * Infinity
   *   if there is no such entry.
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
    // The gateway received the last entries of those threads within one polling interval. Wait until these
    // entries have reached the cluster.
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
    // Read this FIRST. One thread assigns the indexes, in order, so every incarnation up to `upTo` already
    // has its index.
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
