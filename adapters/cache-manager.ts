/** `tangolog/cache-manager`: a storage adapter for keyv 5, of which cache-manager makes its stores. */
import { createRequire } from 'node:module';
import type * as cacheManager from 'cache-manager';
import { TangoError } from '../index.ts';
import { type CacheMap, CacheStore } from './cache-store.ts';

type Keyv = cacheManager.Cache['stores'][number];
export type KeyvOptions = Omit<Keyv['opts'], 'store'>;

/** The `store` of one Keyv of version 5. Throws ERR_INVALID_ARGUMENT if `map` is not a sorted map. */
export function store(map: CacheMap): TangoCacheStore {
  return new TangoCacheStore(map);
}

/**
 * One of the `stores` of createCache: store(map) in the Keyv that cache-manager itself uses, whichever
 * version the program has installed. Errors as store().
 */
export function createKeyv(map: CacheMap, options: KeyvOptions = {}): Keyv {
  // Loaded only here, so that store() also serves programs that have keyv 5 alone.
  const { createCache }: typeof cacheManager = createRequire(import.meta.url)('cache-manager');
  const OwnKeyv = createCache().stores[0].constructor as new (options: object) => Keyv;
  return new OwnKeyv({ ...options, store: store(map) });
}

/** Keyv 5 makes setMany and deleteMany of single calls, which share an entry of the log. */
class TangoCacheStore extends CacheStore {
  /** Keyv 5 iterates only over stores that name a database from its list. */
  readonly opts = { dialect: 'etcd' };

  async set(key: string, value: unknown, ttlMs?: number): Promise<boolean> {
    // Without a Keyv in between, cache-manager would seem to work, but wrap() would never find a value.
    if (!Object.hasOwn(this, 'namespace')) {
      const text = 'store(map) belongs in a Keyv of version 5: pass createKeyv(map) to createCache';
      throw new TangoError('ERR_UNSUPPORTED', text);
    }
    return this.keep(key, value, ttlMs || undefined);
  }
}

export type { TangoCacheStore };
