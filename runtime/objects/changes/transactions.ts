/**
 * Runs the transactions of one thread, one at a time and in order with the thread's other calls.
 *
 *   fast path   starts the first attempt within the call, if no earlier call is pending
 *   slow path   a retry loop in the call queue, for every transaction that has not succeeded on the fast path
 *
 * These two paths decide when the transaction function runs. The two paths of the outbox (outbox.ts) decide
 * how the commit record is appended: through the lane (shared-memory/lane.ts) on its fast path, and through
 * the log client, which may wait, on its slow path. A transaction's fast path is tried only while the
 * outbox's fast path is open, and first tries the lane at the position of the snapshot. Every other commit is
 * submitted to the outbox like a plain change, and may be appended on either of its paths.
 *
 * Each attempt (attempt.ts) runs the transaction function, called `body` here, against one snapshot. After
 * repeated conflicts, the thread gets priority over other threads (priority.ts). In a shared store, async
 * transactions may instead be committed in groups (transaction-groups.ts).
 */

import { AsyncResource } from 'node:async_hooks';
import { TangoError } from '../../../common/tango-error.ts';
import { running } from '../base/running.ts';
import { type CallSteps, caughtUp, runProcedure } from '../playback/call-steps.ts';
import { ANY_STREAM } from '../playback/priority.ts';
import { type Completion, Deferred, type Durability, type DurableResults } from '../records/log.ts';
import { ANY_GENERATION } from '../sessions/own-session.ts';
import { Attempt } from './attempt.ts';
import { contestedStream, publishConflict } from './conflicts.ts';
import { beginWaitingRead, nextReserveMs } from './other-processes.ts';
import type { ChangeContext, PlainChange } from './plain-changes.ts';
import {
  type CheckedTransact,
  checkMayAttempt,
  checkResult,
  checkTransact,
  type TransactOptions,
} from './transact-options.ts';
import { Transaction } from './transaction.ts';
import { type GroupedCall, TransactionGroups } from './transaction-groups.ts';
import { TurnTaking } from './turn-taking.ts';

export class Transactions {
  readonly #context: ChangeContext;
  readonly #turns: TurnTaking | undefined;
  readonly #groups: TransactionGroups | undefined;
  /** The transaction whose function is running. */
  current: Transaction | undefined;
  isReadOnly = false;
  /** Provides the start time of each attempt. Undefined as long as no object has deadlines. */
  clock: (() => number) | undefined;
  /** The `durability` option of the outermost running transaction that specifies one. */
  #durability: Durability | undefined;
  /**
   * Delays the result of the last attempt until it is durable; undefined if that result does not wait for the
   * disk. It is read before the next transaction starts.
   */
  durableResults: DurableResults | undefined;

  constructor(context: ChangeContext) {
    const { sharedStore } = context.client;
    this.#context = context;
    const waitsForDisk = (): boolean => this.durableResults !== undefined;
    this.#turns = sharedStore && new TurnTaking(context, sharedStore, waitsForDisk);
    this.#groups = this.#turns && new TransactionGroups(context, this, this.#turns);
  }

  /** Whether a transaction function of this client, or of another log, is running. */
  get isInBody(): boolean {
    return this.current !== undefined || (running.length > 0 && this.#isInForeignBody);
  }

  /** Whether a transaction function of another log is running. Other clients of this log do not count. */
  get #isInForeignBody(): boolean {
    const { memory } = this.#context.client;
    return running.some((client) => !client.memory.isSameAs(memory));
  }

