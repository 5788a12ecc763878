/**
 * Tells all processes which threads of this one have ended, and which have lost their session because they
 * stood still. The gateway notices both by itself. Only then do the others free what those threads held.
 *
 *   session ends in the view table ──▶ what its thread had sent is in the log ──▶ all processes are told
 */
import { TangoError } from '../../common/tango-error.ts';
import type { Survivors } from '../../shared-memory/process-table.ts';
import { type Stalls, sessionLookMs, sessionStalls } from '../../shared-memory/stalls.ts';
import type { LogClient } from '../log/log-client.ts';
import type { ClusterLog } from './cluster-log.ts';

/** After the cluster has refused it. */
const AGAIN_MS = 1000;

export class EndedThreads {
  readonly #client: LogClient;
  readonly #openSinceMs: () => number;
  readonly #stalls: Stalls;
  #known = '';
  #toTell: { readonly text: string; readonly ms: number } | undefined;
  #isTelling = false;
  #quietUntilMs = 0;

  /** `openSinceMs`: since when what threads have sent waits to be in the log; Infinity: nothing does. */
  constructor(client: LogClient, openSinceMs: () => number) {
    this.#client = client;
    this.#openSinceMs = openSinceMs;
    this.#stalls = sessionStalls(client.memory.views, client.times.sessionTimeoutMs);
  }

  get lookMs(): number {
    return sessionLookMs(this.#client.times.sessionTimeoutMs);
  }

  /** All processes, this one too, have heard `text` from this one. */
  heard(text: string): void {
    this.#known = text;
    if (this.#toTell?.text === text) this.#toTell = undefined;
  }

  look(log: ClusterLog): void {
    const { memory, context } = this.#client;
    // No thread has ever held anything.
    if (memory.views.users() === 0) return;
    this.#endStalled();
    if (this.#isTelling || context.now() < this.#quietUntilMs) return;
    const found = this.#toTell;
    if (found === undefined) {
      const text = JSON.stringify(this.#survivors());
      if (text !== this.#known) this.#toTell = { text, ms: context.now() };
      return;
    }
    // What its threads had sent was taken within a look. That may still be on its way to the cluster.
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
    // FIRST: indexes are given out by one thread, in order. So every thread below has had its index by now.
    const upTo = views.users();
    const living: [number, number][] = [];
    for (let thread = 0; thread < threads.count; thread++) {
      const session = views.session(thread);
      // AFTER the session: it is that of this thread, or of one before.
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
