/** `tangolog/cache-manager`: a storage adapter for the Keyv 5 that cache-manager 6 and 7 use. */
import { createRequire } from 'node:module';
import type * as cacheManager from 'cache-manager';
import { TangoError } from '../index.ts';
import { type CacheMap, CacheStore, outsideKeyv } from './cache-store.ts';
import type { StoreOptions } from './options.ts';

type Keyv = cacheManager.Cache['stores'][number];
export type KeyvOptions = Omit<Keyv['opts'], 'store'> & StoreOptions;

/** cache-manager is loaded only on demand, so that store() also serves programs that have keyv alone. */
const require = createRequire(import.meta.url);

/** The `store` of one Keyv 4 or 5. Throws ERR_INVALID_ARGUMENT for a wrong map or bad options. */
export function store(map: CacheMap, options: StoreOptions | undefined): TangoCacheStore;
/** The `store` of one Keyv 4 or 5. Throws ERR_INVALID_ARGUMENT if `map` is not a sorted map. */
export function store(map: CacheMap): TangoCacheStore;
export function store(map: CacheMap, options?: StoreOptions): TangoCacheStore {
  return new TangoCacheStore(map, options);
}

/**
 * One of the `stores` of createCache: store(map) in the Keyv that cache-manager itself uses, whichever
 * version the program has installed. Errors as store(); ERR_UNSUPPORTED with cache-manager 5 or older.
 */
export function createKeyv(map: CacheMap, options: KeyvOptions = {}): Keyv {
  const { stale, ...keyvOptions } = { ...options };
  const own = store(map, { stale });
  checkVersion();
  const keyv = createRequire(require.resolve('cache-manager'))('keyv');
  return new (keyv.Keyv ?? keyv.default)({ ...keyvOptions, store: own });
}

/** Keyv makes setMany and deleteMany of single calls, which share an entry of the log. */
class TangoCacheStore extends CacheStore {
  /** Fails with ERR_UNSUPPORTED outside a Keyv, where cache-manager's wrap() would never find a value. */
  set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    if (this.hasNamespace) return this.keep(key, value, ttlMs || undefined);
    // This throws synchronously, because wrap() of cache-manager 5 ignores a rejected promise.
    checkVersion();
    return Promise.reject(outsideKeyv());
  }
}

/** Throws ERR_UNSUPPORTED if the installed cache-manager is too old. */
function checkVersion(): void {
  let installed: object;
  try {
    installed = require('cache-manager');
  } catch {
    // createKeyv() reports a missing package, and store() does not need it.
    return;
  }
  if (!('caching' in installed)) return;
  const text = 'tangolog/cache-manager supports cache-manager 6 and 7, but 5 or older is installed';
  throw new TangoError('ERR_UNSUPPORTED', text);
}

export type { StoreOptions, TangoCacheStore };
