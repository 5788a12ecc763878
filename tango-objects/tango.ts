/**
 * The entry points `open` and `attach`, and the public Tango class. The class extends the runtime's Tango
 * with the built-in object types, pools, export and metrics.
 */

import { checkDefined, checkKeys, invalid } from '../common/arguments.ts';
import { throwIfDeno } from '../common/other-runtimes.ts';
import { setClassName, TangoError, withUnknownOutcome } from '../common/tango-error.ts';
import type { ObjectPages } from '../runtime/dashboard/dashboard.ts';
import type { ObjectOptions } from '../runtime/log/durability.ts';
import type { FeedIterable } from '../runtime/log/feed.ts';
import { runTimeSliced, timeSliced } from '../runtime/log/time-slices.ts';
import type { StoredOptions } from '../runtime/objects/base/directory-operations.ts';
import { inTransactionError } from '../runtime/objects/base/object-binding.ts';
import { checkName, checkNotHidden, type ObjectType } from '../runtime/objects/base/object-type.ts';
import { checkCalls, checkSurplus } from '../runtime/objects/base/signatures.ts';
import { appendToDirectory } from '../runtime/objects/checkpoints/record-appender.ts';
import type { Change, ChangesOptions } from '../runtime/objects/history/change-feed.ts';
import { type AttachOptions, attachAs, openAs } from '../runtime/open.ts';
import type { MigrateOptions } from '../runtime/options/call-options.ts';
import type { OpenOptions } from '../runtime/options/open-options.ts';
import { Tango as RuntimeTango } from '../runtime/tango.ts';
import type { TangoHandle, TangoParts } from '../runtime/tango-handle.ts';
import { createMembers, type PoolMembers, stopMembers } from '../shared-memory/pool-members.ts';
import { inRootContext } from '../shared-memory/real-time.ts';
import { BUILT_IN_CLASSES } from './built-in-types.ts';
import { TangoCounter } from './counter/tango-counter.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import {
  prepareMigration,
  stopAtClose,
  stopBeforePools,
  stopPool,
  stopThreads,
} from './jobs/worker/job-shutdown.ts';
import { TangoLedgers } from './ledgers/tango-ledgers.ts';
import { TangoList } from './list/tango-list.ts';
import type { LockOptions, TangoLock } from './lock/tango-lock.ts';
import type { IndexedMapOptions } from './map/map-options.ts';
import { MapView } from './map/map-view.ts';
import type { TangoLogMap } from './map/tango-log-map.ts';
import type { TangoMap } from './map/tango-map.ts';
import { TangoSortedMap } from './map/tango-sorted-map.ts';
import { type MetricsOptions, metricsText } from './monitoring/metrics.ts';
import { type ObjectInfo, objectInfos } from './monitoring/object-info.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import { openLock, openMap, openObject, openWithOptions } from './open-object.ts';
import type { PoolOptions } from './pool/pool-options.ts';
import { checkPoolOptions } from './pool/pool-options.ts';
import { settleMembers } from './pool/settle-members.ts';
import { TangoPool } from './pool/tango-pool.ts';
import type { TaskModule } from './pool/task-types.ts';
import { TangoQueue } from './queue/tango-queue.ts';
import { TangoRegister } from './register/tango-register.ts';
import { TangoSet } from './set/tango-set.ts';
import { TangoSnapshot } from './tango-snapshot.ts';
import { isInStep, type UpgradeOptions, upgrade } from './upgrades/upgrade.ts';

/** How long close() waits for pool tasks to finish (docs/guides/pools.md). */
const DRAIN_MS_MAX = 5000;

/** Options for {@link Tango.export}. */
export interface ExportOptions {
  /**
   * The names of the objects to export. Such a partial export omits the progress of {@link Tango.upgrade}.
   * @default All objects. Locks are never exported.
   */
  readonly objects?: readonly string[];
}

/**
 * One step of {@link Tango.upgrade}. It receives the connection on which `upgrade` was called, and a `signal`
 * that is aborted with {@link UpgradeOptions.signal}, or if the thread's session expires. After an expiry,
 * another thread may be running the step.
 */
