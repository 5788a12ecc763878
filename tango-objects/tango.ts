/** Tango, with calls for the built-in objects. */
import { refuseDeno } from '../actors/other-runtimes.ts';
import { keepName, TangoError } from '../actors/tango-error.ts';
import type { ObjectPages } from '../runtime/dashboard/dashboard.ts';
import { checkKeys, invalid } from '../runtime/log/arguments.ts';
import { checkObjectOptions, type ObjectOptions } from '../runtime/log/durability.ts';
import type { FeedIterable } from '../runtime/log/feed.ts';
import { inTurns, takeTurns } from '../runtime/log/turns.ts';
import { checkName, type ObjectType } from '../runtime/objects/base/object-type.ts';
import type { Change, ChangesOptions } from '../runtime/objects/history/change-feed.ts';
import type { ObjectsAt } from '../runtime/objects/history/history.ts';
import { type AttachOptions, attachAs, openAs } from '../runtime/open.ts';
import type { OpenOptions } from '../runtime/options/open-options.ts';
import { type MigrateOptions, Tango as TangoOfLog } from '../runtime/tango.ts';
import type { TangoHandle, TangoParts } from '../runtime/tango-handle.ts';
import { createMembers, type PoolMembers, stopMembers } from '../shared-memory/pool-members.ts';
import { apart } from '../shared-memory/real-time.ts';
import {
  prepareMigration,
  stopAtClose,
  stopBeforePools,
  stopPool,
  stopThreads,
} from './jobs/job-shutdown.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import { LockTable } from './lock-table.ts';
import type { LogMapOptions, MapOptions } from './map-options.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import type { PoolOptions } from './pool/pool-options.ts';
import { checkPoolOptions } from './pool/pool-options.ts';
import { TangoPool } from './pool/tango-pool.ts';
import type { TaskModule } from './pool/task-types.ts';
import { TangoCounter } from './tango-counter.ts';
import { TangoLedgers } from './tango-ledgers.ts';
import { TangoList } from './tango-list.ts';
import { type LockOptions, lockWith, TangoLock } from './tango-lock.ts';
import { TangoLogMap } from './tango-log-map.ts';
import { TangoMap } from './tango-map.ts';
import { TangoQueue } from './tango-queue.ts';
import { TangoRegister } from './tango-register.ts';
import { TangoSet } from './tango-set.ts';
import { TangoSortedMap } from './tango-sorted-map.ts';
import { type MetricsOptions, metricsText } from './watching/metrics.ts';
import { type ObjectInfo, objectInfos } from './watching/object-info.ts';

/** How long close() waits for the tasks of pools. */
const DRAIN_MS_MAX = 5000;

export interface ExportOptions {
  /** The names of the objects to export; default: all. */
  readonly objects?: readonly string[] | undefined;
}

/** One thread's access to a log and its objects. For the errors of the objects' calls see object(). */
export class Tango extends TangoOfLog {
  static {
    keepName(Tango, 'Tango');
    takeTurns(Tango, 'objects');
  }

  readonly #pools = new Set<Pick<TangoPool, 'maxThreads' | 'stats' | 'close' | 'stopJobs'>>();
  #closing: Promise<void> | undefined;
  /** The threads that were attached when this thread closed the log as its owner. */
  #endedThreads: readonly number[] = [];

  /** @internal Use `open` or `attach`. */
  constructor(parts: TangoParts) {
    super(parts, [
      TangoRegister,
      TangoCounter,
      TangoMap,
      TangoSet,
      TangoSortedMap,
      LockTable,
      TangoList,
      TangoQueue,
      TangoNamespace,
      TangoLogMap,
      TangoLedgers,
      TangoJobs,
    ]);
  }

  /**
   * A pool of threads that are attached to the log and run the functions of a module. `M` is the module's
   * type, for names, inputs and results: `tango.pool<typeof import('./tasks.js')>({ module })`. Any
   * attached thread may have pools, and they end with it. Only their tasks keep the process alive. Throws
   * ERR_INVALID_ARGUMENT, ERR_TOO_MANY_THREADS (maxThreads, together with the existing threads, exceeds
   * attachMax), ERR_CLOSED.
   */
  pool<M = TaskModule>(options: PoolOptions): TangoPool<M> {
    // Throws once the log is closed.
    this.log.tailSync();
    if (this.#closing !== undefined) throw new TangoError('ERR_CLOSED', 'the log is closed');
    refuseDeno('a pool');
    const { attachMax } = this.handle.buffers.sizes;
    const room = attachMax - this.#expectedThreads();
    const checked = checkPoolOptions(options, room);
    if (checked.maxThreads > room) {
      const text = `a pool must not have more threads than may still attach: ${room} of attachMax`;
      const sizes = `maxThreads=${checked.maxThreads}, attachMax=${attachMax}`;
      throw new TangoError('ERR_TOO_MANY_THREADS', `${text}: ${sizes}`);
    }
    const onClosed = (): void => void this.#pools.delete(pool);
    const members = createMembers(this.world.client.memory.threads.count);
    const pools = [members, ...this.outerPools()];
    const stop = (): Promise<boolean> => stopPool(this.world, stopMembers(members));
    const pool = apart(() => new TangoPool<M>(this.handle, checked, onClosed, { pools, stop }));
    this.#pools.add(pool);
    return pool;
  }

  /** @internal The pools whose end also ends this thread. */
  protected outerPools(): readonly PoolMembers[] {
    return [];
  }

  /** How many are attached once every pool is full. A thread that is starting may not be attached yet. */
  #expectedThreads(): number {
    let others = this.stats().attached;
    let most = 0;
    for (const pool of this.#pools) {
      others -= pool.stats().threads;
      most += pool.maxThreads;
    }
    return Math.max(1, others) + most;
  }

