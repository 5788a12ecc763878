/**
 * Commits several async transactions of one thread in one entry, if processes share the store. Every append
 * costs several system calls there, so calls that are made in the same event-loop tick form a group.
 *
 *   round:  catch up ──▶ run the functions on one snapshot ──▶ append at that snapshot
 *
 * A round ends before the first transaction that reads or changes something that an earlier transaction of
 * the round has changed. The transactions of a round are therefore independent, and running them on one
 * snapshot equals running them in order. The entry is appended at the snapshot's position or not at all, so
 * none of them can have a conflict. If another writer takes that position, the round is repeated with a
 * reservation, which asks all other writers to wait. If the repeated round completes no transaction either,
 * the first transaction takes the slow path.
 */
import { AsyncResource } from 'node:async_hooks';
import { type CallSteps, caughtUp, runProcedure } from '../playback/call-steps.ts';
import {
  type Completion,
  type DurableResults,
  Queue,
  type SharedStoreCalls,
  TimeSlice,
} from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { ObjectKey } from '../values/object-key.ts';
import type { Attempt } from './attempt.ts';
import { type ChangeBatch, ChangeQueue } from './change-queue.ts';
import type { ChangeContext } from './plain-changes.ts';
import type { CheckedTransact } from './transact-options.ts';
import type { Transaction } from './transaction.ts';
import type { TurnTaking } from './turn-taking.ts';

/**
 * The limits for a round. A reservation makes other writers wait for up to ROUND_MS_MAX. A round starts no
 * further function after half of that time.
 */
const [ROUND_TRANSACTIONS_MAX, ROUND_BYTES_MAX, ROUND_MS_MAX] = [256, 32 * 1024, 20];
/** After a group or a round with a single transaction, this many transactions run without either. */
const SOLO_TRANSACTIONS = 16;

/** The result of a round that completed nothing, because another writer appended first. */
const LOST = -1;

/** A call of `transact`. */
export interface GroupedCall {
  readonly body: () => unknown;
  readonly checked: CheckedTransact;
  /** The session generation at the time of the call. */
  readonly generation: number;
  readonly caller: Completion<never>;
}

/** The parts of Transactions that run a single transaction. */
export interface TransactionRunner {
  /** The transaction whose function is running. */
  readonly current: Transaction | undefined;
  /** Delays the result of the last attempt until it is durable, if it has to wait for the disk. */
  readonly durableResults: DurableResults | undefined;
  runBody(body: () => unknown, checked: CheckedTransact): Attempt<unknown>;
  runAlone(call: GroupedCall): CallSteps<unknown>;
}

/** A transaction that has run in a round. */
interface Member {
  readonly attempt: Attempt<unknown>;
  readonly durableResults: DurableResults | undefined;
}

export class TransactionGroups {
  readonly #context: ChangeContext;
  readonly #runner: TransactionRunner;
  readonly #store: SharedStoreCalls;
  readonly #turns: TurnTaking;
  /** The newest group, and its steps in the call queue. */
  #open: { readonly calls: Queue<GroupedCall>; readonly steps: CallSteps<void> } | undefined;
  #soloLeft = SOLO_TRANSACTIONS;

  constructor(context: ChangeContext, runner: TransactionRunner, turns: TurnTaking) {
    this.#context = context;
    this.#runner = runner;
    this.#store = turns.store;
    this.#turns = turns;
  }

  /** Returns whether a new transaction with these options should be passed to add(). */
  accepts({ retries, stale, signal }: CheckedTransact): boolean {
    // A round may run a function and discard the attempt, which is like a retry.
    if (retries === 0 || stale || signal !== undefined) return false;
    return this.#context.calls.isPending || this.#soloLeft-- <= 0;
  }

  /** Adds a transaction to the group at the end of the call queue, or starts a group there. */
  add(call: GroupedCall): void {
    const { calls } = this.#context;
    const scope = new AsyncResource('TangoTransaction');
    if (this.#open === undefined || calls.last?.steps !== this.#open.steps) {
      const group = new Queue<GroupedCall>();
      const failed = (error: unknown): void => {
        for (const { caller } of group.takeAll()) caller.failed(error);
      };
      this.#open = { calls: group, steps: this.#run(group) };
      calls.callInNextTick(this.#open.steps, { done: () => {}, failed });
    }
    const { body, checked, generation, caller } = call;
    this.#open.calls.add({ body: () => scope.runInAsyncScope(body), checked, generation, caller });
  }

  *#run(group: Queue<GroupedCall>): CallSteps<void> {
    const { client } = this.#context;
    const slice = new TimeSlice(client.context);
    this.#soloLeft = group.length > 1 ? 0 : SOLO_TRANSACTIONS;
    for (let soloLeft = 0; group.first !== undefined; ) {
      const isAlone = group.length === 1 || soloLeft-- > 0;
      const completed = isAlone ? 0 : yield* this.#tryRound(group);
      if (completed === 1) soloLeft = this.#soloLeft = SOLO_TRANSACTIONS;
      if (completed === 0) yield* this.#runFirst(group);
      this.#context.afterChange(false);
      if (group.first === undefined || !slice.isOver()) continue;
      yield* runProcedure(client, slice.next());
    }
  }