  /** See Tango.transact. A nested call runs synchronously, and throws into the enclosing function. */
  transact<T>(body: () => T, options?: TransactOptions): Promise<T> {
    if (this.isInBody) return Promise.resolve(this.transactSync(body, options));
    const { openState, calls, link, session, afterChange } = this.#context;
    const generation = session.term;
    const result = new Promise<T>((done) => {
      openState.check();
      const checked = checkTransact(body, options);
      if (this.#groups?.accepts(checked)) {
        this.#checkCall();
        this.#groups.add({
          body,
          checked,
          generation,
          caller: { done, failed: (error) => done(openState.failed(error)) },
        });
        return afterChange(false);
      }
      const first = this.#tryFastPath(body, checked, generation);
      if (first?.status === 'succeeded' && this.durableResults === undefined)
        return done(first.result);
      const caller = this.#whenDurable<T>({
        done,
        failed: (error) => done(openState.failed(error)),
      });
      if (first?.status === 'succeeded') return caller.done(first.result);
      if (first === undefined) this.#checkCall();
      let scope: AsyncResource | undefined;
      const inScope = (): T => (scope ? scope.runInAsyncScope<undefined, T>(body) : body());
      calls.call(this.#slowPath(inScope, checked, first, generation), caller);
      // If the call is still queued, its function runs later from some other call. Save the async context.
      if (calls.first !== undefined) scope = new AsyncResource('TangoTransaction');
      afterChange(false);
    });
    const endRead = options && calls.isPending && beginWaitingRead(link.client, options.readOnly);
    return link.timeSliced(endRead ? result.finally(endRead) : result);
  }

  /** See Tango.transactSync. */
  transactSync<T>(body: () => T, options?: TransactOptions): T {
    const checked = checkTransact(body, options);
    if (this.current !== undefined) return this.#runNested(body, checked);
    // Read BEFORE earlier calls are drained: the rejection of one of them advances the session generation.
    const generation = this.#context.session.term;
    if (this.#turns === undefined || checked.readOnly || checked.signal?.aborted)
      return this.#runBlocking(body, checked, generation);
    return this.#turns.runBlocking(() => this.#runBlocking(body, checked, generation));
  }

  #runBlocking<T>(body: () => T, checked: CheckedTransact, generation: number): T {
    const first = this.#tryFastPath(body, checked, generation);
    if (first?.status !== 'succeeded') return this.#slowPathSync(body, checked, first, generation);
    if (this.durableResults !== undefined)
      this.#context.openState.runSync(this.#context.link.blockUntilDurable);
    return first.result;
  }

  /**
   * Runs a transaction that an object makes on behalf of all threads, for example to delete expired entries.
   * It must not be called from a transaction function. It does not wait for the disk, and it ignores a lost
   * session, so that the application's own calls report the loss. Never throws: errors are passed to `ended`.
   */
  inBackground(body: () => void, ended: (error?: unknown) => void): void {
    try {
      this.#checkCall();
    } catch (error) {
      return ended(error);
    }
    const steps = this.#slowPath(body, checkTransact(body), undefined, ANY_GENERATION);
    this.#context.calls.call(steps, { done: () => ended(), failed: ended });
    this.#context.afterChange(false);
  }

  /**
   * Buffers a change that the running transaction function makes, and returns its result if that is asked
   * for. Throws ERR_UNSUPPORTED inside a transaction of another log, which could not roll the change back.
   */
  buffer({ player, update, asksResult, operation, durableResults }: PlainChange): unknown {
    const isOnlyTransaction = this.current !== undefined && running.length === 1;
    if (!isOnlyTransaction && this.#isInForeignBody) {
      const text =
        'a transaction cannot change objects of two logs: change this object before or after the transaction';
      throw new TangoError('ERR_UNSUPPORTED', text);
    }
    if (this.isReadOnly) {
      throw new TangoError('ERR_INVALID_ARGUMENT', 'cannot write in a read-only transaction');
    }
    if (this.current !== undefined) {
      this.current.changesNeedDurability ||= this.#durability
        ? this.#durability === 'commit'
        : durableResults !== undefined;
    }
    if (asksResult) return this.current?.changeAndRead(player, update, operation);
    this.current?.change(player, update, operation);
    return undefined;
  }

  /**
   * Runs the first attempt and submits its commit. Never waits: if the outcome of the commit is not known at
   * once, the returned attempt is still pending and the slow path waits for it. Returns undefined, without
   * running `body`, if the attempt cannot start now.
   */
  #tryFastPath<T>(
    body: () => T,
    checked: CheckedTransact,
    generation: number,
  ): Attempt<T> | undefined {
    const { client, fastPath, openState, calls, link, outbox, playback } = this.#context;
    if (checked.stale || checked.signal?.aborted) return undefined;
    if (client.sharedStore?.trySync() === false) return undefined;
    // Catch up FIRST: an entry that is played here may close the fast path.
    if (!client.isTail(playback.position)) {
      this.#checkCall();
      if (!playback.tryPlayTo(client.tail())) return undefined;
    }
    if (calls.isPending || client.flight.isOnStack || !fastPath.tryOpen()) return undefined;
    const attempt = this.runBody(body, checked, false);
    if (attempt.record === undefined) return attempt;
    const isAtTail = client.memory.sequencer.isTail(attempt.record.snapshot);
    if (isAtTail && attempt.tryCommitAtSnapshot(outbox, generation)) return attempt;
    if (!openState.isOpen) {
      // The log was closed while the function ran.
      attempt.failed(openState.closedError());
      throw attempt.error;
    }
    attempt.commit(outbox, generation);
    link.kick();
    return attempt;
  }

  /**
   * Makes attempts until one succeeds or fails. Runs in the call queue, so later calls in that queue wait
   * until it has ended.
   * @param first The attempt that the fast path has made, if any.
   * @param generation The session generation when the transaction was called, however much later it runs.
   */
  *#slowPath<T>(
    body: () => T,
    checked: CheckedTransact,
    first: Attempt<T> | undefined,
    generation: number,
  ): CallSteps<T> {
    const { client, outbox, priority } = this.#context;
    // In a shared store, how long other writers are asked to wait for the next attempt. 0 until a conflict.
    let reserveMs = 0;
    try {
      priority.onPlayed();
      let wasTrimmed = false;
      let trimmed = 0;
      for (let count = 1; ; count++) {
        const startedMs = client.sharedStore && client.context.now();
        let attempt: Attempt<T> | undefined = count === 1 ? first : undefined;
        if (attempt === undefined) {
          checkMayAttempt(checked, count - 1, trimmed);
          attempt = yield* this.#runBodyWhenReady(body, checked, { wasTrimmed, reserveMs });
          attempt.commit(outbox, generation);
        }
        if (attempt.status === 'pending') yield attempt.whenEnded();
        const { status, record }: Attempt<T> = attempt;
        if (status === 'failed') throw attempt.error;
        if (status === 'succeeded') {
          if (record !== undefined) priority.onCommit();
          return attempt.result;
        }
        wasTrimmed = status === 'trimmed';
        if (wasTrimmed) trimmed++;
        if (startedMs !== undefined)
          reserveMs = nextReserveMs(reserveMs, client.context.now() - startedMs);
        priority.onConflict(count, record === undefined ? ANY_STREAM : contestedStream(record));
        if (record !== undefined) publishConflict(this.#context, record, count);
      }
    } finally {
      client.sharedStore?.cancelReservation();
      priority.end();
    }
  }

  /** Runs a transaction of a group on the slow path. */
  runAlone({ body, checked, generation }: GroupedCall): CallSteps<unknown> {
    return this.#slowPath(body, checked, undefined, generation);
  }

  /** Blocks until the slow path has ended. Returns the transaction's result or throws its error. */
  #slowPathSync<T>(
    body: () => T,
    checked: CheckedTransact,
    first: Attempt<T> | undefined,
    generation: number,
  ): T {
    const { openState, calls, link, afterChange } = this.#context;
    const deferred = new Deferred<T>();
    if (first === undefined) this.#checkCall();
    const endRead = beginWaitingRead(this.#context.client, checked.readOnly);
    try {
      calls.drain();
    } finally {
      endRead?.();
    }
    calls.call(this.#slowPath(body, checked, first, generation), deferred);
    if (!deferred.isSettled()) calls.drain();
    const durableResults = this.durableResults;
    afterChange(true);
    return openState.runSync(() => link.takeWhenDurable(deferred, durableResults));
  }

  /** Waits while another thread has priority, catches up (`stale` may skip that), and runs `body`. */
  *#runBodyWhenReady<T>(
    body: () => T,
    checked: CheckedTransact,
    { wasTrimmed, reserveMs }: { readonly wasTrimmed: boolean; readonly reserveMs: number },
  ): CallSteps<Attempt<T>> {
    const { client, playback, priority } = this.#context;
    if (priority.mustYield) yield* runProcedure(client, priority.waitForPriority());
    const { gateway, sharedStore } = client;
    if (sharedStore && reserveMs > 0) yield* runProcedure(client, sharedStore.reserve(reserveMs));
    if (gateway && !checked.stale && sharedStore?.trySync() === false)
      yield* runProcedure(client, gateway.sync());
    // caughtUp() checks this too, but even an empty generator costs as much as the rest of the call.
    const isBehind = !client.isTail(playback.position);
    if (isBehind && (!checked.stale || wasTrimmed)) {
      const { behind, hasBacklog } = priority;
      if (hasBacklog) yield* caughtUp(client, playback);
      if (hasBacklog || !playback.tryPlayTo(client.tail())) priority.onPlayed(behind);
      yield* caughtUp(client, playback);
    }
    // Even a stale transaction cannot use views that are behind the trim mark.
    while (isBehind && playback.position < client.memory.sequencer.trimMark()) {
      yield* caughtUp(client, playback);
    }
    const attempt = this.runBody(body, checked, wasTrimmed);
    if (client.memory.capabilities.isRemote && (yield* this.#isOutdated(attempt, checked))) {
      return this.runBody(body, checked, wasTrimmed);
    }
    return attempt;
  }

  /**
   * An attempt that throws or changes nothing has no commit record, so the log does not validate its reads.
   * Returns true if such an attempt may have missed a change that another process made before the call. The
   * views include that change afterwards. Only etcd needs this: a shared store is read before the attempt.
   */
  *#isOutdated<T>(attempt: Attempt<T>, { stale }: CheckedTransact): CallSteps<boolean> {
    const { client, playback } = this.#context;
    const { gateway } = client;
    if (gateway === undefined || stale) return false;
    if (attempt.status === 'trimmed' || attempt.record !== undefined) return false;
    // Read BEFORE waiting: reads in this thread may advance the views in the meantime.
    const snapshot = playback.position;
    yield* runProcedure(client, gateway.sync());
    if (client.isTail(snapshot)) return false;
    yield* caughtUp(client, playback);
    return true;
  }

  /**
   * Starts an attempt, and runs the transaction function against the views as they are. If the function
   * makes a change that has an effect, the attempt is still pending and the caller must commit it.
   * @param wasTrimmed Whether the previous attempt read a value that was trimmed.
   */
  runBody<T>(body: () => T, checked: CheckedTransact, wasTrimmed = false): Attempt<T> {
    const { readOnly, stale, durability } = checked;
    const { client, holds, outbox, playback } = this.#context;
    const snapshot = playback.position;
    const isStale =
      stale && (client.memory.capabilities.hasOtherProcesses || !client.isTail(snapshot));
    const transaction = new Transaction(snapshot, outbox.bytesMax, isStale);
    if (this.clock !== undefined) transaction.beganAt = this.clock();
    const attempt = new Attempt<T>(holds, snapshot);
    // If a trim ended the previous attempt, also hold every value that the function may read from the log.
    const lowest = wasTrimmed ? this.#lowestReference() : undefined;
    if (lowest !== undefined) holds.hold(lowest);
    // The views must stay at the snapshot, whatever the function calls.
    playback.isFrozen = true;
    this.current = transaction;
    running.push(client);
    this.isReadOnly = readOnly;
    this.#durability = durability;
    try {
      const result = checkResult(body());
      if (transaction.isSnapshotTrimmed) attempt.trimmed();
      else attempt.returned(result, transaction.toCommitRecord());
    } catch (error) {
      if (transaction.isSnapshotTrimmed) attempt.trimmed();
      else attempt.failed(error);
    } finally {
      this.current = undefined;
      running.pop();
      this.isReadOnly = false;
      transaction.undoLog?.rollBackAll();
      playback.isFrozen = false;
      if (lowest !== undefined) holds.release(lowest);
    }
    if (client.memory.capabilities.hasDurableMark) {
      this.durableResults = this.#context.link.durableResultsFor(
        transaction.durability(durability, attempt.record !== undefined),
      );
    }
    return attempt;
  }

  /** Runs a nested transaction under a savepoint. If it throws, its changes are rolled back. */
  #runNested<T>(body: () => T, { readOnly, durability }: CheckedTransact): T {
    const transaction = this.current;
    const wasReadOnly = this.isReadOnly;
    const outer = this.#durability;
    this.isReadOnly ||= readOnly;
    this.#durability ??= durability;
    if (transaction && durability === 'commit') transaction.nestedNeedsDurability = true;
    transaction?.beginSavepoint();
    let hasReturned = false;
    try {
      const value = checkResult(body());
      hasReturned = true;
      return value;
    } finally {
      transaction?.endSavepoint(hasReturned);
      this.isReadOnly = wasReadOnly;
      this.#durability = outer;
    }
  }

  /** Wraps `caller` so that it is completed only when the last attempt is as durable as it has to be. */
  #whenDurable<T>(caller: Completion<T>): Completion<T> {
    const delayed = (): Completion<T> => this.durableResults?.wrap(caller) ?? caller;
    return { done: (value) => delayed().done(value), failed: (error) => delayed().failed(error) };
  }

  /** Throws if the log is closed, or if the caller is a hook of an object, which cannot wait for calls. */
  #checkCall(): void {
    const { client, openState, playback } = this.#context;
    openState.check();
    if (!client.flight.isOnStack && !playback.isApplying) return;
    const text = 'an object must not run a transaction in apply(), checkpoint() or restore()';
    throw new TangoError('ERR_UNSUPPORTED', text);
  }

  /** Returns the lowest log reference in this thread's views, or the views' position if there is none. */
  #lowestReference(): number {
    const { players, position } = this.#context.playback;
    let lowest: number = position;
    for (const player of players.values()) {
      for (const { from } of player.references?.() ?? []) lowest = Math.min(lowest, from);
    }
    return lowest;
  }
}
