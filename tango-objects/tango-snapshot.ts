/** The result of `tango.at()`: read-only access to the objects at one position of the log. */
import { keepName } from '../common/tango-error.ts';
import type { ObjectOptions } from '../runtime/log/durability.ts';
import type { ObjectType } from '../runtime/objects/base/object-type.ts';
import type { ObjectsAt } from '../runtime/objects/history/history.ts';
import { TangoCounter } from './counter/tango-counter.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import { TangoLedgers } from './ledgers/tango-ledgers.ts';
import { TangoList } from './list/tango-list.ts';
import type { LockOptions, TangoLock } from './lock/tango-lock.ts';
import type { LogMapOptions, MapOptions } from './map/map-options.ts';
import type { TangoLogMap } from './map/tango-log-map.ts';
import type { TangoMap } from './map/tango-map.ts';
import { TangoSortedMap } from './map/tango-sorted-map.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import { openLock, openMap, openObject } from './open-object.ts';
import { TangoQueue } from './queue/tango-queue.ts';
import { TangoRegister } from './register/tango-register.ts';
import { TangoSet } from './set/tango-set.ts';

/**
 * The objects as they were at one position; see Tango.at. The calls that open them are those of Tango. For
 * their errors see object().
 */
export class TangoSnapshot {
  static {
    keepName(TangoSnapshot, 'TangoSnapshot');
  }

  readonly #snapshot: ObjectsAt;

  /** @internal Use `tango.at`. */
  constructor(snapshot: ObjectsAt) {
    this.#snapshot = snapshot;
  }

  /** The objects contain every change in an entry below it, and none from it on. */
  get position(): number {
    return this.#snapshot.position;
  }

  /**
   * The object of that name as it was; if it did not exist yet, one without any changes. Changing it fails
   * with ERR_UNSUPPORTED. Rejects with ERR_TYPE_MISMATCH, ERR_INVALID_ARGUMENT, ERR_TRIMMED, ERR_CLOSED.
   */
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O> {
    return this.#snapshot.object(type, name, options);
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
    options: LogMapOptions<K, V, I>,
  ): Promise<TangoLogMap<K, V, I>>;
  map<K, V, I extends string = string>(
    name: string,
    options?: MapOptions<K, V, I>,
  ): Promise<TangoMap<K, V, I>>;
  map<K, V>(name: string, options?: MapOptions<K, V>) {
    return openMap(this, name, options);
  }

  /** Opens the sorted map as it was at the snapshot's position. */
  sortedMap<K, V, I extends string = string>(
    name: string,
    options?: MapOptions<K, V, I>,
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

  /** Opens the namespace as it was at the snapshot's position. It has no sessions or watches. */
  namespace<T = unknown>(name: string, options?: ObjectOptions): Promise<TangoNamespace<T>> {
    return openObject<TangoNamespace<T>>(this, TangoNamespace, name, options);
  }

  /** Opens the lock, which reports the holders that it had at the snapshot's position. */
  lock(name: string, options?: LockOptions): Promise<TangoLock> {
    return openLock(this, name, options);
  }

  /**
   * If `historyBytes` is set, the log keeps what a snapshot needs until this call, or until the snapshot and
   * its objects are garbage-collected. Afterwards, opening an object or reading a value that is stored in the
   * log may fail with ERR_TRIMMED. May be called more than once.
   */
  close(): void {
    this.#snapshot.close();
  }

  /** Calls close(), for `using`. */
  [Symbol.dispose](): void {
    this.close();
  }
}