export type UpgradeStep = (tango: Tango, context: { readonly signal: AbortSignal }) => unknown;

/**
 * One thread's connection to a log. It opens objects, runs transactions, and gives access to history and to
 * the log itself. Get one from {@link open}, or from {@link attach} in other threads.
 *
 * An object is identified by its name, and has the same state in every thread that opens it. Methods such
 * as {@link map} and {@link queue} create the object if it does not exist, and fail like {@link object}. A
 * name has one type until the object is dropped. See docs/guides/objects.md.
 */
export class Tango extends RuntimeTango {
  static {
    setClassName(Tango, 'Tango');
  }

  readonly #pools = new Set<
    Pick<TangoPool, 'maxThreads' | 'stats' | 'closeWithLog' | 'stopJobs'>
  >();
  #closing: Promise<void> | undefined;
  /** The threads that were attached when this thread, as the owner, closed the log. Used by migrate(). */
  #threadsAtClose: readonly number[] = [];

  /** @internal For `tangolog import`. See Compaction.beginLoad(). */
  static beginLoad(tango: Tango, bytes: number): void {
    tango.world.compaction.beginLoad(bytes);
  }

  /** @internal For `tangolog import`. Records the options and the maps with a codec that an export has. */
  static async adopt(
    tango: Tango,
    options: StoredOptions | undefined,
    codecs: readonly string[],
  ): Promise<void> {
    const { client, playback, directory, run } = tango.world;
    if (options !== undefined && !directory.isNew)
      await run(appendToDirectory(client, playback, { options }));
    for (const name of codecs)
      await run(appendToDirectory(client, playback, { codec: directory.find(name)!.id }));
  }

  /** @internal Use `open` or `attach`. */
  constructor(parts: TangoParts) {
    super(parts, BUILT_IN_CLASSES);
  }

  /**
   * Creates a pool of worker threads that are attached to the log and run the functions that a module
   * exports. Any attached thread may create pools, and they close when that thread closes the log or exits.
   * An idle pool does not keep the process alive. See docs/guides/pools.md.
   *
   * @typeParam M The module's type, from which the task names, inputs and results get their types:
   *   `tango.pool<typeof import('./tasks.js')>({ module })`.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid.
   * @throws `ERR_TOO_MANY_THREADS` if `maxThreads` plus the other threads would exceed `attachMax`.
   * @throws `ERR_UNSUPPORTED` in Deno.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  pool<M = TaskModule>(options: PoolOptions): TangoPool<M> {
    // Called only because it throws if the log is closed.
    this.log.tailSync();
    if (this.#closing !== undefined) throw new TangoError('ERR_CLOSED', 'the log is closed');
    throwIfDeno('a pool');
    const { attachMax } = this.handle.buffers.sizes;
    const freeSlots = attachMax - this.#expectedThreads();
    const checked = checkPoolOptions(options, freeSlots);
    if (checked.maxThreads > freeSlots) {
      const text = 'the pool and the other threads together would exceed attachMax';
      const sizes = `maxThreads=${checked.maxThreads}, attachMax=${attachMax}, available=${freeSlots}`;
      const remedy = 'lower maxThreads, or pass a higher attachMax to open()';
      throw new TangoError('ERR_TOO_MANY_THREADS', `${text}: ${sizes}; ${remedy}`);
    }
    const onClosed = (): void => void this.#pools.delete(pool);
    const members = createMembers(this.world.client.memory.threads.count);
    const pools = [members, ...this.outerPools()];
    const stop = (): Promise<boolean> => stopPool(this.world, stopMembers(members));
    const settle = () => settleMembers(this.world.client.memory, members);
    const pool = inRootContext(
      () => new TangoPool<M>(this.handle, checked, onClosed, { pools, stop, settle }),
    );
    this.#pools.add(pool);
    return pool;
  }

  /** @internal The pools that this thread runs in. Stopping any of them also stops this thread. */
  protected outerPools(): readonly PoolMembers[] {
    return [];
  }