  *#runFirst(group: Queue<GroupedCall>): CallSteps<void> {
    const call = group.first as GroupedCall;
    let complete: (caller: Completion<never>) => void;
    try {
      const result = yield* this.#runner.runAlone(call);
      complete = (caller) => caller.done(result as never);
    } catch (error) {
      complete = (caller) => caller.failed(error);
    }
    group.take();
    complete(this.#runner.durableResults?.wrap(call.caller) ?? call.caller);
  }

  /** Returns the number of transactions that a round has completed and removed from the group. */
  *#tryRound(group: Queue<GroupedCall>): CallSteps<number> {
    const { client, playback, fastPath } = this.#context;
    const store = this.#store;
    try {
      store.trySync();
      yield* caughtUp(client, playback);
      if (!fastPath.tryOpen()) return 0;
      const completed = this.#runRound(group);
      if (completed !== LOST) return completed;
      yield* runProcedure(client, this.#turns.afterLostRound());
      // Catch up once BEFORE the reservation, so that the other processes wait for less.
      store.trySync();
      yield* caughtUp(client, playback);
      yield* runProcedure(client, store.reserve(ROUND_MS_MAX));
      yield* caughtUp(client, playback);
      const repeated = this.#runRound(group);
      return repeated === LOST ? 0 : repeated;
    } catch (error) {
      // Fail the first transaction without running it, so that it does not wait for the write lock again.
      group.take()?.caller.failed(error);
      return 1;
    } finally {
      store.cancelReservation();
    }
  }

  /** Returns the number of completed transactions, or LOST if another writer has prevented all of them. */
  #runRound(group: Queue<GroupedCall>): number {
    const { client, playback, outbox, fastPath } = this.#context;
    const isCurrent = this.#store.trySync() && client.isTail(playback.position);
    if (!isCurrent || !outbox.isIdle || !fastPath.tryOpen()) return LOST;
    const runner = this.#runner;
    const snapshot = playback.position;
    const endMs = client.context.now() + ROUND_MS_MAX / 2;
    const batches = new ChangeQueue(Math.min(ROUND_BYTES_MAX, client.memory.sizes.entryBytesMax));
    const changed = new ChangedKeys();
    const calls: GroupedCall[] = [];
    const members: Member[] = [];
    for (let call = group.take(); call !== undefined; call = group.take()) {
      calls.push(call);
      let transaction: Transaction | undefined;
      const { body } = call;
      const attempt = runner.runBody(() => {
        transaction = runner.current;
        return body();
      }, call.checked);
      const isUsable =
        attempt.status !== 'trimmed' && transaction !== undefined && !changed.affects(transaction);
      const change = isUsable ? attempt.changeAtSnapshot(call.generation) : undefined;
      if (change !== undefined) batches.pack(change);
      if (!isUsable || batches.length > 1 || batches.first?.isLarge) {
        attempt.abandon();
        break;
      }
      if (change !== undefined) changed.add(attempt);
      members.push({ attempt, durableResults: runner.durableResults });
      if (members.length === ROUND_TRANSACTIONS_MAX || client.context.now() >= endMs) break;
    }
    // The transactions before the first change are complete even if the append is declined.
    const firstChange = members.findIndex(({ attempt }) => attempt.record !== undefined);
    const isDone = firstChange < 0 || outbox.trySendBatch(batches.first as ChangeBatch, snapshot);
    const completed = isDone ? members.length : firstChange;
    for (const call of calls.splice(completed).reverse()) group.addFirst(call);
    for (const [i, { attempt, durableResults }] of members.entries()) {
      if (i >= completed) attempt.abandon();
      else complete(attempt, durableResults?.wrap(calls[i].caller) ?? calls[i].caller);
    }
    return isDone || completed > 0 ? completed : LOST;
  }
}

function complete({ status, result, error }: Attempt<unknown>, caller: Completion<never>): void {
  if (status === 'succeeded') caller.done(result as never);
  else caller.failed(error);
}

/** What the transactions of a round have changed. A change without keys concerns the whole object. */
class ChangedKeys {
  readonly #byObject = new Map<ObjectId, Set<ObjectKey | undefined>>();

  add({ record }: Attempt<unknown>): void {
    for (const { object, keys } of record?.updates ?? []) {
      const changed = this.#byObject.get(object) ?? new Set();
      this.#byObject.set(object, changed);
      if (keys.length === 0) changed.add(undefined);
      for (const key of keys) changed.add(key);
    }
  }

  /**
   * Whether the transaction reads or changes something that the round has changed. Its changes count too,
   * because whether they have an effect was decided on the snapshot, which lacks the round's changes.
   */
  affects({ reads, changes }: Transaction): boolean {
    for (const { object, key } of reads) if (this.#has(object, key)) return true;
    for (const { object, keys } of changes) {
      if (
        keys.length === 0
          ? this.#has(object, undefined)
          : keys.some((key) => this.#has(object, key))
      )
        return true;
    }
    return false;
  }

  #has(object: ObjectId, key: ObjectKey | undefined): boolean {
    const changed = this.#byObject.get(object);
    return (
      changed !== undefined && (key === undefined || changed.has(key) || changed.has(undefined))
    );
  }
}
