/** The options that the adapters share, and their validation. */
import { invalid } from './maps.ts';

/** The options that every adapter accepts. */
export interface StoreOptions {
  /**
   * With etcd, answers reads from this process's memory without a round trip to the cluster. A read may
   * then miss a recent change from another process, or a change from this process that has not completed
   * yet. Has no effect without etcd.
   */
  readonly stale?: boolean | undefined;
}

/** The options of the rate-limit stores. */
export interface PrefixedStoreOptions extends StoreOptions {
  /**
   * A string that is prepended to every key, so that several stores can share a map. No store's prefix may
   * start with another store's prefix.
   * @default `''`
   */
  readonly prefix?: string | undefined;
}

/** The options of the session stores. */
export interface SessionStoreOptions extends PrefixedStoreOptions {
  /**
   * The lifetime in milliseconds of a session whose cookie has no `maxAge` or `expires`, counted from its
   * last save or touch.
   * @default `86_400_000` (one day)
   */
  readonly ttlMs?: number | undefined;
}

interface CheckedOptions {
  readonly stale: boolean;
  readonly prefix: string;
  readonly ttlMs: number;
}

const DAY_MS = 86_400_000;

/** Applies the defaults. Throws ERR_INVALID_ARGUMENT for an invalid value or an option not in `allowed`. */
export function checkOptions(
  options: SessionStoreOptions = {},
  allowed: readonly (keyof CheckedOptions)[],
): CheckedOptions {
  if (typeof options !== 'object' || options === null) {
    throw invalid('options', options, 'an object');
  }
  const unknown = Object.keys(options).find((name) => !allowed.some((known) => known === name));
  if (unknown !== undefined) throw invalid('option', unknown, `one of ${allowed.join(', ')}`);
  const { stale = false, prefix = '', ttlMs = DAY_MS } = options;
  if (typeof stale !== 'boolean') throw invalid('stale', stale, 'a boolean');
  if (typeof prefix !== 'string') throw invalid('prefix', prefix, 'a string');
  if (typeof ttlMs !== 'number' || !(ttlMs > 0)) throw invalid('ttlMs', ttlMs, 'above 0');
  return { stale, prefix, ttlMs };
}

/** Ignores the array index that `maps.map(store)` passes in place of the options. */
export function ignoreIndex<Options>(options: Options): Options | undefined {
  return typeof options === 'number' ? undefined : options;
}