  /**
   * Returns how many threads will be attached once this thread's pools are at their maximum size. Their
   * threads are counted through maxThreads, because a thread that is starting may not be attached yet.
   */
  #expectedThreads(): number {
    let otherThreads = this.stats().attached;
    let poolThreads = 0;
    for (const pool of this.#pools) {
      otherThreads -= pool.stats().threads;
      poolThreads += pool.maxThreads;
    }
    return Math.max(1, otherThreads) + poolThreads;
  }

  /**
   * Closes this thread's connection to the log. If this thread opened the log, the log closes for every
   * thread of this process. Calling it again is safe.
   *
   * Jobs that are running in the affected threads are aborted and requeued at once; to let them finish, call
   * {@link TangoJobs.drain} first. The call then closes this thread's pools, whose tasks get five seconds to
   * finish. After that it rejects new operations with `ERR_CLOSED`.
   *
   * The call stores every earlier change, awaited or not, however slow the disk is, or rejects. That includes
   * the changes of this thread's pools and, in the thread that opened the log, of all threads. Other
   * operations in progress get five seconds. See docs/operations/durability.md#closing.
   *
   * @throws `ERR_DISK_FULL`, `ERR_DISK_FAILED`, `ERR_LOG_FULL`, `ERR_TIMEOUT`, `ERR_SEALED`, `ERR_CLUSTER` or
   *   `ERR_CLOSED` if an earlier change may not be stored. The log is closed anyway.
   */
  override close(): Promise<void> {
    if (this.#closing === undefined && this.#pools.size === 0) return this.#closeLog();
    this.#closing ??= inRootContext(async () => {
      // Stop the jobs BEFORE the pools close. Otherwise a job that awaits a pool task would fail and lose
      // an attempt, and a task that awaits work() would use up its five seconds instead of returning.
      this.beginClose();
      stopBeforePools(this.world);
      for (const pool of this.#pools) void pool.stopJobs();
      const pools = [...this.#pools].map((pool) => pool.closeWithLog(DRAIN_MS_MAX));
      await Promise.allSettled(pools);
      await this.#closeLog();
      // A log in memory has been discarded, together with the changes.
      const { capabilities, threads } = this.world.client.memory;
      if (capabilities.outlivesProcess || !threads.closed()) await Promise.all(pools);
    });
    return this.#closing;
  }

  #closeLog(): Promise<void> {
    if (this.world.openState.isOpen) this.#threadsAtClose = stopAtClose(this.world);
    return super.close();
  }

  override async migrate(to: MigrateOptions): Promise<this> {
    checkKeys('migrate', to, ['etcd']);
    const cancel = prepareMigration(this.world);
    const next = await super.migrate(to).catch((error: unknown) => {
      cancel();
      throw error;
    });
    // Release the old threads' jobs in the new log. Unlike prepareMigration(), this includes the threads
    // and jobs objects that were added during the migration.
    await stopThreads(next.world, this.#threadsAtClose);
    return next;
  }

  override object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O> {
    return openWithOptions(type, options, () => super.object(type, name, options));
  }

  /** Opens or creates a register, which holds a single value. See {@link TangoRegister}. */
  register<T>(name: string, options?: ObjectOptions): Promise<TangoRegister<T>> {
    return openObject<TangoRegister<T>>(this, TangoRegister, name, options);
  }

  /** Opens or creates a counter, an integer that threads add to. See {@link TangoCounter}. */
  counter(name: string, options?: ObjectOptions): Promise<TangoCounter> {
    return openObject(this, TangoCounter, name, options);
  }

  /**
   * Opens or creates a map of keys to values, in insertion order. Resolves to a {@link TangoMap}, or with
   * `values: 'log'` to a {@link TangoLogMap}, which stores its values in the log instead of in memory.
   *
   * @throws `ERR_TYPE_MISMATCH` if the name belongs to another type, or to a map with another `values`
   *   option, or if the map has a `codec` and the options have none.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid, or the map is already open with other options.
   * @example
   * ```js
   * const users = await tango.map('users');
   * await users.set(1, { name: 'ann' });
   * console.log(users.get(1)); // { name: 'ann' }
   * ```
   */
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

  /** Opens or creates a collection of single-writer ledgers, as in BookKeeper. See {@link TangoLedgers}. */
  ledgers(name: string, options?: ObjectOptions): Promise<TangoLedgers> {
    return openObject(this, TangoLedgers, name, options);
  }

  /** Opens or creates a set of unique values. See {@link TangoSet}. */
  set<T>(name: string, options?: ObjectOptions): Promise<TangoSet<T>> {
    return openObject<TangoSet<T>>(this, TangoSet, name, options);
  }

  /**
   * Opens a lock, without acquiring it. The names of locks are separate from the names of other objects, so
   * a lock and a map may have the same name. See {@link TangoLock}.
   *
   * @throws `ERR_INVALID_ARGUMENT` if the name or an option is invalid.
   */
  lock(name: string, options?: LockOptions): Promise<TangoLock> {
    return openLock(this, name, options);
  }

  /** Opens or creates a map that is sorted by key and supports ranges. See {@link TangoSortedMap}. */
  sortedMap<K, V, I extends string = string>(
    name: string,
    options?: IndexedMapOptions<K, V, I>,
  ): Promise<TangoSortedMap<K, V, I>> {
    return this.object<TangoSortedMap<K, V, I>>(TangoSortedMap, name, options);
  }

  /** Opens or creates a list, whose elements are accessed by index. See {@link TangoList}. */
  list<T>(name: string, options?: ObjectOptions): Promise<TangoList<T>> {
    return openObject<TangoList<T>>(this, TangoList, name, options);
  }

  /** Opens or creates a first-in, first-out queue. See {@link TangoQueue}. */
  queue<T>(name: string, options?: ObjectOptions): Promise<TangoQueue<T>> {
    return openObject<TangoQueue<T>>(this, TangoQueue, name, options);
  }

  /** Opens or creates a job queue, with delays, priorities and retries. See {@link TangoJobs}. */
  jobs<T>(name: string, options?: ObjectOptions): Promise<TangoJobs<T>> {
    return openObject<TangoJobs<T>>(this, TangoJobs, name, options);
  }

  /** Opens or creates a tree of nodes with a ZooKeeper-style API. See {@link TangoNamespace}. */
  namespace<T = unknown>(name: string, options?: ObjectOptions): Promise<TangoNamespace<T>> {
    return openObject<TangoNamespace<T>>(this, TangoNamespace, name, options);
  }

  /**
   * Renames an object of any type for all threads, atomically and in O(1). Locks cannot be renamed, because
   * their names are separate. See docs/guides/changing-data.md.
   *
   * The object keeps working wherever it is open. Its `name`, errors and metrics show the new name once the
   * thread has caught up, as it does for any read. Opening the old name creates a new, empty object.
   * Snapshots and change feeds use the name that the object had at their position.
   *
   * @throws `ERR_NO_OBJECT` if no object has the name `from`.
   * @throws `ERR_OBJECT_EXISTS` if `from` exists and the name `to` is taken, even by the same object.
   * @throws `ERR_INVALID_ARGUMENT` if a name is invalid or starts with U+0000, which is reserved.
   * @throws `ERR_UNSUPPORTED` inside a transaction.
   * @throws `ERR_LOG_FULL` if there is no space for the new name.
   * @throws `ERR_TIMEOUT` if the log does not respond. The object may have been renamed.
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * const users = await tango.map('users');
   * await tango.rename('users', 'customers');
   * await users.set(1, 'ann');
   * console.log((await tango.map('customers')).get(1)); // ann
   * ```
   */
  rename(from: string, to: string): Promise<void> {
    if (this.world.transactions.isInBody) throw inTransactionError('tango.rename()');
    return timeSliced(this.world.hosted.rename(from, to));
  }

  /**
   * Removes a stored index of an open map, by writing a checkpoint without it. If no index of this name is
   * stored, it writes nothing and resolves to false. A thread that still declares the index stores it again.
   *
   * @throws `ERR_INVALID_ARGUMENT` if `map` is not a map, or was opened with a stored index of this name.
   * @throws `ERR_UNSUPPORTED` in a transaction, or if the map belongs to a snapshot.
   * @throws `ERR_LOG_FULL` and the other errors of {@link Tango.checkpoint}.
   * @example
   * ```js
   * const users = await tango.map('users');
   * console.log(await tango.dropIndex(users, 'city')); // false
   * ```
   */
  dropIndex<K, V, I extends string>(
    map: TangoMap<K, V, I> | TangoSortedMap<K, V, I>,
    name: string,
  ): Promise<boolean> {
    if (this.world.transactions.isInBody) throw inTransactionError('tango.dropIndex()');
    return timeSliced(MapView.dropIndexOf(map, name));
  }

  /**
   * Runs the steps that the log has not completed yet, in order, and resolves once all are complete. Call it
   * at startup, before you open objects. If several threads or processes call it, one runs the steps and the
   * others wait. If no step is left, it takes no lock and writes nothing. See docs/guides/changing-data.md.
   *
   * The keys of `steps` are the names of the steps, which the log records. Add new steps only at the end, and
   * never rename or remove one. If a step throws, the call rejects with that error.
   * If it throws or its thread exits, its changes so far remain, and the next caller runs it
   * again from the start. A step's changes are durable once it is complete, whatever their `durability`.
   * A `TangoError` from a step gets the `outcome` `'unknown'`.
   *
   * Later steps and the program may open a step's objects with other options or a newer class. The instance
   * that the step opened then fails with `ERR_CLOSED`.
   *
   * @throws `ERR_ABORTED` if `signal` is aborted.
   * @throws `ERR_OLD_VERSION` if the log has completed or begun more steps than `steps` has.
   * @throws `ERR_SESSION_EXPIRED` if this thread's session expired during a step, which then does not count.
   * @throws `ERR_INVALID_ARGUMENT` if `steps` is not an object of functions, contradicts the recorded
   *   names, or has a number as a name, or if an option is invalid. No step has then run.
   * @throws `ERR_UNSUPPORTED` inside a transaction or a step.
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * const addPort = async (tango) => (await tango.map('config')).set('port', 8080);
   * await tango.upgrade({ addPort });
   * console.log((await tango.map('config')).get('port')); // 8080
   * ```
   */
  upgrade(
    steps: Readonly<Record<string, UpgradeStep>>,
    options: UpgradeOptions = {},
  ): Promise<void> {
    if (this.world.transactions.isInBody) throw inTransactionError('tango.upgrade()');
    return timeSliced(upgrade<Tango>(this, this.world, steps, options));
  }

  /** @internal */
  protected override isInUpgradeStep(): boolean {
    return isInStep(this);
  }

  /**
   * Lists the objects of all threads and processes in order of creation, without opening them. Locks are
   * not listed. If the log has changed, the call encodes all objects in time slices to measure them, so do
   * not poll it often in a large store. `bytes` is out of date only if damage prevents that. `elements` is
   * present only for objects that are open in this thread.
   *
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * await (await tango.map('users')).set('ann', 1);
   * const [{ object, elements }] = await tango.objects();
   * console.log(object, elements); // users 1
   * ```
   */
  objects(): Promise<ObjectInfo[]> {
    return runTimeSliced(async () => {
      this.world.openState.check();
      await this.settled();
      return objectInfos(this.world, this.stateSizes);
    });
  }

  /**
   * Exports objects as lines of JSON, in the format of `tangolog export`. Each line includes its line
   * break. Entries from `log.append` belong to no object, so they need a {@link backup}. See
   * docs/operations/store-tools.md.
   *
   * The lines come from one consistent snapshot, which is taken after the iteration starts and before the
   * first line. A slow reader of the lines does not delay other calls or threads. Invalid options throw
   * immediately; the other errors reject the iteration before its first line.
   *
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid or a named object does not exist.
   * @throws `ERR_UNSUPPORTED` if an object of a custom class refers to positions in the log.
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * const users = await tango.map('users');
   * await users.set(1, 'ann');
   * for await (const line of tango.export({ objects: ['users'] })) console.log(line.trimEnd());
   * ```
   */
  export(options: ExportOptions = {}): AsyncIterableIterator<string> & AsyncDisposable {
    checkKeys('export', options, ['objects']);
    checkDefined(options, 'objects', 'to export all objects');
    const { objects } = options;
    if (objects === undefined) return this.#export(undefined);
    if (!Array.isArray(objects)) throw invalid('objects', objects, 'an array of names');
    objects.forEach(checkNotHidden);
    return this.#export(new Set(Array.from(objects, checkName)));
  }

  async *#export(names: ReadonlySet<string> | undefined): AsyncGenerator<string> {
    const { exportOpenLog } = await timeSliced(
      inRootContext(() => import('./export/running-export.ts')),
    );
    this.world.openState.check();
    await this.settled();
    yield* exportOpenLog(this.world, names);
  }

  /**
   * Returns metrics in the Prometheus text format. They cover all threads of this process, and the objects
   * that are open in this thread. The call brings those objects up to date, like any read. See
   * docs/operations/metrics.md.
   *
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  metrics(options: MetricsOptions = {}): string {
    return metricsText(this.world, this.stats(), options);
  }

  /** @internal */
  protected override async objectPages(): Promise<ObjectPages> {
    const { SurveyedPages } = await import('./monitoring/object-pages.ts');
    return new SurveyedPages(this.world, this.stateSizes);
  }

  /**
   * Returns a feed of committed changes in log order. Each change is delivered once, and the updates of a
   * transaction are delivered together. The feed never skips a change silently. See docs/guides/history.md.
   *
   * The feed starts at `from` (inclusive), by default the tail (the next free position). To resume after a
   * change, read its `position` and `index`, and pass them as `from` in the form
   * `{ position, index: index + 1 }`. With `to` (exclusive), the feed ends there or at the tail, whichever
   * comes first. Without `to`, it waits for new changes, even if `from` is beyond the tail, until you leave
   * the loop or close the log. A waiting feed keeps the thread alive.
   *
   * @typeParam O The type of the operations, such as `MapChange<string, User>`.
   * @throws `ERR_INVALID_ARGUMENT`, immediately, if an option is invalid.
   * @throws `ERR_TRIMMED` if a trim may have removed undelivered changes of the feed's objects.
   * @throws `ERR_ABORTED` if `signal` is aborted.
   * @throws `ERR_TIMEOUT` if the log does not answer in time.
   * @throws `ERR_CLOSED` if the log is closed before the feed has reached `to`.
   * @example
   * ```js
   * const users = await tango.map('users');
   * const from = await tango.sync();
   * await users.set(1, 'ann');
   * for await (const { updates } of tango.changes({ objects: ['users'], from })) {
   *   console.log(updates[0].operation); // { set: 1, value: 'ann' }
   *   break;
   * }
   * ```
   */
  override changes<O = unknown>(options?: ChangesOptions): FeedIterable<Change<O>> {
    return super.changes(options) as FeedIterable<Change<O>>;
  }

  override async at(position: number): Promise<TangoSnapshot> {
    return new TangoSnapshot(await super.at(position));
  }
}

