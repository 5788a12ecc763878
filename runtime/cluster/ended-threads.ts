/**
 * Publishes which threads of this process have exited, and which have lost their session because they
 * stalled. The gateway detects both. Other processes release what such a thread held only after it has been
 * published.
 *
 *   the session ends in the view table ──▶ the thread's last entries reach the log ──▶ publish
 */
import { TangoError } from '../../common/tango-error.ts';
import type { Survivors } from '../../shared-memory/process-table.ts';
import { type Stalls, sessionLookMs, sessionStalls } from '../../shared-memory/stalls.ts';
import type { LogClient } from '../log/log-client.ts';
import type { ClusterLog } from './cluster-log.ts';

/** The delay before a retry after the cluster has rejected an update. */
const AGAIN_MS = 1000;

export class EndedThreads {
  readonly #client: LogClient;
  readonly #openSinceMs: () => number;
  readonly #stalls: Stalls;
  #known = '';
  #toTell: { readonly text: string; readonly ms: number } | undefined;
  #isTelling = false;
  #quietUntilMs = 0;

  /**
   * @param openSinceMs Returns the arrival time of the oldest entry that is not in the log yet, or Infinity
   *   if there is no such entry.
   */
  constructor(client: LogClient, openSinceMs: () => number) {
    this.#client = client;
    this.#openSinceMs = openSinceMs;
    this.#stalls = sessionStalls(client.memory.views, client.times.sessionTimeoutMs);
  }

  get lookMs(): number {
    return sessionLookMs(this.#client.times.sessionTimeoutMs);
  }

  /** Records that `text` is the value that all processes currently see for this process. */
  heard(text: string): void {
    this.#known = text;
    if (this.#toTell?.text === text) this.#toTell = undefined;
  }

  look(log: ClusterLog): void {
    const { memory, context } = this.#client;
    // No thread has ever had a session, so there is nothing to release.
    if (memory.views.users() === 0) return;
    this.#endStalled();
    if (this.#isTelling || context.now() < this.#quietUntilMs) return;
    const found = this.#toTell;
    if (found === undefined) {
      const text = JSON.stringify(this.#survivors());
      if (text !== this.#known) this.#toTell = { text, ms: context.now() };
      return;
    }
    // The gateway received the last entries of those threads within one polling interval. Wait until these
    // entries have reached the cluster.
    if (this.#openSinceMs() <= found.ms + this.lookMs) return;
    this.#toTell = undefined;
    void this.#tell(log, found.text);
  }

  #endStalled(): void {
    const { threads, views } = this.#client.memory;
    for (let thread = 0; thread < threads.count; thread++) {
      const incarnation = threads.tenant(thread);
      if (incarnation === 0) continue;
      this.#stalls.look(thread, incarnation);
      const beats = this.#stalls.stalledAt(thread, incarnation);
      if (beats !== undefined) views.endSession(thread, beats);
    }
  }

  #survivors(): Survivors {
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

  async #tell(log: ClusterLog, text: string): Promise<void> {
    this.#isTelling = true;
    try {
      await log.say(text);
    } catch (error) {
      if (!(error instanceof TangoError)) throw error;
      this.#quietUntilMs = this.#client.context.now() + AGAIN_MS;
    }
    this.#isTelling = false;
  }
}
