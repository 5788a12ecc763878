/** One thread's access to a log. */

import type { ActorThreadStats } from '../actors/actor-thread.ts';
import type { ThreadCounter } from '../actors/thread-counters.ts';
import { asSignal, checkFunction, checkInteger, checkKeys } from '../common/arguments.ts';
import { TangoError } from '../common/tango-error.ts';
import { apart } from '../shared-memory/real-time.ts';
import type { EtcdOptions } from './cluster/etcd/etcd-options.ts';
import type { Dashboard, DashboardOptions, ObjectPages } from './dashboard/dashboard.ts';
import { addClient, removeClient, type WaitingClient } from './log/endless-waits.ts';
import type { FeedIterable } from './log/feed.ts';
import { OpenGate } from './log/open-gate.ts';
import { pollOwnerWhileBlocked } from './log/owner-polling.ts';
import type { Procedure } from './log/procedure.ts';
import { inTurns, runInTurns } from './log/turns.ts';
import type { ObjectType } from './objects/base/object-type.ts';
import type {
  AsyncBody,
  AsyncBodyRefused,
  TransactOptions,
} from './objects/changes/transact-options.ts';
import { type Change, type ChangesOptions, readChanges } from './objects/history/change-feed.ts';
import { type ObjectsAt, Snapshot } from './objects/history/history.ts';
import type { CallSteps } from './objects/playback/call-steps.ts';
import { Follower } from './objects/playback/follower.ts';
import { Views } from './objects/views.ts';
import type { MigrateOptions, UntilOptions } from './options/call-options.ts';
import { checkDirectory, type OpenOptions } from './options/open-options.ts';
import { notOwner, type ServedBy, serving } from './served-by.ts';
import { SharedLog } from './shared-log.ts';
import { StateSizes } from './stats/state-sizes.ts';
import {
  attachedTo,
  difference,
  type TangoStats,
  unitStats,
  withMemory,
} from './stats/tango-stats.ts';
import type { TangoHandle, TangoParts } from './tango-handle.ts';

/** close() waits this long for operations under way. */
const DRAIN_MS_MAX = 5000;

export class Tango implements AsyncDisposable {
  /** Structured-cloneable: `new Worker(file, { workerData: { tango: tango.handle } })`. */
  declare readonly handle: TangoHandle;
  readonly log: SharedLog;
  readonly #parts: TangoParts;
  readonly #gate: OpenGate;
  readonly #views: Views;
  readonly #follower: Follower;
  /** @internal */
  protected readonly stateSizes: StateSizes;
  readonly #waiting: WaitingClient;
  /** What earlier tenants of this thread's index have counted. */
  readonly #countedBefore: Readonly<Record<ThreadCounter, number>>;
  #closed: Promise<void> | undefined;
  /** Closed by its owner, or moved: what is under way does not get into it any more. */
  #hasEnded = false;
  /** Calls of several steps, between which the log does not know that they are under way. */
  #stepping = 0;
  readonly #left = new AbortController();

