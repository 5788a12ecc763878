/** `tangolog/cache-manager`: a storage adapter for cache-manager 6, 7 and 8. */

import { createRequire } from 'node:module';
import type * as cacheManager from 'cache-manager';
import { type CacheMap, TangoCacheStore } from './cache-store.ts';
import { checkDefined, checkKeys, checkSurplus, isCallback } from './maps.ts';
import { optionsIn, type StoreOptions } from './options.ts';
import { checkVersion, importingFolders } from './supported-versions.ts';

type Keyv = cacheManager.Cache['stores'][number];
/** The options of {@link createKeyv}: the options of Keyv, such as `namespace`, and `stale`. */
export type KeyvOptions = OptionsOf<Keyv> & StoreOptions;

/** cache-manager does not export its Keyv's options, and the program may have another version of keyv. */
type OptionsOf<K> = K extends { opts: infer Options }
  ? Omit<Options, 'store'>
  : { [Name in Keyv6Property & keyof K]?: K[Name] } & {
      serialization?: K['serialization' & keyof K] | false;
      sanitize?: object;
      stats?: boolean;
      throwOnErrors?: boolean;
    };
type Keyv6Property = 'namespace' | 'ttl' | 'compression' | 'encryption' | 'checkExpired';

/** The options of keyv 5 and 6, which ignore any other, and `stale`. */
const KEYV_OPTIONS = (
  'namespace ttl compression stats serialize deserialize emitErrors throwOnErrors useKeyPrefix ' +
  'serialization encryption sanitize checkExpired stale'
).split(' ');

/**
 * Creates the `store` for one Keyv of version 4, 5 or 6. It does not need cache-manager. For cache-manager's
 * `stores`, use {@link createKeyv}.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map or an option is invalid.
 * @throws `ERR_UNSUPPORTED` if the installed version of cache-manager is not supported.
 */
export function store(map: CacheMap, options: StoreOptions | undefined): TangoCacheStore;
/**
 * Creates the `store` for one Keyv of version 4, 5 or 6, with the default options.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map.
 * @throws `ERR_UNSUPPORTED` if the installed version of cache-manager is not supported.
 */
export function store(map: CacheMap): TangoCacheStore;
export function store(map: CacheMap): TangoCacheStore {
  checkVersion('cache-manager');
  return new TangoCacheStore(map, optionsIn(arguments), true);
}

/**
 * Creates a Keyv for the `stores` option of cache-manager's `createCache`, backed by a sorted map. It uses
 * cache-manager's own copy of keyv, whichever version the program has installed. Caches with different
 * namespaces can share a map. A failed write rejects, unless `throwOnErrors` is false. See
 * docs/guides/adapters.md.
 *
 * @throws `ERR_INVALID_ARGUMENT` if `map` is not a sorted map or an option is unknown, `stale` is not a
 *   boolean, or `namespace` is `undefined`.
 * @throws `ERR_UNSUPPORTED` if the installed version of cache-manager is not supported.
 */
export function createKeyv(map: CacheMap, options: KeyvOptions = {}): Keyv {
  checkSurplus('createKeyv', ['map', 'options?'], arguments);
  const given = isCallback(arguments) ? {} : options;
  checkKeys('createKeyv', given, KEYV_OPTIONS);
  checkDefined(given, 'namespace', 'to use the default namespace');
  const { stale, ...keyvOptions } = given;
  const cacheStore = store(map, { stale });
  const main = createRequire(import.meta.url).resolve('cache-manager', {
    paths: importingFolders(),
  });
  const keyv = createRequire(main)('keyv');
  const Keyv = keyv.Keyv ?? keyv.default;
  const Type = given.throwOnErrors === false ? Keyv : throwing(Keyv);
  return new Type({ ...keyvOptions, store: cacheStore });
}

/**
 * Returns a Keyv class whose calls reject with the errors that they emit. No option does that in every
 * version: keyv 6 throws only if there is no listener, and cache-manager 8 adds a listener.
 */
function throwing(
  Base: new (options: object) => { emit(event: string, ...values: unknown[]): boolean },
) {
  return class Keyv extends Base {
    override emit(event: string, ...values: unknown[]): boolean {
      const hadListeners = super.emit(event, ...values);
      if (event !== 'error') return hadListeners;
      throw typeof values[0] === 'string' ? new Error(values[0]) : values[0];
    }
  };
}

export type { StoreOptions, TangoCacheStore };
