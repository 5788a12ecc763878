/** The storage of both rate limiters: one count per key, which expires at the end of its window. */

import { isUtf8 } from 'node:buffer';
import { crc32 } from 'node:zlib';
import { claimKeys, type KeyClaim } from './key-claims.ts';
import { checkMap, clockMs, type GivenMap, invalid, ttlOf } from './maps.ts';
import { checkOptions, type PrefixedStoreOptions } from './options.ts';
import { PrefixedKeys } from './prefixed-keys.ts';

export interface Hits {
  readonly count: number;
  /** The end of the window, comparable with Date.now(). */
  readonly endsAt: number;
}

/** A key's current window, or undefined if it has none. */
type Window = Hits | undefined;

/**
 * Computes a key's new window. Returns `hits` itself if nothing changes, or undefined to delete the key. It
 * may run more than once.
 */
export type Step<T extends Window = Window> = (hits: Window, now: number) => T;

export class HitCounts {
  readonly #keys: PrefixedKeys<number>;
  readonly #claim: KeyClaim;

  /** Throws ERR_INVALID_ARGUMENT if `map` is not a map, an option is invalid, or the keys are in use. */
  constructor(
    map: GivenMap<string, number>,
    options: PrefixedStoreOptions | undefined,
    adapter: string,
  ) {
    const checked = checkOptions(options, ['prefix', 'stale']);
    this.#keys = new PrefixedKeys(checkMap<string, number>(map), checked);
    this.#claim = claimKeys(map, adapter, checked.prefix);
  }

  /**
   * Registers a limit, and returns a function that returns the start of its keys. That is `scope`, unless
   * this thread has limits with different `settings` there. They must not share a count, because a short
   * window would reset a long window. ALL of them then add their settings, so that the keys do not depend on
   * the order in which a thread creates its limits.
   */
  scope(scope: string, settings: readonly unknown[]): () => string {
    const { limits } = this.#claim;
    const name = settings.map(nameOf).join('/');
    const names = limits.get(scope) ?? new Set();
    limits.set(scope, names.add(name));
    const separate = `${scope}${name}|`;
    return () => (names.size > 1 ? separate : scope);
  }

  /** Identifies where the counts are stored. */
  get location(): string {
    return `${this.#keys.map.name}:${this.#keys.prefix}`;
  }

  /** See MapAccess.toPromise. */
  toPromise<T>(call: () => Promise<T>): Promise<T> {
    return this.#keys.toPromise(call);
  }

  get(key: string): Promise<Window> {
    const keys = this.#keys;
    const isStale = keys.isClustered && !keys.needsSync;
    if (isStale) return keys.read(() => this.#read(key));
    // A transaction reads the count and the window's end from one snapshot, and syncs with a cluster itself.
    return this.change(key, (hits) => hits);
  }

  /** Applies `step` atomically, and resolves to its result. */
  change<T extends Window>(key: string, step: Step<T>): Promise<T> {
    const { map, prefix } = this.#keys;
    const stored = prefix + key;
    return this.#keys.update(stored, () => {
      const now = clockMs();
      const before = this.#read(key);
      const after = step(before, now);
      if (after === before) return after;
      if (after === undefined) map.deleteSync(stored);
      else map.setUntilSync(stored, after.count, Math.min(after.endsAt, now + ttlOf(Infinity)));
      return after;
    });
  }

  clear(): Promise<void> {
    return this.#keys.clear();
  }

  #read(key: string): Window {
    const { map, prefix } = this.#keys;
    const endsAt = map.expiresAt(prefix + key);
    if (endsAt === undefined) return undefined;
    const count = map.get(prefix + key);
    return count === undefined ? undefined : { count, endsAt };
  }
}

/**
 * Converts the result of a `keyGenerator` to a string. Throws ERR_INVALID_ARGUMENT if the string would not
 * identify the client: all plain objects convert to '[object Object]', and would share one count.
 */
export function clientKeyOf(key: unknown): string {
  if (typeof key === 'string') return key;
  // Decoding would replace every invalid byte with the same character.
  if (Buffer.isBuffer(key) && !isUtf8(key)) return key.toString('hex');
  if (Array.isArray(key)) return key.map((part) => clientKeyOf(part ?? '')).join();
  const isObject = typeof key === 'object' && key !== null;
  const isOpaque = isObject && (!key.toString || /^\[object \w+\]$/.test(String(key)));
  if (isOpaque || typeof key === 'function' || typeof key === 'symbol') {
    throw invalid('key', key, 'a string, a number, or an object with its own toString()');
  }
  return String(key);
}

/** Names a setting of a limit. A function is named by its text, which is the same in every thread. */
function nameOf(setting: unknown): string {
  return typeof setting === 'function' ? `f${crc32(String(setting))}` : String(setting);
}

/** Counts a hit. The first hit opens a window, and later hits do not extend it. */
export function addHit(hits: Window, now: number, windowMs: number): Hits {
  return { count: (hits?.count ?? 0) + 1, endsAt: hits?.endsAt ?? now + ttlOf(windowMs) };
}

/** Subtracts a hit, but never below zero. It does not open a window. */
export function refundHit(hits: Window): Window {
  return hits?.count ? { count: hits.count - 1, endsAt: hits.endsAt } : hits;
}
