/**
 * The methods that all three map types offer to applications: first the reads, then the changes. The base
 * class, MapView, holds the state and applies operations to it.
 */
import { types } from 'node:util';
import { checkFunction, invalid } from '../../common/arguments.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import { ownCopyOf, shown } from '../base/stored-value.ts';
import { closable } from '../collections/lazy-iterator.ts';
import { type AdapterLog, createAdapterLog } from './adapter-log.ts';
import { checkRange, type IndexRangeOptions, type RangeIterator } from './key-range.ts';
import {
  CLEAR,
  DELETE,
  ifAbsentOperation,
  ifVersionOperation,
  type Kept,
  type Operation,
  SET,
  setOperation,
  TOUCH,
} from './map-operation.ts';
import { checkTtl, type ExpiryOptions, type IndexName, ttlOf } from './map-options.ts';
import { MapScanner } from './map-scanner.ts';
import { MapView } from './map-view.ts';
import { NEVER } from './versioned-entries.ts';

export abstract class ReplicatedMap<K, V, I extends string = string> extends MapView<K, V> {
  /**
   * @internal Returns the calls on the log that an adapter needs, since an adapter is given a map but no
   * Tango. Static, so that it is not among the methods that applications see on a map.
   */
  static adapterLogOf<K, V>(map: ReplicatedMap<K, V>): AdapterLog {
    return createAdapterLog(map.#binding);
  }

  readonly #binding: ObjectBinding;
  readonly #scanner = new MapScanner<K, V>({
    entries: this.stored,
    expiry: () => this.expiry,
    indexes: () => this.indexed(),
    read: (stored) => this.read(stored),
  });

  /** @internal */
  constructor(...parts: ConstructorParameters<typeof MapView<K, V>>) {
    super(...parts);
    this.#binding = parts[0];
  }

  /**
   * Linearizable, like every read; blocks only for an entry that its writer has not finished. Keys and
   * values that are read are frozen. Those that contain something that cannot be frozen (a date, a map,
   * bytes) are copied for each reader, as is whatever a codec returns.
   */
  get(key: K): V | undefined {
    // The most frequent call: it makes few calls itself, so that they are inlined.
    if (this.isPlain) {
      this.ready(key);
      if (this.expiry?.hides(key)) return undefined;
      return shown(this.stored.get(key)) as V | undefined;
    }
    const own = this.keyOf(key);
    this.ready(own);
    if (this.expiry?.hides(own)) return undefined;
    const kept = this.stored.get(own);
    return kept === undefined ? undefined : this.read(kept);
  }

  /** As get() of each key, all at one moment. Throws ERR_INVALID_ARGUMENT unless `keys` is a collection. */
  getMany(keys: Iterable<K>): (V | undefined)[] {
    if (typeof keys !== 'object' || typeof keys?.[Symbol.iterator] !== 'function') {
      throw invalid('keys', keys, 'an array or another collection');
    }
    return this.valuesOf(Array.from(keys, (key) => this.keyOf(key)));
  }

  /** Whether the key exists, whatever its value. Otherwise as get(). */
  has(key: K): boolean {
    const own = this.keyOf(key);
    this.ready(own);
    return !this.expiry?.hides(own) && this.stored.has(own);
  }

  /**
   * For setIfVersion; undefined: the key is absent. If the transaction under way has set the key, this is
   * Number.MAX_SAFE_INTEGER, which setIfVersion refuses.
   */
  versionOf(key: K): number | undefined {
    const own = this.keyOf(key);
    this.ready(own);
    return this.expiry?.hides(own) ? undefined : this.stored.version(own);
  }

  /** The entry's deadline, comparable with Date.now(); undefined: it is absent, or never expires. */
  expiresAt(key: K): number | undefined {
    const own = this.keyOf(key);
    this.ready(own);
    const deadline = this.expiry?.hides(own) ? NEVER : this.stored.deadline(own);
    return deadline === NEVER ? undefined : deadline;
  }

  /** How many keys there are, with those that are due and not yet deleted. Linearizable, as every read. */
  get size(): number {
    this.ready();
    return this.stored.size;
  }

  /**
   * The entries for which the function of `index`, one of the map's options, returned `value`, in the order
   * of the map. Values are equal as keys are; undefined finds nothing. Conflicts with every change, since a
   * change of a key does not know by which index values the key was found. Throws ERR_INVALID_ARGUMENT if
   * there is no such index, or if its function threw (`cause`) for an existing entry, or returned something
   * that cannot be a key.
   */
  find<N extends string>(index: IndexName<I, N>, value: unknown): [K, V][] {
    this.ready();
    return this.#scanner.find(index, value);
  }

  /**
   * The entries whose values in an index are within the bounds, in the order of those values, and once for
   * each different one. As of one moment, like entries(). O(log n), then O(1) for each entry; the first range
   * or count of an index puts it in order, in O(n log n). Conflicts and errors as find(); also
   * ERR_INVALID_ARGUMENT for invalid options, and if the index has a value that a sorted map takes as no key.
   */
  range<N extends string>(options: IndexRangeOptions<IndexName<I, N>>): RangeIterator<K, V> {
    const range = checkRange('range', options);
    this.ready();
    return this.#scanner.range(range);
  }

  /** How many entries range() has, with those that are due and not yet deleted. O(log n). */
  count<N extends string>(options: IndexRangeOptions<IndexName<I, N>>): number {
    const range = checkRange('count', options);
    this.ready();
    return this.#scanner.count(range);
  }

  /**
   * The entries as of this call, whatever is changed or falls due afterwards. Each costs O(1) when it is
   * asked for, and the iterator may be abandoned.
   */
  entries(): IterableIterator<[K, V]> {
    this.ready();
    return this.#scanner.entries();
  }

  /** As entries(). */
  keys(): IterableIterator<K> {
    this.ready();
    return closable(this.#scanner.keys());
  }

  /** As entries(). */
  values(): IterableIterator<V> {
    this.ready();
    return closable(this.#scanner.values());
  }

  /** Like Map.forEach, over entries(). Throws ERR_INVALID_ARGUMENT if `callback` is not a function. */
  forEach(callback: (value: V, key: K, map: this) => void, thisArg?: unknown): void {
    checkFunction('callback', callback);
    for (const [key, value] of this.entries()) callback.call(thisArg, value, key, this);
  }

  /** As entries(). */
  [Symbol.iterator](): IterableIterator<[K, V]> {
    return this.entries();
  }

  /**
   * Sets the key, whether it exists or not; resolves once that is in the log. Replaces its deadline, or
   * removes it if there is no `ttlMs`. Reads nothing.
   */
  set(key: K, value: V, options?: ExpiryOptions): Promise<void> {
    if (this.isPlain && options === undefined) return this.write([SET, key, value], [key]);
    return this.#set(this.keyOf(key), this.#encoded(value), options);
  }

  /** As set; blocks. */
  setSync(key: K, value: V, options?: ExpiryOptions): void {
    if (this.isPlain && options === undefined) return this.writeSync([SET, key, value], [key]);
    const own = this.keyOf(key);
    this.writeSync(setOperation(own, this.#encoded(value), this.#deadlineOf('set', options)), [
      own,
    ]);
  }

  /** Deletes the key; resolves to whether it existed. */
  delete(key: K): Promise<boolean> {
    const own = this.keyOf(key);
    return this.promised(() => this.#changeIf([DELETE, own]));
  }

  /** As delete; blocks. */
  deleteSync(key: K): boolean {
    return this.#changeIfSync([DELETE, this.keyOf(key)]);
  }

  /** Deletes all keys; resolves once that is in the log. Reads nothing. */
  clear(): Promise<void>;
  clear(range?: unknown): Promise<void> {
    return this.promised(() => this.write(this.clearing(range)));
  }

  /** As clear; blocks. */
  clearSync(): void;
  clearSync(range?: unknown): void {
    this.writeSync(this.clearing(range));
  }

  /** Sets the key if it is absent at that place in the log; resolves to whether it was. */
  setIfAbsent(key: K, value: V, options?: ExpiryOptions): Promise<boolean> {
    const own = this.keyOf(key);
    const kept = this.#encoded(value);
    return this.promised(() =>
      this.#changeIf(ifAbsentOperation(own, kept, this.#deadlineOf('setIfAbsent', options))),
    );
  }

  /** As setIfAbsent; blocks. */
  setIfAbsentSync(key: K, value: V, options?: ExpiryOptions): boolean {
    const deadline = this.#deadlineOf('setIfAbsent', options);
    return this.#changeIfSync(ifAbsentOperation(this.keyOf(key), this.#encoded(value), deadline));
  }

  /**
   * Sets the key unless it was set or deleted since versionOf() returned `version`; resolves to whether it
   * did. undefined: sets it if it is absent. Throws ERR_INVALID_ARGUMENT if `version` is not a version.
   */
  setIfVersion(
    key: K,
    value: V,
    version: number | undefined,
    options?: ExpiryOptions,
  ): Promise<boolean> {
    const own = this.keyOf(key);
    const kept = this.#encoded(value);
    return this.promised(() =>
      this.#changeIf(
        ifVersionOperation(own, kept, version, this.#deadlineOf('setIfVersion', options)),
      ),
    );
  }

  /** As setIfVersion; blocks. */
  setIfVersionSync(
    key: K,
    value: V,
    version: number | undefined,
    options?: ExpiryOptions,
  ): boolean {
    const deadline = this.#deadlineOf('setIfVersion', options);
    return this.#changeIfSync(
      ifVersionOperation(this.keyOf(key), this.#encoded(value), version, deadline),
    );
  }

  /**
   * Makes the entry expire `ttlMs` from now, whether it had a deadline or not; its value and version stay.
   * Resolves to whether the key exists. ERR_INVALID_ARGUMENT unless `ttlMs` is a finite number above 0.
   */
  touch(key: K, ttlMs: number): Promise<boolean> {
    const own = this.keyOf(key);
    return this.promised(() => this.#changeIf([TOUCH, own, this.#deadlineIn(checkTtl(ttlMs))]));
  }

  /** As touch; blocks. */
  touchSync(key: K, ttlMs: number): boolean {
    return this.#changeIfSync([TOUCH, this.keyOf(key), this.#deadlineIn(checkTtl(ttlMs))]);
  }

  /**
   * Sets the key to what `fn` makes of its value (undefined if it is absent), and resolves to that. `fn`
   * gets a copy of its own, which it may change and return. This is a transaction of its own, or a part of
   * the one under way: `fn` must not await, and may run again. Errors as Tango.transact, and whatever `fn`
   * throws; nothing is changed then. A key that exists keeps its deadline: `ttlMs` is for a new one.
   */
  update(key: K, fn: (value: V | undefined) => V, options?: ExpiryOptions): Promise<V> {
    return this.transact(() => this.#updated(key, fn, options));
  }

  /** As update; blocks. */
  updateSync(key: K, fn: (value: V | undefined) => V, options?: ExpiryOptions): V {
    return this.transactSync(() => this.#updated(key, fn, options));
  }

  /** @internal As setSync, with the deadline itself. */
  setUntilSync(key: K, value: V, deadline: number): void {
    if (Number.isNaN(deadline)) throw invalid('ttlMs', deadline, 'a number');
    const own = this.keyOf(key);
    this.watchDeadlines();
    this.writeSync(setOperation(own, this.#encoded(value), deadline), [own]);
  }

  /**
   * @internal For imports: as setIfAbsent, but the key gets the deadline in any case. The deadline is a
   * change of its own, because the value may fill the largest change.
   */
  async importEntry(key: K, value: V, deadline = NEVER): Promise<boolean> {
    const own = this.keyOf(key);
    const added = this.change<boolean>(ifAbsentOperation(own, this.#encoded(value), NEVER), [own]);
    if (deadline === NEVER) return added;
    const [isNew] = await Promise.all([added, this.change([TOUCH, own, deadline], [own])]);
    return isNew;
  }

  /** getMany(), for keys as they are kept. */
  protected valuesOf(keys: readonly K[]): (V | undefined)[] {
    // For all keys BEFORE the first is looked up: each call may move the view.
    for (const key of keys) this.ready(key);
    return this.#scanner.getMany(keys);
  }

  /** The operation of clear(). A range that was ignored would delete everything. */
  protected clearing(range: unknown): Operation<K> {
    if (range === undefined) return [CLEAR];
    throw invalid('options', range, 'undefined: only a sorted map can clear a range');
  }

  /** Rejects with what `call` throws, except in a body, which would not see a rejected promise. */
  protected promised<T>(call: () => Promise<T>): Promise<T> {
    try {
      return call();
    } catch (error) {
      if (this.#binding.isInBody()) throw error;
      return inTurns(Promise.reject(error));
    }
  }

  #set(key: K, kept: Kept, options: ExpiryOptions | undefined): Promise<void> {
    return this.promised(() =>
      this.write(setOperation(key, kept, this.#deadlineOf('set', options)), [key]),
    );
  }

  /** A change that depends on whether its key exists. If the key is due, one transaction does both. */
  #changeIf(operation: Operation<K>): Promise<boolean> {
    if (this.#binding.isInBody()) return Promise.resolve(this.#changeIfSync(operation));
    const key = operation[1] as K;
    this.#binding.time?.learnDeadlines();
    if (!this.expiry?.isDue(key)) return this.change(operation, [key]);
    // The body may run later, when the caller has changed what it passed.
    const copy = decodeValue(encodeValue(operation, 'the change', Role.OPERATION, 1));
    return this.transact(() => this.#changeIfSync(copy as Operation<K>));
  }

  #changeIfSync(operation: Operation<K>): boolean {
    const key = operation[1] as K;
    this.#binding.time?.learnDeadlines();
    const { expiry } = this;
    if (expiry?.time.body !== undefined) {
      this.ready(key);
      expiry.hides(key);
    } else if (expiry?.isDue(key)) return this.transactSync(() => this.#changeIfSync(operation));
    return this.changeSync(operation, [key]);
  }

  #deadlineOf(what: string, options: ExpiryOptions | undefined): number {
    const ttlMs = options === undefined ? undefined : ttlOf(what, options);
    return ttlMs === undefined ? NEVER : this.#deadlineIn(ttlMs);
  }

  /** History has no time, and refuses the change. */
  #deadlineIn(ttlMs: number): number {
    this.watchDeadlines();
    return (this.#binding.time?.now() ?? 0) + Math.ceil(ttlMs);
  }

  #encoded(value: V): Kept {
    if (this.valueCodec === undefined) return value;
    const bytes: unknown = this.valueCodec.encode(value);
    if (!types.isUint8Array(bytes)) throw invalid('codec.encode()', bytes, 'a Uint8Array');
    return bytes;
  }

  #updated(key: K, fn: (value: V | undefined) => V, options: ExpiryOptions | undefined): V {
    if (typeof fn !== 'function') throw invalid('fn', fn, 'a function of the value');
    let deadline = options === undefined ? NEVER : this.#deadlineOf('update', options);
    const before = this.get(key);
    if (this.expiry !== undefined && (before !== undefined || this.has(key))) {
      deadline = this.stored.deadline(this.keyOf(key));
    }
    const value = fn(this.valueCodec === undefined ? ownCopyOf(before) : before);
    if (deadline === NEVER) this.setSync(key, value);
    else this.setUntilSync(key, value, deadline);
    return value;
  }
}
