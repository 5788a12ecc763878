/** `tangolog/keyv`: a storage adapter for keyv 6. */
// Not by name: with keyv 5 installed this module has to load, so that it can say what is wrong.
import * as keyv from 'keyv';
import { TangoError } from '../index.ts';
import { type CacheMap, CacheStore } from './cache-store.ts';

/** The `store` of one Keyv. Throws ERR_INVALID_ARGUMENT if `map` is not a sorted map. */
export function store(map: CacheMap): keyv.KeyvStorageAdapter {
  return new TangoKeyvStore(map);
}

class TangoKeyvStore extends CacheStore {
  // The types of Node 20 describe these two more loosely than keyv accepts.
  declare listeners: keyv.KeyvStorageAdapter['listeners'];
  declare rawListeners: keyv.KeyvStorageAdapter['rawListeners'];

  get capabilities(): keyv.KeyvStorageCapability {
    return keyv.keyvStorageCapability(this);
  }

  /** Only an older Keyv reads this. Its durations would be taken for dates in 1970, and nothing kept. */
  get opts(): never {
    const text = 'tangolog/keyv needs keyv 6: for keyv 5, use store() of tangolog/cache-manager';
    throw new TangoError('ERR_UNSUPPORTED', text);
  }

  async set(key: string, value: unknown, expires?: number): Promise<boolean> {
    return this.keep(key, value, typeof expires === 'number' ? expires - Date.now() : undefined);
  }

  async setMany(entries: keyv.KeyvStorageEntry<unknown>[]): Promise<boolean[]> {
    return Promise.all(entries.map(({ key, value, expires }) => this.set(key, value, expires)));
  }

  async deleteMany(keys: string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.delete(key)));
  }
}
