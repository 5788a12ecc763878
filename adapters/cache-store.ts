/**
 * The store for all versions of keyv. Each namespace is a key range of a sorted map.
 *
 * A Keyv instance writes its namespace into its store, and passes neither its namespace nor its version to
 * the store's methods. If two instances shared a store, the first would silently use the namespace of the
 * second. The store therefore detects each instance, and its version, from the properties that the Keyv
 * constructor accesses, and rejects sharing that it cannot support.
 */

import { EventEmitter } from 'node:events';
import { types } from 'node:util';
import { TangoError, type TangoSortedMap } from '../index.ts';
import { clientKeyOf } from './hits.ts';
import { claimKeys } from './key-claims.ts';
import { MapAccess } from './map-access.ts';
import {
  allChanges,
  checkSortedMap,
  checkSurplus,
  clockMs,
  type GivenSortedMap,
  invalid,
  ttlOf,
} from './maps.ts';
import { checkOptions, type StoreOptions } from './options.ts';

type CacheKey = [namespace: string, key: string];
export type CacheMap = GivenSortedMap<CacheKey, unknown>;

/** A smaller `expiry` would be a date in 2001 or earlier, so the caller has passed a duration. */
const EXPIRES_MIN = 1e12;

/**
 * A storage adapter for Keyv 4, 5 and 6. Keyv requires an EventEmitter, but the store emits nothing: a failed
 * call rejects, and Keyv reports that.
 */
export class TangoCacheStore extends EventEmitter {
  readonly #access: MapAccess<CacheKey, unknown, TangoSortedMap<CacheKey, unknown>>;
  /**
   * Keyv 4 and 5 offer `iterator()` only for stores whose dialect they know, so this store claims SQLite's.
   */
  readonly #opts = { dialect: 'sqlite', url: '' };
  #namespace: string | undefined;
  /**
   * The namespace before the latest assignment. It is remembered until `opts` is read or the next microtask
   * runs, so that `opts` can recognize the constructor of a Keyv 4 or 5.
   */
  #replaced: { readonly namespace: string | undefined } | undefined;
  /**
   * The namespaces of the Keyv 4 or 5 instances that share this store. It is empty unless there are several
   * different namespaces. These versions prefix each key with its namespace, which identifies the range
   * that the key belongs to.
   */
  #sharedBy: readonly string[] = [];
  /** How many instances of Keyv 4 or 5 use this store. */
  #olderKeyvs = 0;
  #capabilityReads = 0;
  /** Whether every write must come from a Keyv. */
  readonly #needsKeyv: boolean;
  /** True once cache-manager has called get() on this store as if it were a Keyv. */
  #isInCacheManager = false;

  /** Throws ERR_INVALID_ARGUMENT if `map` is not a sorted map or an option is invalid. */
  constructor(map: CacheMap, options: StoreOptions | undefined, needsKeyv = false) {
    super();
    this.#needsKeyv = needsKeyv;
    const { stale } = checkOptions(options, ['stale']);
    this.#access = new MapAccess(checkSortedMap<CacheKey, unknown>(map), stale);
    claimKeys(map, 'cache', undefined);
  }

