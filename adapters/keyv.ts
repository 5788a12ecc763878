/** `tangolog/keyv`: a storage adapter for keyv 4, 5 and 6. */
// A named import would fail to load with keyv 4 or 5.
import * as keyv from 'keyv';
import { type CacheMap, CacheStore, outsideKeyvError, sharedStoreError } from './cache-store.ts';
import { allChanges, clockMs } from './maps.ts';
import type { StoreOptions } from './options.ts';

export type { StoreOptions };

/** A smaller `expiry` would be a date in 2001 or earlier, so the caller has passed a duration. */
const EXPIRES_MIN = 1e12;

/**
 * Creates the `store` for one Keyv of version 4, 5 or 6. Create a separate store for each Keyv. The stores
 * can share a map. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map or an option is invalid.
 */
export function store(map: CacheMap, options: StoreOptions | undefined): keyv.KeyvStorageAdapter;
/**
 * Creates the `store` for one Keyv of version 4, 5 or 6, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map.
 */
export function store(map: CacheMap): keyv.KeyvStorageAdapter;
export function store(map: CacheMap, options?: StoreOptions): keyv.KeyvStorageAdapter {
  return new TangoKeyvStore(map, options);
}

class TangoKeyvStore extends CacheStore {
  // Older versions of `@types/node` describe these two methods more loosely than keyv accepts.
  declare listeners: keyv.KeyvStorageAdapter['listeners'];
  declare rawListeners: keyv.KeyvStorageAdapter['rawListeners'];
  #capabilityReads = 0;
  /** True once cache-manager has called get() on this store as if it were a Keyv. */
  #isInCacheManager = false;

  /** Only Keyv 6 reads this property, so the reads are counted to detect its instances (see keyvs()). */
  get capabilities(): keyv.KeyvStorageCapability {
    if (this.olderKeyvs > 0) throw sharedStoreError();
    this.#capabilityReads++;
    // The Keyv 6 may belong to another package, while the program has installed an older version.
    return keyv.keyvStorageCapability?.(this) ?? { expires: true };
  }

  override get opts(): { dialect: string; url: string } {
    const opts = super.opts;
    // Keyv 4 and 5 have other signatures for these methods. Without them, they call set() or delete() for
    // each key.
    if (this.olderKeyvs > 0) Object.assign(this, { setMany: undefined, deleteMany: undefined });
    return opts;
  }

  override async get<Value>(key: string, options?: { raw?: boolean }): Promise<Value | undefined> {
    // cache-manager passes `raw` to what it takes for a Keyv. Its wrap() ignores an error from get(), but
    // reports the error of the set() that follows.
    if (options?.raw === true && this.keyvs() === 0) this.#isInCacheManager = true;
    if (this.#isInCacheManager) throw outsideKeyvError();
    return super.get(key);
  }

  /** `expiry` is a timestamp in Keyv 6, and a duration in milliseconds in older versions. */
  async set(key: string, value: unknown, expiry?: number): Promise<boolean> {
    if (this.olderKeyvs > 0) return this.put(key, value, expiry || undefined);
    if (this.#isInCacheManager) throw outsideKeyvError();
    if (typeof expiry !== 'number') return this.put(key, value, undefined);
    if (expiry < EXPIRES_MIN && this.keyvs() === 0) throw outsideKeyvError();
    return this.put(key, value, expiry - clockMs());
  }

  async setMany(entries: keyv.KeyvStorageEntry<unknown>[]): Promise<boolean[]> {
    if (this.keyvs() === 0 && entries.some((entry) => 'ttl' in entry)) throw outsideKeyvError();
    return allChanges(entries.map(({ key, value, expires }) => this.set(key, value, expires)));
  }

  async deleteMany(keys: string[]): Promise<boolean[]> {
    return allChanges(keys.map((key) => this.delete(key)));
  }

  /**
   * Counts Keyv instances. Each Keyv 6 both reads `capabilities` and adds an error listener. An application
   * may also do either, so the smaller count is used.
   */
  protected override keyvs(): number {
    return this.olderKeyvs || Math.min(this.#capabilityReads, this.listenerCount('error'));
  }
}
