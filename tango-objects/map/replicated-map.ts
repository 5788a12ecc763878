/** The changes that all kinds of map have. Their reads are in readable-map.ts, their state in map-view.ts. */
import { types } from 'node:util';
import { invalid } from '../../common/arguments.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import { ownCopyOf } from '../base/stored-value.ts';
import {
  CLEAR,
  DELETE,
  type Kept,
  type Operation,
  SET,
  SET_IF_ABSENT,
  SET_IF_ABSENT_UNTIL,
  SET_IF_VERSION,
  SET_IF_VERSION_UNTIL,
  SET_UNTIL,
  TOUCH,
} from './map-operation.ts';
import { checkTtl, type ExpiryOptions, ttlOf } from './map-options.ts';
import { ReadableMap } from './readable-map.ts';
import { NEVER } from './versioned-entries.ts';

export abstract class ReplicatedMap<K, V, I extends string = string> extends ReadableMap<K, V, I> {
  readonly #binding: ObjectBinding;

  /** @internal */
  constructor(...parts: ConstructorParameters<typeof ReadableMap<K, V, I>>) {
    super(...parts);
    this.#binding = parts[0];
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
    this.writeSync(setting(own, this.#encoded(value), this.#deadlineOf('set', options)), [own]);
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
      this.#changeIf(ifAbsent(own, kept, this.#deadlineOf('setIfAbsent', options))),
    );
  }

  /** As setIfAbsent; blocks. */
  setIfAbsentSync(key: K, value: V, options?: ExpiryOptions): boolean {
    const deadline = this.#deadlineOf('setIfAbsent', options);
    return this.#changeIfSync(ifAbsent(this.keyOf(key), this.#encoded(value), deadline));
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
      this.#changeIf(ifVersion(own, kept, version, this.#deadlineOf('setIfVersion', options))),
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
    return this.#changeIfSync(ifVersion(this.keyOf(key), this.#encoded(value), version, deadline));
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
    this.writeSync(setting(own, this.#encoded(value), deadline), [own]);
  }

  /**
   * @internal For imports: as setIfAbsent, but the key gets the deadline in any case. The deadline is a
   * change of its own, because the value may fill the largest change.
   */
  async importEntry(key: K, value: V, deadline = NEVER): Promise<boolean> {
    const own = this.keyOf(key);
    const added = this.change<boolean>(ifAbsent(own, this.#encoded(value), NEVER), [own]);
    if (deadline === NEVER) return added;
    const [isNew] = await Promise.all([added, this.change([TOUCH, own, deadline], [own])]);
    return isNew;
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
      this.write(setting(key, kept, this.#deadlineOf('set', options)), [key]),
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

function setting<K>(key: K, value: Kept, deadline: number): Operation<K> {
  return deadline === NEVER ? [SET, key, value] : [SET_UNTIL, key, value, deadline];
}

function ifAbsent<K>(key: K, value: Kept, deadline: number): Operation<K> {
  if (deadline === NEVER) return [SET_IF_ABSENT, key, value];
  return [SET_IF_ABSENT_UNTIL, key, value, deadline];
}

function ifVersion<K>(
  key: K,
  value: Kept,
  version: number | undefined,
  deadline: number,
): Operation<K> {
  if (deadline === NEVER) return [SET_IF_VERSION, key, value, version];
  return [SET_IF_VERSION_UNTIL, key, value, version, deadline];
}
