/** The part of a map that belongs to one session store or rate-limit store: the keys with its prefix. */

import { TangoError } from '../index.ts';
import { MapAccess } from './map-access.ts';
import { type AdapterLog, type AnyMap, allChanges } from './maps.ts';

export class PrefixedKeys<V> extends MapAccess<string, V> {
  readonly prefix: string;
  readonly #commits: GroupCommit;

  constructor(map: AnyMap<string, V>, { prefix, stale }: { prefix: string; stale: boolean }) {
    super(map, stale);
    this.prefix = prefix;
    this.#commits = new GroupCommit(this.log);
  }

  /** Returns this store's keys in the local view, including their prefix. */
  keys(): string[] {
    const keys = Array.from(this.map.keys());
    return keys.filter((key) => typeof key === 'string' && key.startsWith(this.prefix));
  }

  /** Starts a change that does not depend on a read. */
  write<T>(change: () => Promise<T>): Promise<T> {
    this.#commits.closeGroup();
    return this.track(change());
  }

  /** Runs `callback` atomically, in order with the other changes. `callback` must change only `key`. */
  update<T>(key: string, callback: () => T): Promise<T> {
    return this.track(this.#commits.run(key, callback));
  }

  /** Deletes every key with the prefix. */
  clear(): Promise<void> {
    if (this.prefix === '') return this.write(() => this.map.clear());
    const deleteAll = () => allChanges(this.keys().map((key) => this.map.delete(key)));
    return this.write(() => this.readLatest(deleteAll)).then(() => {});
  }
}

// Batches small transactions without delaying any of them. A call submits its transaction immediately.
// If that transaction has to queue behind earlier calls, as it often does with etcd, later calls join it
// instead of submitting their own, until it is full or starts to run.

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

class GroupCommit {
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