  /** The namespace that this store reads and writes. Keyv assigns it. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  /** Throws ERR_UNSUPPORTED if the change would also move another Keyv 6 to the new namespace. */
  set namespace(namespace: string | undefined) {
    const isShared = this.#olderKeyvs === 0 && this.#keyvs() > 1;
    if (isShared && namespace !== this.#namespace) throw sharedStoreError();
    this.#replaced = { namespace: this.#namespace };
    void Promise.resolve().then(() => (this.#replaced = undefined));
    this.#namespace = namespace;
  }

  /**
   * The connection settings that Keyv 4 and 5 expect. Their constructors assign `namespace` and then read
   * this property, which is how the store detects these versions. Throws `ERR_UNSUPPORTED` if the new Keyv
   * cannot share the store with an existing Keyv.
   */
  get opts(): { dialect: string; url: string } {
    const replaced = this.#replaced;
    this.#replaced = undefined;
    const existingKeyvs = this.#keyvs();
    const hasKeyv6 = existingKeyvs > this.#olderKeyvs;
    // No Keyv 4 or 5 is being constructed if `namespace` was not just assigned. The same is true if the
    // store has a Keyv 6 and has gained no error listener: that Keyv made the assignment, and the
    // application is reading `opts`.
    if (replaced === undefined || (hasKeyv6 && this.listenerCount('error') <= existingKeyvs))
      return this.#opts;
    const namespaces = [...new Set([...this.#sharedBy, replaced.namespace, this.#namespace])];
    const isShared = existingKeyvs > 0 && namespaces.length > 1;
    if (!hasKeyv6 && isShared && areUnambiguous(namespaces)) this.#sharedBy = namespaces;
    else if (hasKeyv6 || isShared) {
      this.#namespace = replaced.namespace;
      throw sharedStoreError();
    }
    this.#olderKeyvs++;
    // Keyv 4 and 5 have other signatures for these methods. Without them, they call set() or delete() for
    // each key.
    Object.assign(this, { setMany: undefined, deleteMany: undefined });
    return this.#opts;
  }

  /**
   * Declares that the store accepts times of expiry. Only Keyv 6 reads this property, which is how the store
   * detects that version. Throws `ERR_UNSUPPORTED` if a Keyv 4 or 5 uses the store.
   */
  get capabilities(): { expires: true } {
    if (this.#olderKeyvs > 0) throw sharedStoreError();
    this.#capabilityReads++;
    return { expires: true };
  }

  /** Resolves to the value of a key, or undefined if it is absent or has expired. */
  async get<Value>(key: string, options?: { raw?: boolean }): Promise<Value | undefined> {
    // cache-manager passes `raw` to what it takes for a Keyv. Its wrap() ignores an error from get(), but
    // reports the error of the set() that follows.
    if (options?.raw === true && this.#keyvs() === 0) this.#isInCacheManager = true;
    if (this.#isInCacheManager) throw outsideKeyvError();
    const mapKeys = this.#keysOf(key);
    return this.#access.read(() => {
      const { map } = this.#access;
      if (mapKeys.length === 1) return map.get(mapKeys[0]) as Value | undefined;
      return map.getMany(mapKeys).find(isDefined) as Value | undefined;
    });
  }

  /** Resolves to the values of several keys, read from one snapshot. */
  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    const mapKeys = keys.map((key) => this.#keysOf(key));
    return this.#access.read(() => {
      const values = this.#access.map.getMany(mapKeys.flat()) as (Value | undefined)[];
      let next = 0;
      return mapKeys.map(({ length }) => values.slice(next, (next += length)).find(isDefined));
    });
  }

  /** Resolves to true if the key is present. */
  async has(key: string): Promise<boolean> {
    const mapKeys = this.#keysOf(key);
    return this.#access.read(() => this.#hasAny(mapKeys));
  }

  /** Resolves to whether each of the keys is present. */
  async hasMany(keys: string[]): Promise<boolean[]> {
    const mapKeys = keys.map((key) => this.#keysOf(key));
    return this.#access.read(() => mapKeys.map((forms) => this.#hasAny(forms)));
  }

  /**
   * Stores a value and resolves to true.
   *
   * @param expiry The time of expiry in Keyv 6, and the lifetime in Keyv 4 and 5, both in milliseconds. If it
   *   is omitted, or a lifetime of 0, the entry does not expire.
   * @throws `ERR_UNSUPPORTED` if cache-manager uses the store without a Keyv.
   */
  async set(key: string, value: unknown, expiry?: number): Promise<boolean> {
    if (typeof (expiry ?? 0) !== 'number')
      throw invalid('expiry', expiry, 'a number; set the ttl through the Keyv');
    if (this.#olderKeyvs > 0) return this.#put(key, value, expiry || undefined);
    if (this.#isInCacheManager || (this.#needsKeyv && this.#keyvs() === 0))
      throw outsideKeyvError();
    if (typeof expiry !== 'number') return this.#put(key, value, undefined);
    if (expiry < EXPIRES_MIN && this.#keyvs() === 0) throw outsideKeyvError();
    return this.#put(key, value, expiry - clockMs());
  }

  /** Stores several entries for Keyv 6, but not atomically. */
  async setMany(entries: { key: string; value: unknown; expires?: number }[]): Promise<boolean[]> {
    if (this.#keyvs() === 0 && entries.some((entry) => 'ttl' in entry)) throw outsideKeyvError();
    return allChanges(entries.map(({ key, value, expires }) => this.set(key, value, expires)));
  }

  /** Deletes several keys for Keyv 6, but not atomically. Resolves to whether each was present. */
  async deleteMany(keys: string[]): Promise<boolean[]> {
    return allChanges(keys.map((key) => this.delete(key)));
  }

  /** Deletes a key. Resolves to true if it was present. */
  async delete(key: string): Promise<boolean> {
    checkSurplus('cacheStore.delete', ['key'], arguments);
    const { map, log } = this.#access;
    const mapKeys = this.#keysOf(key);
    return this.#access.track(
      mapKeys.length === 1 ? map.delete(mapKeys[0]) : log.transact(() => this.#deleteAll(mapKeys)),
    );
  }

  /**
   * Deletes all keys of the namespace. Rejects with `ERR_UNSUPPORTED` if Keyv instances with different
   * namespaces share the store.
   */
  async clear(): Promise<void> {
    checkSurplus('cacheStore.clear', [], arguments);
    // Keyv does not pass the namespace to clear.
    if (this.#sharedBy.length > 0) throw sharedStoreError();
    await this.#access.track(this.#access.map.clear(this.#range()));
  }

  /**
   * Yields the keys and values of the namespace from one snapshot. If Keyv instances with different
   * namespaces share the store, it is the namespace that was assigned last.
   */
  async *iterator<Value>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const access = this.#access;
    const range = this.#range();
    for (const [[, key], value] of await access.read(() => access.map.range(range))) {
      yield [this.#hasTextKeys ? clientKeyOf(key) : key, value as Awaited<Value>];
      await access.yieldIfDue();
    }
  }

  /** Does nothing. The log belongs to the application and stays open. */
  async disconnect(): Promise<void> {}

  /**
   * Counts the Keyv instances that use this store. Each Keyv 6 both reads `capabilities` and adds an error
   * listener. An application may also do either, so the smaller count is used.
   */
  #keyvs(): number {
    return this.#olderKeyvs || Math.min(this.#capabilityReads, this.listenerCount('error'));
  }

  /**
   * Stores a value for `leftMs` milliseconds, or without expiry if `leftMs` is undefined. If `leftMs` is
   * zero or negative, the key is deleted instead.
   */
  async #put(key: string, value: unknown, leftMs: number | undefined): Promise<boolean> {
    if (leftMs !== undefined && leftMs <= 0) return this.delete(key).then(() => true);
    const { map, log } = this.#access;
    const options = leftMs === undefined ? undefined : { ttlMs: ttlOf(leftMs) };
    const mapKeys = this.#keysOf(key);
    const replace = (): void => {
      const text = clientKeyOf(key);
      this.#deleteAll(mapKeys.filter(([, stored]) => stored !== text));
      map.setSync([mapKeys[0][0], text], value, options);
    };
    await this.#access.track(
      mapKeys.length === 1 ? map.set(mapKeys[0], value, options) : log.transact(replace),
    );
    return true;
  }

  /** Whether keys are converted to strings, as Keyv's own stores do when they add the namespace. */
  get #hasTextKeys(): boolean {
    return this.#olderKeyvs === 0 && Boolean(this.#namespace);
  }

  /** Returns the keys of the map that may hold the entry for `key`. */
  #keysOf(key: string): CacheKey[] {
    if (!this.#hasTextKeys) return [this.#keyOf(key)];
    return storedKeysOf(key).map((stored) => this.#keyOf(stored as string));
  }

  #hasAny(mapKeys: readonly CacheKey[]): boolean {
    return mapKeys.some((key) => this.#access.map.has(key));
  }

  /** Deletes keys in a transaction. Returns true if any of them was present. */
  #deleteAll(mapKeys: readonly CacheKey[]): boolean {
    const { map } = this.#access;
    return mapKeys.filter((key) => map.has(key) && map.deleteSync(key)).length > 0;
  }

  #keyOf(key: string): CacheKey {
    if (this.#sharedBy.length === 0) return [this.#namespace ?? '', key];
    const namespace = this.#sharedBy.find((name) => key.startsWith(`${name}:`));
    if (namespace === undefined) throw sharedStoreError();
    return [namespace, key];
  }

  #range(): { prefix: [string] } {
    return { prefix: [this.#namespace ?? ''] };
  }
}

function isDefined(value: unknown): boolean {
  return value !== undefined;
}

/** Returns true if no key can start with more than one of these namespaces. */
function areUnambiguous(namespaces: (string | undefined)[]): namespaces is string[] {
  return namespaces.every(
    (name) => name && !namespaces.some((other) => other?.startsWith(`${name}:`)),
  );
}

/** Creates the error for a store that is used directly by cache-manager, or by an unsupported Keyv. */
function outsideKeyvError(): TangoError {
  const text =
    'this store must be used through a Keyv. Pass createKeyv(map) from tangolog/cache-manager to ' +
    'createCache, or store(map) from tangolog/keyv to new Keyv()';
  return new TangoError('ERR_UNSUPPORTED', text);
}

function sharedStoreError(): TangoError {
  const text =
    'this call is not supported on a store shared by Keyv instances with different namespaces or versions: ' +
    'call store(map) once for each Keyv; the stores can share the map';
  return new TangoError('ERR_UNSUPPORTED', text);
}

// The keys of a Keyv 6 with a namespace. Keyv's own stores join the namespace and the key into one string, so
// `42` and `'42'` are the same key. Earlier versions of this adapter stored a key with its type, and those
// entries remain readable until the key is set or deleted.

const INTEGER = /^(0|-?[1-9]\d*)$/;
const KEYWORDS = new Map([null, false, true].map((value) => [String(value), value]));

/**
 * Returns every key under which the entry for `key` may be stored, in the order in which to try them. New
 * entries are stored under `clientKeyOf(key)`.
 */
function storedKeysOf(key: unknown): unknown[] {
  const text = clientKeyOf(key);
  // An earlier version may have stored different values for 42 and '42', so the given primitive comes first.
  const keys: unknown[] = typeof key === 'object' || key === undefined ? [text] : [key, text];
  if (String(Number(text)) === text) keys.push(Number(text));
  if (INTEGER.test(text)) keys.push(BigInt(text));
  if (KEYWORDS.has(text)) keys.push(KEYWORDS.get(text));
  if (isSortable(key)) keys.push(key);
  return [...new Set(keys)];
}

/** Returns true if a sorted map accepts the key. */
function isSortable(key: unknown): boolean {
  if (Array.isArray(key)) return Array.from(key).every(isSortable);
  if (typeof key !== 'object') return key !== undefined;
  return key === null || types.isDate(key) || types.isUint8Array(key);
}