  /**
   * Refuses new operations (ERR_CLOSED), ends the pools of this thread, whose tasks get five seconds to
   * finish, waits for operations under way, and releases everything. If the owner calls this, the log ends
   * for every thread. May be called more than once. Does not block.
   */
  override close(): Promise<void> {
    if (this.#closing === undefined && this.#pools.size === 0) return this.#closeLog();
    this.#closing ??= apart(async () => {
      // Before the pools close: a job that awaits a task must not fail, and a task that works on jobs returns
      // instead of using up its five seconds.
      stopBeforePools(this.world);
      for (const pool of this.#pools) void pool.stopJobs();
      await Promise.all([...this.#pools].map((pool) => pool.close({ timeoutMs: DRAIN_MS_MAX })));
      await this.#closeLog();
    });
    return this.#closing;
  }

  #closeLog(): Promise<void> {
    if (this.world.gate.isOpen) this.#endedThreads = stopAtClose(this.world);
    return super.close();
  }

  override async migrate(to: MigrateOptions): Promise<this> {
    checkKeys('migrate', to, ['etcd']);
    const cancel = prepareMigration(this.world);
    const next = await super.migrate(to).catch((error: unknown) => {
      cancel();
      throw error;
    });
    // Also covers the threads and objects that were added during the migration.
    await stopThreads(next.world, this.#endedThreads);
    return next;
  }

  /** One value. */
  register<T>(name: string, options?: ObjectOptions): Promise<TangoRegister<T>> {
    return opened<TangoRegister<T>>(this, TangoRegister, name, options);
  }

  /** A number that threads add to. */
  counter(name: string, options?: ObjectOptions): Promise<TangoCounter> {
    return opened(this, TangoCounter, name, options);
  }

  /** Keys and values, like a Map; with `values: 'log'` the values are only in the log. */
  map<K, V, I extends string = string>(
    name: string,
    options: LogMapOptions<K, V, I>,
  ): Promise<TangoLogMap<K, V, I>>;
  map<K, V, I extends string = string>(
    name: string,
    options?: MapOptions<K, V, I>,
  ): Promise<TangoMap<K, V, I>>;
  map<K, V>(name: string, options?: MapOptions<K, V>) {
    if (options?.values === 'log')
      return this.object<TangoLogMap<K, V>>(TangoLogMap, name, options);
    return this.object<TangoMap<K, V>>(TangoMap, name, options);
  }

  /** Ledgers with one writer each, like those of BookKeeper. */
  ledgers(name: string, options?: ObjectOptions): Promise<TangoLedgers> {
    return opened(this, TangoLedgers, name, options);
  }

  /** Values, like a Set. */
  set<T>(name: string, options?: ObjectOptions): Promise<TangoSet<T>> {
    return opened<TangoSet<T>>(this, TangoSet, name, options);
  }

  /** A lock for threads, freed when the holding thread dies; `permits`: for how many at once. */
  lock(name: string, options?: LockOptions): Promise<TangoLock> {
    if (options === undefined) return this.object(TangoLock, name);
    return lockWith(options, () => this.object(TangoLock, name));
  }

  /** Keys and values, in the order of keys. */
  sortedMap<K, V, I extends string = string>(
    name: string,
    options?: MapOptions<K, V, I>,
  ): Promise<TangoSortedMap<K, V, I>> {
    return this.object<TangoSortedMap<K, V, I>>(TangoSortedMap, name, options);
  }

  /** Elements by index, like an array. */
  list<T>(name: string, options?: ObjectOptions): Promise<TangoList<T>> {
    return opened<TangoList<T>>(this, TangoList, name, options);
  }

  /** First in, first out; each element goes to one thread. */
  queue<T>(name: string, options?: ObjectOptions): Promise<TangoQueue<T>> {
    return opened<TangoQueue<T>>(this, TangoQueue, name, options);
  }

  /** Work that threads do later, and again if it fails. */
  jobs<T>(name: string, options?: ObjectOptions): Promise<TangoJobs<T>> {
    return opened<TangoJobs<T>>(this, TangoJobs, name, options);
  }

  /** A tree of nodes with ZooKeeper's interface. */
  namespace<T = unknown>(name: string, options?: ObjectOptions): Promise<TangoNamespace<T>> {
    return opened<TangoNamespace<T>>(this, TangoNamespace, name, options);
  }

  /** All objects but locks, in the order of their creation. Opens none. Rejects with ERR_CLOSED. */
  async objects(): Promise<ObjectInfo[]> {
    this.world.gate.check();
    await this.settled();
    return objectInfos(this.world, this.stateSizes);
  }

  /**
   * The lines of `tangolog export`, each with its line break: the objects as they are at one moment, after
   * the iteration has begun and before its first line. All threads go on meanwhile, however slowly it is
   * read. Before the first line it rejects with ERR_INVALID_ARGUMENT (there is no such object),
   * ERR_UNSUPPORTED (a class of your own keeps places in the log), ERR_CLOSED; wrong options throw at once.
   */
  export(options: ExportOptions = {}): AsyncIterable<string> {
    checkKeys('export', options, ['objects']);
    const { objects } = options;
    if (objects === undefined) return this.#export(undefined);
    if (!Array.isArray(objects)) throw invalid('objects', objects, 'an array of names');
    return this.#export(new Set(Array.from(objects, checkName)));
  }

  async *#export(names: ReadonlySet<string> | undefined): AsyncIterable<string> {
    const { runningExport } = await inTurns(apart(() => import('./export/running-export.ts')));
    this.world.gate.check();
    await this.settled();
    yield* runningExport(this.world, names);
  }

  /**
   * Figures of all threads of this process, and of the objects that are open in this one, as text for
   * Prometheus: docs/metrics.md. Reads these objects. Throws ERR_INVALID_ARGUMENT, ERR_CLOSED.
   */
  metrics(options: MetricsOptions = {}): string {
    return metricsText(this.world, this.stats(), options);
  }

  /** @internal */
  protected override async objectPages(): Promise<ObjectPages> {
    const { SurveyedPages } = await import('./watching/object-pages.ts');
    return new SurveyedPages(this.world, this.stateSizes);
  }

  /** `O`: the operations of the objects that the feed is about, such as `MapChange<string, User>`. */
  override changes<O = unknown>(options?: ChangesOptions): FeedIterable<Change<O>> {
    return super.changes(options) as FeedIterable<Change<O>>;
  }

  override async at(position: number): Promise<TangoSnapshot> {
    return new TangoSnapshot(await super.at(position));
  }
}

/**
 * The objects as they were at one position; see Tango.at. The calls that open them are those of Tango. For
 * their errors see object().
 */
export class TangoSnapshot {
  static {
    const { register, counter, map, ledgers, lock } = Tango.prototype;
    const { set, sortedMap, list, queue, jobs, namespace } = Tango.prototype;
    const calls = { register, counter, map, ledgers, lock, set, sortedMap, list, queue };
    for (const [name, value] of Object.entries({ ...calls, jobs, namespace })) {
      const how = { value, writable: true, configurable: true };
      Object.defineProperty(TangoSnapshot.prototype, name, how);
    }
    keepName(TangoSnapshot, 'TangoSnapshot');
  }

