/**
 * Batches small transactions without delaying any of them. A call submits its transaction immediately.
 * If that transaction has to queue behind earlier calls, as it often does with etcd, later calls join it
 * instead of submitting their own, until it is full or starts to run.
 */
import { TangoError } from '../index.ts';
import type { AdapterLog } from './maps.ts';

/**
 * Limits the size of a group, which has to fit in one transaction. Each call counts as the length of its
 * key plus CHARACTERS_PER_CALL.
 */
const CHARACTERS_MAX = 4096;
const CHARACTERS_PER_CALL = 16;

interface Call {
  readonly callback: () => unknown;
  resolve(result: unknown): void;
  reject(error: unknown): void;
}

interface Group {
  readonly calls: Call[];
  characters: number;
}

export class GroupCommit {
  readonly #log: AdapterLog;
  /** The queued group that calls can still join. */
  #open: Group | undefined;

  constructor(log: AdapterLog) {
    this.#log = log;
  }

  /**
   * Runs `callback` atomically, and resolves to its result. `callback` may run more than once. It must
   * change only `key`, because the size of a group is estimated from its keys.
   */
  run<T>(key: string, callback: () => T): Promise<T> {
    // A call within the application's transaction is part of that transaction, and its error fails it.
    if (this.#log.isInTransaction()) return Promise.resolve(callback());
    return new Promise((resolve, reject) => {
      const call = { callback, resolve, reject };
      const characters = CHARACTERS_PER_CALL + key.length;
      if (this.#open !== undefined && this.#open.characters + characters <= CHARACTERS_MAX) {
        this.#open.calls.push(call);
        this.#open.characters += characters;
      } else {
        this.#open = { calls: [call], characters };
        void this.#commit(this.#open);
      }
    });
  }

  /** Call this BEFORE any other change to the map, so that later calls cannot overtake that change. */
  closeGroup(): void {
    this.#open = undefined;
  }

  async #commit(group: Group): Promise<void> {
    const { calls } = group;
    let hasThrown = false;
    try {
      const results = await this.#log.transact(() => {
        if (this.#open === group) this.closeGroup();
        // The flag stays set only if a callback throws.
        hasThrown = true;
        const all = calls.map(({ callback }) => callback());
        hasThrown = false;
        return all;
      });
      for (let i = 0; i < calls.length; i++) calls[i].resolve(results[i]);
    } catch (error) {
      if (this.#open === group) this.closeGroup();
      // If a call threw or the group was too large, nothing was changed. Retry each call separately, so
      // that one bad call does not fail the others.
      const isTooLarge = error instanceof TangoError && error.code === 'ERR_ENTRY_TOO_LARGE';
      const shouldRetry = calls.length > 1 && (hasThrown || isTooLarge);
      for (const call of calls) {
        if (shouldRetry) void this.#commit({ calls: [call], characters: 0 });
        else call.reject(error);
      }
    }
  }
}
