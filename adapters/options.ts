/** The options that the adapters share, and their validation. */
import { invalid } from './maps.ts';

export interface StoreOptions {
  /**
   * With etcd, answer reads from this process's memory without asking the cluster first. A read may then
   * miss a recent change from another process. Has no effect without etcd. Default: false.
   */
  readonly stale?: boolean | undefined;
}

export interface PrefixedStoreOptions extends StoreOptions {
  /** Prepended to every key, so that several stores can share a map. Default: ''. */
  readonly prefix?: string | undefined;
}

export interface SessionStoreOptions extends PrefixedStoreOptions {
  /** Lifetime of a session whose cookie has no expiry, since its last save or touch. Default: one day. */
  readonly ttlMs?: number | undefined;
}

interface CheckedOptions {
  readonly stale: boolean;
  readonly prefix: string;
  readonly ttlMs: number;
}

const DAY_MS = 86_400_000;

/** Applies the defaults. Throws ERR_INVALID_ARGUMENT for a bad value, or an option that is not `allowed`. */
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

/** `maps.map(store)` passes an array index where the options belong. */
export function ignoreIndex<Options>(options: Options): Options | undefined {
  return typeof options === 'number' ? undefined : options;
}