  declare readonly register: Tango['register'];
  declare readonly counter: Tango['counter'];
  declare readonly map: Tango['map'];
  declare readonly ledgers: Tango['ledgers'];
  /** It has the holder at that position. */
  declare readonly lock: Tango['lock'];
  declare readonly set: Tango['set'];
  declare readonly sortedMap: Tango['sortedMap'];
  declare readonly list: Tango['list'];
  declare readonly queue: Tango['queue'];
  declare readonly jobs: Tango['jobs'];
  /** It has no sessions and watches. */
  declare readonly namespace: Tango['namespace'];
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

/**
 * Opens a log in the memory of this process. The calling thread owns the log and is attached to it. Starts
 * the actor threads; over the mailbox link, resolves once they serve. Rejects with ERR_INVALID_ARGUMENT
 * (naming the option, its value and the valid range), ERR_OUT_OF_MEMORY (naming the option to lower),
 * ERR_UNSUPPORTED, ERR_ABORTED; nothing is left behind then. Only operations under way keep the process
 * alive; `close()` frees everything.
 */
export function open(options: OpenOptions = {}): Promise<Tango> {
  return apart(() => openAs(Tango, options));
}

/**
 * Attaches the calling thread to the log that `handle` comes from. Rejects with ERR_INVALID_ARGUMENT
 * (invalid handle or options), ERR_TOO_MANY_THREADS (attachMax), ERR_CLOSED. The owner's event loop must be
 * running meanwhile.
 */
export function attach(handle: TangoHandle, options?: AttachOptions): Promise<Tango> {
  return apart(() => attachAs(Tango, handle, options));
}

/** Opens an object that has no options of its own. */
function opened<O>(
  from: Pick<Tango, 'object'>,
  type: ObjectType<O>,
  name: string,
  options: ObjectOptions = {},
): Promise<O> {
  try {
    checkObjectOptions('this object', options);
  } catch (error) {
    return Promise.reject(error);
  }
  const { durability } = options;
  return from.object(type, name, durability && { durability });
}