checkCalls(Tango.prototype, 'tango', {
  sync: 'stats() pool(options) export(options?) metrics(options?) changes(options?)',
  async: `object(type, name, options?) register(name, options?) counter(name, options?)
    map(name, options?) sortedMap(name, options?) set(name, options?) list(name, options?)
    queue(name, options?) jobs(name, options?) ledgers(name, options?)
    namespace(name, options?) lock(name, options?) drop(name) rename(from, to)
    dropIndex(map, name) transact(body, options?) sync() until(read, options?) checkpoint()
    forget(position) vacuum(options?) flush() backup(directory, options?) migrate(to)
    upgrade(steps, options?) objects() at(position) dashboard(options?) actorStats()
    kill(what) stall(what, ms) close()`,
});

/**
 * Opens a log and resolves to this thread's connection to it. The options choose where the log is stored:
 *
 * - By default it is in memory, and is lost when it is closed.
 * - With `directory` it is on disk, and survives crashes and restarts. See docs/operations/durability.md.
 *   With `processes: true` as well, the processes of one machine can share it. With `readOnly: true`, an
 *   existing store is only read. See docs/operations/read-only.md.
 * - With `etcd` it is in an etcd cluster, where the processes of several machines can share it. See
 *   docs/operations/etcd.md.
 *
 * The calling thread owns the log: when it closes the log or exits, the log closes for every thread of the
 * process. Other threads connect with {@link attach}. Only operations in progress keep the process alive.
 * If `open()` fails, it leaves no threads or open files behind.
 *
 * @throws `ERR_INVALID_ARGUMENT` if an option is invalid (the message gives the valid range), or if
 *   `directory` cannot be accessed or, without `readOnly`, cannot be written or has an incremental backup.
 * @throws `ERR_NO_STORE` if there is no store, and `create` is false or `readOnly` is set.
 * @throws `ERR_OUT_OF_MEMORY` if memory cannot be allocated. The message names the option to lower.
 * @throws `ERR_LOCKED` if `directory` is already in use, unless every process sets `processes: true`.
 * @throws `ERR_TIMEOUT` if a frozen process holds the write lock of a shared store for 10 seconds.
 * @throws `ERR_CORRUPT` if the store in `directory` is damaged.
 * @throws `ERR_DISK_FULL` or `ERR_DISK_FAILED` if the disk is full or reports an I/O error.
 * @throws `ERR_CLUSTER` or `ERR_TIMEOUT` if etcd cannot be reached or rejects a request.
 * @throws `ERR_UNSUPPORTED` if the platform lacks a required feature, or the stored format is too new.
 * @throws `ERR_ABORTED` if `signal` is aborted during startup.
 * @example
 * ```js
 * const tango = await open({ directory: './data' });
 * const visits = await tango.counter('visits');
 * console.log(await visits.add(1)); // 1
 * await tango.close();
 * ```
 */
