/** `tangolog/cache-manager`: a storage adapter for the Keyv 5 that cache-manager 6 and 7 use. */
import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';
import { devNull } from 'node:os';
import type * as cacheManager from 'cache-manager';
import { TangoError } from '../index.ts';
import { type CacheMap, CacheStore, outsideKeyvError } from './cache-store.ts';
import type { StoreOptions } from './options.ts';

type Keyv = cacheManager.Cache['stores'][number];
/** The options of {@link createKeyv}: the options of Keyv, such as `namespace`, and `stale`. */
export type KeyvOptions = Omit<Keyv['opts'], 'store'> & StoreOptions;

/** Loads cache-manager on demand, so that store() also works in programs that have only keyv. */
const require = createRequire(import.meta.url);
let installed: object | undefined;

/**
 * Creates the `store` for one Keyv of version 4 or 5. It does not need cache-manager. For cache-manager's
 * `stores`, use {@link createKeyv}.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map or an option is invalid.
 */
export function store(map: CacheMap, options: StoreOptions | undefined): TangoCacheStore;
/**
 * Creates the `store` for one Keyv of version 4 or 5, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map.
 */
export function store(map: CacheMap): TangoCacheStore;
export function store(map: CacheMap, options?: StoreOptions): TangoCacheStore {
  return new TangoCacheStore(map, options);
}

/**
 * Creates a Keyv for the `stores` option of cache-manager's `createCache`, backed by a sorted map. It uses
 * cache-manager's own copy of keyv, whichever version the program has installed. Caches with different
 * namespaces can share a map. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map or `stale` is not a boolean.
 * @throws `ERR_UNSUPPORTED` if cache-manager 5 or older is installed.
 */
export function createKeyv(map: CacheMap, options: KeyvOptions = {}): Keyv {
  const { stale, ...keyvOptions } = { ...options };
  const cacheStore = store(map, { stale });
  checkVersion();
  const keyv = createRequire(require.resolve('cache-manager'))('keyv');
  return new (keyv.Keyv ?? keyv.default)({ ...keyvOptions, store: cacheStore });
}

/**
 * A storage adapter for Keyv 4 and 5. It has no `setMany` or `deleteMany`, so Keyv calls `set` or `delete`
 * for each key, and those changes are appended together.
 */
class TangoCacheStore extends CacheStore {
  /**
   * Stores a value and resolves to true.
   *
   * @param ttlMs The entry's lifetime in milliseconds. If it is 0 or omitted, the entry does not expire.
   * @throws `ERR_UNSUPPORTED` if the store is used without a Keyv, where cache-manager's `wrap()` would
   *   never find a value.
   */
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (this.hasNamespace) return this.put(key, value, ttlMs || undefined);
    // This throws synchronously, because wrap() of cache-manager 5 ignores a rejected promise.
    checkVersion();
    return Promise.reject(outsideKeyvError());
  }
}

/** Throws ERR_UNSUPPORTED if the installed cache-manager is too old, or if no file can be opened. */
function checkVersion(): void {
  try {
    // If Node once fails to read a package.json, it treats the file as missing until the thread exits.
    if (installed === undefined) closeSync(openSync(devNull, 'r'));
  } catch (cause) {
    if (['EMFILE', 'ENFILE'].includes(Object(cause).code))
      throw new TangoError('ERR_UNSUPPORTED', `cache-manager cannot be loaded now: ${cause}`, {
        cause,
      });
  }
  try {
    installed ??= require('cache-manager') as object;
  } catch {
    // createKeyv() reports a missing package, and store() does not need it.
    return;
  }
  // Only cache-manager 5 and older export `caching`.
  if (!('caching' in installed)) return;
  const text = 'tangolog/cache-manager supports cache-manager 6 and 7, but 5 or older is installed';
  throw new TangoError('ERR_UNSUPPORTED', text);
}

export type { StoreOptions, TangoCacheStore };
