/** The result of `tango.at()`: read-only access to the objects at one position of the log. */

import { setClassName } from '../common/tango-error.ts';
import type { ObjectOptions } from '../runtime/log/durability.ts';
import type { ObjectType } from '../runtime/objects/base/object-type.ts';
import { checkCalls } from '../runtime/objects/base/signatures.ts';
import type { ObjectsAt } from '../runtime/objects/history/history.ts';
import { TangoCounter } from './counter/tango-counter.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import { TangoLedgers } from './ledgers/tango-ledgers.ts';
import { TangoList } from './list/tango-list.ts';
import type { LockOptions, TangoLock } from './lock/tango-lock.ts';
import type { IndexedMapOptions } from './map/map-options.ts';
import type { TangoLogMap } from './map/tango-log-map.ts';
import type { TangoMap } from './map/tango-map.ts';
import { TangoSortedMap } from './map/tango-sorted-map.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import { openLock, openMap, openObject, openWithOptions } from './open-object.ts';
import { TangoQueue } from './queue/tango-queue.ts';
import { TangoRegister } from './register/tango-register.ts';
import { TangoSet } from './set/tango-set.ts';

/**
 * Read-only access to all objects as they were at one position of the log. {@link Tango.at} returns it.
 *
 * The methods that open objects take the same arguments as the methods of {@link Tango}, and fail like
 * {@link TangoSnapshot.object}. The objects are consistent with each other. Map entries do not expire in a
 * snapshot. See docs/guides/history.md.
 *
 * @example
 * ```js
 * const users = await tango.map('users');
 * await users.set(1, 'ann');
 * const snapshot = await tango.at(await tango.sync());
 * await users.set(1, 'bob');
 * console.log((await snapshot.map('users')).get(1)); // ann
 * snapshot.close();
 * ```
 */
export class TangoSnapshot {
  static {
    setClassName(TangoSnapshot, 'TangoSnapshot');
  }

  readonly #snapshot: ObjectsAt;

  /** @internal Use `tango.at`. */
  constructor(snapshot: ObjectsAt) {
    this.#snapshot = snapshot;
  }

  /** The snapshot's position in the log. Its objects include exactly the changes before this position. */
  get position(): number {
    return this.#snapshot.position;
  }

  /**
   * Opens an object of any class as it was at the snapshot's position. An object that did not exist yet is
   * empty. Every attempt to change the object fails with `ERR_UNSUPPORTED`.
   *
   * @throws `ERR_TYPE_MISMATCH` if the name belonged to an object of another type.
   * @throws `ERR_INVALID_ARGUMENT` if the name or an option is invalid.
   * @throws `ERR_TRIMMED` if the part of the log that the object needs has been trimmed.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O> {
    return openWithOptions(type, options, () => this.#snapshot.object(type, name, options));
  }

  /** Opens the register as it was at the snapshot's position. */
  register<T>(name: string, options?: ObjectOptions): Promise<TangoRegister<T>> {
    return openObject<TangoRegister<T>>(this, TangoRegister, name, options);
  }

  /** Opens the counter as it was at the snapshot's position. */
  counter(name: string, options?: ObjectOptions): Promise<TangoCounter> {
    return openObject(this, TangoCounter, name, options);
  }

  /** Opens the map as it was at the snapshot's position. `values` must be the same as in `tango.map`. */
  map<K, V, I extends string = string>(
    name: string,
    options: IndexedMapOptions<K, V, I> & { readonly values: 'log' },
  ): Promise<TangoLogMap<K, V, I>>;
  map<K, V, I extends string = string>(
    name: string,
    options?: IndexedMapOptions<K, V, I>,
  ): Promise<TangoMap<K, V, I>>;
  map<K, V>(name: string, options?: IndexedMapOptions<K, V>) {
    return openMap(this, name, options);
  }

  /** Opens the sorted map as it was at the snapshot's position. */
  sortedMap<K, V, I extends string = string>(
    name: string,
    options?: IndexedMapOptions<K, V, I>,
  ): Promise<TangoSortedMap<K, V, I>> {
    return this.object<TangoSortedMap<K, V, I>>(TangoSortedMap, name, options);
  }

  /** Opens the set as it was at the snapshot's position. */
  set<T>(name: string, options?: ObjectOptions): Promise<TangoSet<T>> {
    return openObject<TangoSet<T>>(this, TangoSet, name, options);
  }

  /** Opens the list as it was at the snapshot's position. */
  list<T>(name: string, options?: ObjectOptions): Promise<TangoList<T>> {
    return openObject<TangoList<T>>(this, TangoList, name, options);
  }

  /** Opens the queue as it was at the snapshot's position. */
  queue<T>(name: string, options?: ObjectOptions): Promise<TangoQueue<T>> {
    return openObject<TangoQueue<T>>(this, TangoQueue, name, options);
  }

  /** Opens the jobs object as it was at the snapshot's position. */
  jobs<T>(name: string, options?: ObjectOptions): Promise<TangoJobs<T>> {
    return openObject<TangoJobs<T>>(this, TangoJobs, name, options);
  }

  /** Opens the ledgers object as it was at the snapshot's position. */
  ledgers(name: string, options?: ObjectOptions): Promise<TangoLedgers> {
    return openObject(this, TangoLedgers, name, options);
  }

  /** Opens the namespace as it was at the snapshot's position. It cannot be watched. */
  namespace<T = unknown>(name: string, options?: ObjectOptions): Promise<TangoNamespace<T>> {
    return openObject<TangoNamespace<T>>(this, TangoNamespace, name, options);
  }

  /** Opens the lock, which reports the holders that it had at the snapshot's position. */
  lock(name: string, options?: LockOptions): Promise<TangoLock> {
    return openLock(this, name, options);
  }

  /**
   * Releases the snapshot. Calling it again has no effect.
   *
   * If `historyBytes` is set, the log retains the entries that a snapshot needs until this call, or until
   * the snapshot and its objects are garbage-collected, unless the log runs out of space. Once the snapshot
   * is released, opening an object or reading a value that is stored in the log may fail with `ERR_TRIMMED`.
   */
  close(): void {
    this.#snapshot.close();
  }

  /** Releases the snapshot at the end of a `using` block. See {@link close}. */
  [Symbol.dispose](): void {
    this.close();
  }
}

checkCalls(TangoSnapshot.prototype, 'snapshot', {
  sync: 'close()',
  async: `object(type, name, options?) register(name, options?) counter(name, options?)
    map(name, options?) sortedMap(name, options?) set(name, options?) list(name, options?)
    queue(name, options?) jobs(name, options?) ledgers(name, options?)
    namespace(name, options?) lock(name, options?)`,
});