  /** @internal Use `open` or `attach`. */
  constructor(parts: TangoParts, types: readonly ObjectType<unknown>[] = []) {
    const { link, memory, handle } = parts;
    this.#parts = parts;
    // Threads that attach need the monitor. An own property, since programs copy and spread it.
    const get = (): TangoHandle => {
      parts.system?.begin();
      return handle;
    };
    Object.defineProperty(this, 'handle', { get, enumerable: true, configurable: true });
    this.#countedBefore = memory.counters.read(link.thread);
    this.#gate = new OpenGate(memory.threads);
    this.log = new SharedLog(link, this.#gate);
    this.#views = new Views({ link, gate: this.#gate, compactAt: handle.compactAt, types });
    this.#follower = new Follower(link.client, this.#views);
    this.stateSizes = new StateSizes(this.#views);
    this.#waiting = {
      log: handle.registrar.path,
      attached: () => attachedTo(memory),
      held: () => attachedTo(memory, (thread) => memory.threads.isHeld(thread)),
      setHeld: (isHeld) => memory.threads.setHeld(link.thread, isHeld),
    };
    addClient(this.#waiting);
    const { isOwnerGone } = parts;
    if (isOwnerGone) pollOwnerWhileBlocked(link, this.#gate, isOwnerGone, () => this.ownerClosed());
  }

  /** @internal Does nothing. Released type declarations include it. */
  async settleIn(): Promise<void> {}

  /**
   * The object of that name: its view in this thread, the same one each time. Creates it where there is
   * none; a name has one type until it is dropped. Plays the object's history first. Rejects with
   * ERR_TYPE_MISMATCH (the name, or the open object, is of another type), ERR_INVALID_ARGUMENT,
   * ERR_TRIMMED (the log does not reach back to the beginning), ERR_LOG_FULL, ERR_CLOSED. `options` are
   * passed to the class as `binding.options`; for an object that is already open they must be the same
   * (ERR_INVALID_ARGUMENT). Throws ERR_UNSUPPORTED in the body of a transaction. Does not block.
   */
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O> {
    this.#follower.begin();
    return inTurns(this.#views.object(type, name, options));
  }

  /**
   * Ends the object of that name, of any type, in every thread; resolves to whether there was one. From then
   * on its state and its history cost nothing, and the name may be given again, also to another type. Further
   * calls of the object get ERR_DROPPED, and so do those that wait in it; a change that was under way may be
   * told as made. `at(position)` has it as it was, as far as the log reaches, and feeds tell its changes.
   * What threads held in it, as ephemeral nodes, is gone. Of locks there is nothing to drop: see TangoLock.
   * Rejects with ERR_INVALID_ARGUMENT, ERR_CLOSED, ERR_TIMEOUT, and with ERR_UNSUPPORTED in the body of a
   * transaction.
   */
  drop(name: string): Promise<boolean> {
    return this.#views.drop(name);
  }

  /**
   * Runs `body` as a transaction and resolves to what it returns: all of its changes, in any number of
   * objects, take effect at one place in the log, and only if nothing that it read has changed up to there:
   * strict serializability. The body sees one snapshot, with everything that this thread has changed before
   * the call, and its own changes; it runs at once or after the calls before it, and again after a conflict;
   * if it throws, nothing is changed. It must not await: an async function is refused (ERR_ASYNC_TRANSACTION)
   * and not run. A body that changes nothing appends nothing. Within another body it becomes part of that
   * transaction. Rejects with ERR_CONFLICT after `retries` (100), ERR_ENTRY_TOO_LARGE, ERR_TOO_MANY_STREAMS
   * (more than 32 objects changed), ERR_LOG_FULL, ERR_ABORTED, ERR_CLOSED, ERR_TIMEOUT.
   */
  transact<T>(body: AsyncBody<T>, options?: TransactOptions): AsyncBodyRefused;
  transact<T>(body: () => T, options?: TransactOptions): Promise<T>;
  transact<T>(body: () => T, options?: TransactOptions): Promise<T> | AsyncBodyRefused {
    return this.#views.transactions.transact(body, options);
  }

  /** Like transact; blocks. */
  transactSync<T>(body: () => T, options?: TransactOptions): T {
    return this.#views.transactions.transactSync(body, options);
  }

  /**
   * Brings every view of this thread up to date with everything that had returned before the call, in
   * any thread; resolves to the position up to which the views are current, exclusive. Does not block.
   */
  sync(): Promise<number> {
    return this.#views.sync();
  }

  /**
   * Waits until `read`, which looks at objects of this thread, returns something other than undefined,
   * and resolves to that. It is called immediately, and again whenever any object may have changed; it
   * may run a transaction, and must not await. Rejects with what it throws, ERR_ABORTED, ERR_CLOSED;
   * throws ERR_INVALID_ARGUMENT, and ERR_UNSUPPORTED in the body of a transaction. Keeps the thread
   * alive while it waits, and does not block.
   */
  until<T>(read: () => T | undefined, options: UntilOptions = {}): Promise<T> {
    checkFunction('read', read);
    checkKeys('until', options, ['signal']);
    return inTurns(this.#views.until(read, asSignal(options.signal)));
  }

  /**
   * The objects as they were at `position`, exclusive, at most the tail: read-only, consistent with each
   * other. Rejects with ERR_TRIMMED (neither the log nor a checkpoint reaches back that
   * far), ERR_UNWRITTEN, ERR_INVALID_ARGUMENT, ERR_CLOSED. Does not block.
   */
  at(position: number): Promise<ObjectsAt> {
    return inTurns(Snapshot.at(this.#views, position));
  }

  /**
   * Committed changes in log order, each once, those of a transaction together; from the tail on, or from
   * `from` (inclusive). To resume after a change, pass its `{ position, index: index + 1 }`. Without `to` it
   * ends only with return() and close(); with a `from` beyond the tail it waits until the log gets there. An
   * iteration that waits keeps the thread alive. Rejects with ERR_TRIMMED once a trim has passed changes of
   * its objects that were not delivered, or may have: never a gap, and what becomes of other objects does no
   * harm; ERR_ABORTED, ERR_TIMEOUT, and ERR_CLOSED before it has reached `to`; wrong options throw at once.
   */
  changes(options: ChangesOptions = {}): FeedIterable<Change> {
    return readChanges(this.#views, options);
  }

  /**
   * Writes a checkpoint of every object into the log and resolves to the position that it covers, exclusive:
   * everything below may be forgotten, views that are opened later start from it. This happens automatically
   * unless the log was opened with `compaction: false`. Afterwards it trims the history beyond
   * `historyBytes`. The event loop keeps turning meanwhile, but the result of checkpoint() of an
   * object of your own is encoded in one go. Rejects with ERR_LOG_FULL, ERR_TIMEOUT, ERR_CLOSED.
   */
  checkpoint(): Promise<number> {
    return inTurns(this.#views.checkpoint());
  }

  /**
   * Trims the log below `position`, exclusive, as far as no object needs it: at most up to what the
   * last checkpoint covers, and not beyond the snapshot of a transaction that runs in any thread.
   * Entries of `log.append` in that prefix go as well. Rejects with ERR_INVALID_ARGUMENT, ERR_UNWRITTEN
   * (beyond the tail), ERR_TIMEOUT, ERR_CLOSED.
   */
  forget(position: number): Promise<void> {
    return inTurns(this.#views.forget(position));
  }

  /** @internal Settles once all that was called before has taken effect or failed, awaited or not. */
  async settled(): Promise<void> {
    const { line } = this.#views;
    if (line.isPending) {
      await new Promise((done, failed) => line.call(nothing(), { done, failed }));
    }
    await this.log.settled();
  }

  /**
   * Resolves once all that has happened in the log so far, in any thread, is on the disk; at once for a log
   * in memory alone. Rejects with ERR_DISK_FAILED, ERR_CLOSED. Does not block.
   */
  flush(): Promise<void> {
    const { client } = this.#parts.link;
    const flushed = this.#inSteps(async () => {
      await this.settled();
      await this.#step(this.#parts.backendClient.flush(client));
    });
    return inTurns(flushed);
  }

  /**
   * Writes a copy of the log, as it is now, into another directory, which opens as a store; resolves to the
   * position that it reaches, exclusive. A log in memory alone can be copied as well. Until the copy is
   * complete there is no store. All threads go on meanwhile. Rejects with ERR_INVALID_ARGUMENT (the directory
   * cannot be used, or has a store), ERR_TRIMMED (`log.trim` or `log.trimPrefix` kept removing entries before
   * they were copied), ERR_LOCKED, ERR_DISK_FULL, ERR_DISK_FAILED, ERR_CLOSED.
   */
  backup(directory: string): Promise<number> {
    return inTurns(this.#backup(directory));
  }

  async #backup(directory: string): Promise<number> {
    const to = checkDirectory(directory);
    return this.#inSteps(async () => {
      await this.settled();
      const { backUp } = await apart(() => import('./journal/backup.ts'));
      return backUp({ ...this.#copied(), backend: this.#parts.backendClient }, to);
    });
  }

  /**
   * Moves the log, with everything in it, to an etcd cluster, and resolves to the log there. All threads go
   * on meanwhile; at the end this log is closed for each of them. If it fails, they go on here, unless the
   * code is ERR_CLOSED: then this log is closed, and `open` with `etcd` (and `directory`) has it.
   * Whenever the process dies, one of the two is in charge: docs/operations/etcd.md. Rejects with
   * ERR_INVALID_ARGUMENT (also for a prefix that is used), ERR_UNSUPPORTED (in threads other than the owner,
   * without a sequencer), ERR_TRIMMED (`log.trim` or `log.trimPrefix` ran meanwhile), ERR_CLUSTER,
   * ERR_TIMEOUT, ERR_DISK_FULL, ERR_CLOSED.
   */
  migrate(to: MigrateOptions): Promise<this> {
    return inTurns(this.#migrate(to));
  }

  async #migrate(to: MigrateOptions): Promise<this> {
    checkKeys('migrate', to, ['etcd']);
    const next = await this.moveTo(to.etcd);
    try {
      return (await this.#parts.owner!.reopen(next)) as this;
    } catch (cause) {
      const text = 'the log has moved, and could not be opened there: open it with `etcd`';
      throw new TangoError('ERR_CLOSED', `${text}: ${(cause as Error).message}`, { cause });
    }
  }

  /** @internal As migrate, but resolves to the options with which the log is opened there. */
  async moveTo(etcd: EtcdOptions): Promise<OpenOptions> {
    const { owner } = this.#parts;
    this.#gate.check();
    if (owner === undefined) throw notOwner();
    const { migrate } = await apart(() => import('./cluster/migrate.ts'));
    const { backend } = owner;
    const next = await this.#inSteps(() =>
      migrate(this.#copied(), backend.migrationOptions(), etcd),
    );
    this.#hasEnded = true;
    // BEFORE this thread leaves, and its lock could be broken.
    this.#parts.memory.sequencer.lockForEver();
    // The cluster has what the disk may lack.
    await this.close().catch(() => {});
    return next;
  }

  /** @internal For what looks at objects without opening them. */
  protected get world(): Views {
    return this.#views;
  }

  /** What a copy of the log needs of this thread. */
  #copied() {
    const { client } = this.#parts.link;
    return { client, run: <T>(one: Procedure<T>) => this.#step(one), holds: this.#views.holds };
  }

  /** close() waits for it. */
  async #inSteps<T>(call: () => Promise<T>): Promise<T> {
    this.#gate.check();
    this.#stepping++;
    try {
      return await call();
    } finally {
      this.#stepping--;
    }
  }

  async #step<T>(procedure: Procedure<T>): Promise<T> {
    // Nothing would end it.
    if (this.#left.signal.aborted) throw this.#gate.closed();
    return this.#gate.run(this.#parts.link.run(procedure));
  }

  /**
   * Counters, read from shared memory. Reading `memory` or `states` of the result starts measuring the
   * objects in the background, and the first read blocks for up to 100 ms: docs/operations/metrics.md.
   */
  stats(): TangoStats {
    const { memory, link } = this.#parts;
    const { client } = link;
    const { sequencer } = memory;
    const others = {
      log: {
        tail: client.tail(),
        decidedMark: sequencer.decidedMark(),
        epoch: client.map.epoch,
        streams: sequencer.streamsKnown,
        units: client.map.units().map((unit) => unitStats(memory, unit)),
      },
      thread: difference(memory.counters.read(link.thread), this.#countedBefore),
      all: memory.counters.sum(),
      views: { position: this.#views.position, objects: this.#views.hosted.byId.size },
      busy: client.busy,
      attached: attachedTo(memory),
      ...this.#parts.backendClient.stats(),
    };
    return withMemory(others, client, this.stateSizes);
  }

  /**
   * Shows the log while it runs, to browsers on this machine: docs/operations/dashboard.md. Keeps no process
   * alive, and ends with close(). Rejects with ERR_INVALID_ARGUMENT (also for a port that is not free),
   * ERR_CLOSED.
   */
  dashboard(options: DashboardOptions = {}): Promise<Dashboard> {
    return runInTurns(async () => {
      this.#gate.check();
      const { openDashboard } = await apart(() => import('./dashboard/dashboard.ts'));
      const closed = (): TangoError => this.#gate.closed();
      const objects = await apart(() => this.objectPages?.());
      return apart(() => openDashboard(this.#parts, options, this.#left.signal, closed, objects));
    });
  }

  /** @internal */
  protected objectPages?(): Promise<ObjectPages>;

  /** Figures of the actor threads; empty in every thread but the owner. */
  actorStats(): Promise<readonly ActorThreadStats[]> {
    return runInTurns(async () => (await this.#parts.system?.stats()) ?? []);
  }

  /**
   * For experiments: ends the thread that serves the sequencer, the housekeeping, or a storage unit (its id),
   * wherever it stands; only the owner can. Settles after its last instruction. The log repairs itself.
   * ERR_INVALID_ARGUMENT if no thread serves it, ERR_UNSUPPORTED in threads other than the owner.
   */
  kill(what: ServedBy): Promise<void> {
    return runInTurns(async () => {
      this.#gate.check();
      const { system, thread } = serving(this.#parts, what);
      await system.kill(thread);
    });
  }

  /**
   * For experiments: the thread that serves it does nothing else for `ms` milliseconds, or until the
   * monitor has it ended. Settles then. Errors as kill.
   */
  stall(what: ServedBy, ms: number): Promise<void> {
    return runInTurns(async () => {
      checkInteger('ms', ms, 1, 60_000);
      this.#gate.check();
      const { system, thread } = serving(this.#parts, what);
      await system.stall(thread, ms);
    });
  }

  /**
   * Refuses new operations (ERR_CLOSED), waits for those under way, and releases everything. When the owner
   * closes, the log ends for every thread. Waits until changes made with `durability: 'later'` are on disk,
   * however slow the disk is, and rejects with ERR_DISK_FULL or ERR_DISK_FAILED if they cannot be written.
   * May be called twice. Does not block.
   */
  close(): Promise<void> {
    if (this.#closed === undefined) {
      this.#closed = apart(() => this.#close());
      // AFTER the changes of this turn are on their way.
      this.#gate.close();
    }
    return this.#left.signal.aborted ? inTurns(this.#closed) : this.#closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal The owner has gone: what is under way ends with ERR_CLOSED. */
  ownerClosed(): void {
    this.#hasEnded = true;
    removeClient(this.#waiting);
    this.#gate.ownerEnded();
    this.#leave();
    this.#views.sessions.logEnded();
  }

  async #close(): Promise<void> {
    const { memory, link, owner, backendClient, closeShared } = this.#parts;
    removeClient(this.#waiting);
    // Changes made in this turn count as under way.
    this.#follower.end();
    this.stateSizes.end();
    this.#views.close();
    if (owner !== undefined) memory.threads.markClosed();
    if (!this.#hasEnded) owner?.backend.beginClose(this.#views);
    const isBackendReady = () => owner?.backend.isReadyToClose() ?? true;
    const isDone = () => !this.#views.line.isPending && this.#stepping === 0 && isBackendReady();
    if (!this.#hasEnded) await link.drained(DRAIN_MS_MAX, isDone);
    if (!this.#hasEnded) await owner?.backend.afterDrain(link);
    const lost = owner === undefined ? await backendClient.beforeDetach(link) : undefined;
    this.#leave();
    await closeShared();
    if (lost !== undefined) throw lost;
  }

  #leave(): void {
    this.#left.abort();
    this.#follower.end();
    this.#views.line.leave(this.#gate.closed());
    this.#parts.link.leave();
    this.#parts.watched.leave();
  }
}

function* nothing(): CallSteps<void> {}
