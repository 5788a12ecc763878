/** Tango, with calls for the built-in objects. */

import { checkKeys, invalid } from '../common/arguments.ts';
import { refuseDeno } from '../common/other-runtimes.ts';
import { keepName, TangoError } from '../common/tango-error.ts';
import type { ObjectPages } from '../runtime/dashboard/dashboard.ts';
import type { ObjectOptions } from '../runtime/log/durability.ts';
import type { FeedIterable } from '../runtime/log/feed.ts';
import { inTurns, runInTurns } from '../runtime/log/turns.ts';
import { checkName } from '../runtime/objects/base/object-type.ts';
import type { Change, ChangesOptions } from '../runtime/objects/history/change-feed.ts';
import { type AttachOptions, attachAs, openAs } from '../runtime/open.ts';
import type { MigrateOptions } from '../runtime/options/call-options.ts';
import type { OpenOptions } from '../runtime/options/open-options.ts';
import { Tango as TangoOfLog } from '../runtime/tango.ts';
import type { TangoHandle, TangoParts } from '../runtime/tango-handle.ts';
import { createMembers, type PoolMembers, stopMembers } from '../shared-memory/pool-members.ts';
import { apart } from '../shared-memory/real-time.ts';
import { BUILT_IN_CLASSES } from './built-in-types.ts';
import { TangoCounter } from './counter/tango-counter.ts';
import {
  prepareMigration,
  stopAtClose,
  stopBeforePools,
  stopPool,
  stopThreads,
} from './jobs/job-shutdown.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import { TangoLedgers } from './ledgers/tango-ledgers.ts';
import { TangoList } from './list/tango-list.ts';
import type { LockOptions, TangoLock } from './lock/tango-lock.ts';
import type { LogMapOptions, MapOptions } from './map/map-options.ts';
import type { TangoLogMap } from './map/tango-log-map.ts';
import type { TangoMap } from './map/tango-map.ts';
import { TangoSortedMap } from './map/tango-sorted-map.ts';
import { type MetricsOptions, metricsText } from './monitoring/metrics.ts';
import { type ObjectInfo, objectInfos } from './monitoring/object-info.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import { openLock, openMap, openObject } from './open-object.ts';
import type { PoolOptions } from './pool/pool-options.ts';
import { checkPoolOptions } from './pool/pool-options.ts';
import { TangoPool } from './pool/tango-pool.ts';
import type { TaskModule } from './pool/task-types.ts';
import { TangoQueue } from './queue/tango-queue.ts';
import { TangoRegister } from './register/tango-register.ts';
import { TangoSet } from './set/tango-set.ts';
import { TangoSnapshot } from './tango-snapshot.ts';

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
  }

  readonly #pools = new Set<Pick<TangoPool, 'maxThreads' | 'stats' | 'close' | 'stopJobs'>>();
  #closing: Promise<void> | undefined;
  /** The threads that were attached when this thread closed the log as its owner. */
  #endedThreads: readonly number[] = [];

  /** @internal Use `open` or `attach`. */
  constructor(parts: TangoParts) {
    super(parts, BUILT_IN_CLASSES);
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
    return openObject<TangoRegister<T>>(this, TangoRegister, name, options);
  }

  /** A number that threads add to. */
  counter(name: string, options?: ObjectOptions): Promise<TangoCounter> {
    return openObject(this, TangoCounter, name, options);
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
    return openMap(this, name, options);
  }

  /** Ledgers with one writer each, like those of BookKeeper. */
  ledgers(name: string, options?: ObjectOptions): Promise<TangoLedgers> {
    return openObject(this, TangoLedgers, name, options);
  }

  /** Values, like a Set. */
  set<T>(name: string, options?: ObjectOptions): Promise<TangoSet<T>> {
    return openObject<TangoSet<T>>(this, TangoSet, name, options);
  }

  /** A lock for threads, freed when the holding thread dies; `permits`: for how many at once. */
  lock(name: string, options?: LockOptions): Promise<TangoLock> {
    return openLock(this, name, options);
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
    return openObject<TangoList<T>>(this, TangoList, name, options);
  }

  /** First in, first out; each element goes to one thread. */
  queue<T>(name: string, options?: ObjectOptions): Promise<TangoQueue<T>> {
    return openObject<TangoQueue<T>>(this, TangoQueue, name, options);
  }

  /** Work that threads do later, and again if it fails. */
  jobs<T>(name: string, options?: ObjectOptions): Promise<TangoJobs<T>> {
    return openObject<TangoJobs<T>>(this, TangoJobs, name, options);
  }

  /** A tree of nodes with ZooKeeper's interface. */
  namespace<T = unknown>(name: string, options?: ObjectOptions): Promise<TangoNamespace<T>> {
    return openObject<TangoNamespace<T>>(this, TangoNamespace, name, options);
  }

  /** All objects but locks, in the order of their creation. Opens none. Rejects with ERR_CLOSED. */
  objects(): Promise<ObjectInfo[]> {
    return runInTurns(async () => {
      this.world.gate.check();
      await this.settled();
      return objectInfos(this.world, this.stateSizes);
    });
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
   * Prometheus: docs/operations/metrics.md. Reads these objects. Throws ERR_INVALID_ARGUMENT, ERR_CLOSED.
   */
  metrics(options: MetricsOptions = {}): string {
    return metricsText(this.world, this.stats(), options);
  }

  /** @internal */
  protected override async objectPages(): Promise<ObjectPages> {
    const { SurveyedPages } = await import('./monitoring/object-pages.ts');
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
