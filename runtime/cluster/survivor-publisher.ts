/**
 * Publishes the live threads of this process (the survivors) and their current sessions. Other processes
 * learn from this report that a thread has exited, or has lost its session because it stalled. They release
 * the thread's locks and ephemeral nodes only then.
 *
 *   the thread exits or its session ends ──▶ the thread's last entries reach the log ──▶ publish
 */
import { TangoError } from '../../common/tango-error.ts';
import type { LogClient } from '../log/log-client.ts';
import { SessionSurvey } from '../recovery/session-survey.ts';
import type { ClusterLog } from './cluster-log.ts';

/** The delay before a retry after the cluster has rejected an update. */
const RETRY_MS = 1000;

export class SurvivorPublisher {
  readonly survey: SessionSurvey;
  readonly #client: LogClient;
  readonly #oldestPendingMs: () => number;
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
    this.survey = new SessionSurvey(client);
  }

  get pollMs(): number {
    return this.survey.pollMs;
  }

  /** Records that `text` is the value that all processes currently see for this process. */
  onPublished(text: string): void {
    this.#published = text;
    if (this.#unpublished?.text === text) this.#unpublished = undefined;
  }

  /** Ends the sessions of stalled threads, and publishes the report if it has changed. */
  poll(log: ClusterLog): void {
    const { memory, context } = this.#client;
    // If no thread has ever had a session, there is nothing to release.
    if (memory.views.users() === 0) return;
    this.survey.endStalledSessions();
    if (this.#isPublishing || context.now() < this.#retryAtMs) return;
    const report = this.#unpublished;
    if (report === undefined) {
      const text = JSON.stringify(this.survey.report());
      if (text !== this.#published) this.#unpublished = { text, ms: context.now() };
      return;
    }
    // The last entries of a thread that the report declares ended reach the gateway within one polling
    // interval after the report was made. Wait until these entries have reached the cluster.
    if (this.#oldestPendingMs() <= report.ms + this.pollMs) return;
    this.#unpublished = undefined;
    void this.#publish(log, report.text);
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
