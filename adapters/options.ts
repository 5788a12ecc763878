/** The options that the adapters share, and their validation. */
import { checkDefined, checkKeys, checkSurplus, invalid, isCallback } from './maps.ts';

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
   * @default `''`. `undefined` is rejected.
   */
  readonly prefix?: string;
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
  checkKeys('store', options, allowed);
  checkDefined(options, 'prefix', 'to use all keys of the map');
  const { stale = false, prefix = '', ttlMs = DAY_MS } = options;
  if (typeof stale !== 'boolean') throw invalid('stale', stale, 'a boolean');
  if (typeof prefix !== 'string') throw invalid('prefix', prefix, 'a string');
  if (typeof ttlMs !== 'number' || !(ttlMs > 0)) throw invalid('ttlMs', ttlMs, 'above 0');
  return { stale, prefix, ttlMs };
}

/** Returns the options among the arguments of `store()`. There are none in `maps.map(store)`. */
export function optionsIn(args: ArrayLike<unknown>): SessionStoreOptions | undefined {
  checkSurplus('store', ['map', 'options?'], args);
  return isCallback(args) ? undefined : (args[1] as SessionStoreOptions | undefined);
}
