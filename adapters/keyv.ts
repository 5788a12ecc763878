/** `tangolog/keyv`: a storage adapter for keyv 4, 5 and 6. */
import type { KeyvStorageAdapter } from 'keyv';
import { type CacheMap, TangoCacheStore } from './cache-store.ts';
import { optionsIn, type StoreOptions } from './options.ts';
import { checkVersion } from './supported-versions.ts';

export type { StoreOptions };

/**
 * Creates the `store` for one Keyv of version 4, 5 or 6. Create a separate store for each Keyv. The stores
 * can share a map. See docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map or an option is invalid.
 * @throws `ERR_UNSUPPORTED` if the installed version of keyv is not supported.
 */
export function store(map: CacheMap, options: StoreOptions | undefined): KeyvStorageAdapter;
/**
 * Creates the `store` for one Keyv of version 4, 5 or 6, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map.
 * @throws `ERR_UNSUPPORTED` if the installed version of keyv is not supported.
 */
export function store(map: CacheMap): KeyvStorageAdapter;
export function store(map: CacheMap): KeyvStorageAdapter {
  checkVersion('keyv');
  // Keyv reads only `expires` of the capabilities that its type requires.
  return new TangoCacheStore(map, optionsIn(arguments)) as Omit<TangoCacheStore, 'capabilities'>;
}