export function open(options: OpenOptions = {}): Promise<Tango> {
  const opened = inRootContext(async () => {
    checkSurplus('open', ['options?'], arguments);
    return openAs(Tango, options);
  });
  return opened.catch((error: unknown) => {
    throw mayHaveChangedLog(error, options) ? withUnknownOutcome(error) : error;
  });
}

/**
 * Connects the calling thread to a log that another thread of this process has opened. The owner's event
 * loop must keep running until the promise resolves.
 *
 * @param handle The value of {@link Tango.handle}, passed through `workerData` or `postMessage`.
 * @throws `ERR_INVALID_ARGUMENT` if the handle or an option is invalid.
 * @throws `ERR_TOO_MANY_THREADS` if `attachMax` threads are already attached.
 * @throws `ERR_CLOSED` if the log is closed.
 * @throws `ERR_UNSUPPORTED` if the log's local socket cannot be created. See docs/reference/platforms.md.
 * @example
 * ```js
 * // In a worker thread, the handle comes from workerData.
 * const attached = await attach(tango.handle);
 * await (await attached.counter('visits')).add(1);
 * await attached.close();
 * console.log((await tango.counter('visits')).value); // 1
 * ```
 */
export function attach(handle: TangoHandle, options?: AttachOptions): Promise<Tango> {
  return inRootContext(async () => {
    checkSurplus('attach', ['handle', 'options?'], arguments);
    return attachAs(Tango, handle, options);
  });
}

/** Returns whether an open() that has failed with `error` may have created, upgraded or migrated its log. */
function mayHaveChangedLog(error: unknown, options: OpenOptions | null): boolean {
  if (!(error instanceof TangoError) || options?.readOnly) return false;
  if (error.code === 'ERR_ABORTED' || error.code === 'ERR_NO_STORE') return false;
  if (error.code === 'ERR_DISK_FULL' || error.code === 'ERR_DISK_FAILED') return true;
  if (options?.etcd === undefined) return false;
  // The options are validated before the log in etcd changes, and once more after a migration.
  return error.code !== 'ERR_INVALID_ARGUMENT' || options.directory !== undefined;
}
