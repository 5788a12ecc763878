/**
 * Appends conditional changes, such as setIfAbsent(), only if they take effect, so that a change feed needs
 * no view to report them (protocol.md#conditions). The thread tests the conditions against its views, and
 * leaves out the changes that fail. The entry takes effect only if the tested keys are unchanged:
 *
 *   queue:  a?  b  c?  d?        the conditions of a and d hold, and b has none
 *   entry:  COMMIT(reads: a c d; a)   LINKED(b)   LINKED(d)
 *
 * If the sequencer can rule out a conflict, the entry has plain updates instead. After a conflict, the
 * conditions are tested again.
 */

import type { ObjectPlayer } from '../base/object-binding.ts';
import { type CallSteps, caughtUp, runProcedure } from '../playback/call-steps.ts';
import { contestedBy, type Priority } from '../playback/priority.ts';
import { type Reservations, reservationsOf } from '../playback/reservations.ts';
import type { ThreadBasics } from '../playback/thread-context.ts';
import { Deferred, type Position } from '../records/log.ts';
import {
  BATCH_HEADER_BYTES,
  type Commit,
  type Read,
  RecordKind,
  recordBytes,
  type Update,
} from '../records/record.ts';
import type { OwnSession } from '../sessions/own-session.ts';
import type { ObjectKey } from '../values/object-key.ts';
import {
  type Change,
  type ChangeBatch,
  type ChangeCompletion,
  ChangeQueue,
  type Outcome,
} from './change-queue.ts';
import { EarlierChanges } from './earlier-changes.ts';
import type { FastPath } from './fast-path.ts';
import type { Outbox } from './outbox.ts';

export interface Condition {
  readonly player: ObjectPlayer;
  /** See ObjectPlayer.conditionOf(). */
  readonly operation: unknown;
}

/** A call in the call queue. A call without `change` is not a plain change. */
export interface QueuedChange {
  readonly change?: Change;
  readonly condition?: Condition | undefined;
}

interface ConditionContext extends ThreadBasics {
  readonly outbox: Outbox;
  readonly priority: Priority;
  readonly fastPath: Pick<FastPath, 'tryOpen'>;
  readonly session: Pick<OwnSession, 'isOver'>;
}

/** The first changes of the queue, tested against the views at `snapshot`. */
interface Tested {
  readonly snapshot: Position;
  readonly reads: Read[];
  readonly calls: QueuedChange[];
  /** For each call, its outcome if its condition has failed. */
  readonly failures: Outcome[];
  /** The other changes. */
  readonly changes: Change[];
}

/** The most changes in an entry. A conflict halves the number, so that the first change gets through. */
const COUNT_MAX = 1024;
/** How long a shared store is reserved after a conflict. */
const RESERVED_MS = 20;
/** Upper bounds for the bytes that a commit record adds to an update, and that a read adds to its key. */
const [COMMIT_BYTES, READ_BYTES] = [16, 12];
const NO_READS: readonly Read[] = [];

export class ConditionalChanges {
  readonly #context: ConditionContext;
  readonly #reservations: Reservations | undefined;
  #countMax = COUNT_MAX;

  constructor(context: ConditionContext) {
    this.#context = context;
    this.#reservations = reservationsOf(context.client, context.playback);
  }

  /**
   * Appends one change within the call, if its condition holds and the sequencer can rule out a conflict.
   * Otherwise returns false. The outbox must be idle.
   */
  trySend(change: Change, { player, operation }: Condition): boolean {
    const { playback, outbox, fastPath } = this.#context;
    const update = change.record as Update;
    if (!fastPath.tryOpen() || !player.hasEffect(update, operation) || playback.repair?.isDue)
      return false;
    const reads = player
      .conditionKeys(update, operation)
      .map((key) => ({ object: player.id, key }));
    return outbox.trySend(change, { snapshot: playback.position, reads });
  }

  /**
   * Sends or completes the first changes of the queue, and returns their number, which is at least 1. The
   * outbox must be idle. If it throws, only the first change has failed.
   */
  *send(queue: Iterable<QueuedChange> & { readonly length: number }): CallSteps<number> {
    const { client, playback, priority } = this.#context;
    /** The number of changes that were made before the last request for the newest entries of etcd. */
    let synced = 0;
    let count = 0;
    try {
      for (let conflicts = 0; count === 0;) {
        const isReserved = conflicts > 0 && this.#reservations !== undefined;
        const wait = isReserved
          ? this.#reservations?.reserve(RESERVED_MS)
          : priority.beforeAttempt();
        if (wait !== undefined) yield* runProcedure(client, wait);
        // Count BEFORE catching up. A later change may have to see entries that are appended meanwhile.
        const length = Math.min(synced || queue.length, this.#countMax);
        if (!client.trySync()) yield* runProcedure(client, client.sync());
        yield* caughtUp(client, playback);
        const tested = this.#test(queue, length);
        if (playback.repair?.hasLostView) continue;
        if (tested.changes.length > 0) {
          count = yield* this.#append(tested);
          this.#countMax = Math.min(COUNT_MAX, 2 * this.#countMax);
          if (count > 0) break;
          this.#countMax = Math.ceil(tested.calls.length / 2);
          conflicts++;
          if (this.#reservations === undefined)
            priority.onConflict(conflicts, contestedBy(tested.reads));
        } else if (client.memory.capabilities.isRemote && synced === 0) {
          // Without an entry, nothing validates the tests.
          synced = queue.length;
          yield* runProcedure(client, client.sync());
        } else count = completeFailed(tested, 0);
      }
      return count;
    } finally {
      (this.#reservations ?? priority).end(count > 0);
    }
  }

  /** Tests up to `length` changes, as many as fit in an entry. Each test sees the earlier changes. */
  #test(queue: Iterable<QueuedChange>, length: number): Tested {
    const { client, playback, session } = this.#context;
    const snapshot = playback.position;
    const tested: Tested = { snapshot, reads: [], calls: [], failures: [], changes: [] };
    const { reads, calls, failures, changes } = tested;
    const earlier = new UnappliedChanges(changes);
    let bytesLeft = client.memory.sizes.entryBytesMax - BATCH_HEADER_BYTES;
    let [generation, isOver] = [0, false];
    playback.isFrozen = true;
    try {
      for (const call of queue) {
        const { change, condition } = call;
        if (change === undefined) break;
        if (calls.length === 0) isOver = session.isOver((generation = change.generation));
        // The outbox rejects the changes of an ended session, and would unlink the others.
        else if (change.generation !== generation) break;
        const update = change.record as Update;
        let failure: Outcome;
        bytesLeft -= change.bytes + COMMIT_BYTES;
        const readCount = reads.length;
        if (condition !== undefined && !isOver) {
          const { player, operation } = condition;
          for (const key of player.conditionKeys(update, operation)) {
            bytesLeft -= 2 * (key?.length ?? 0) + READ_BYTES;
            reads.push({ object: player.id, key });
            earlier.show(player, key);
          }
          if (!player.hasEffect(update, operation))
            failure = { committed: true, result: player.make(update) };
        }
        // The first record validates the tests, so no test may come before it.
        const isTooEarly = failure === undefined && changes.length === 0;
        if (calls.length > 0 && (bytesLeft < 0 || isTooEarly)) {
          reads.length = readCount;
          break;
        }
        failures.push(failure);
        if (failure === undefined) changes.push(change);
        if (calls.push(call) === length) break;
      }
    } catch (error) {
      // The test is repeated once its change is the first.
      if (calls.length === 0) throw error;
    } finally {
      earlier.rollBack();
      playback.isFrozen = false;
    }
    return tested;
  }

  /** Appends the changes whose conditions hold. Returns how many of the tested calls are done with. */
  *#append(tested: Tested): CallSteps<number> {
    const { client, outbox, fastPath } = this.#context;
    const { snapshot, reads, changes } = tested;
    client.pins.holds.hold(snapshot);
    try {
      if (fastPath.tryOpen()) {
        const batch = this.#pack(changes);
        if (outbox.trySendBatch(batch, { snapshot, reads }))
          return completeFailed(tested, batch.changes.length);
      }
      const verdicts = new Verdicts();
      const batch = this.#pack(changes.map((change, i) => linked(change, i, tested, verdicts)));
      verdicts.pending = batch.changes.length;
      outbox.submitBatch(batch);
      if (!verdicts.ended.isSettled()) yield verdicts.ended;
      return verdicts.deliver(tested);
    } finally {
      client.pins.holds.release(snapshot);
    }
  }

  /** Returns a batch with as many of the first changes as fit. */
  #pack(changes: readonly Change[]): ChangeBatch {
    const batches = new ChangeQueue(this.#context.client.memory.sizes.entryBytesMax);
    for (let i = 0; i < changes.length && batches.length < 2; i++) batches.pack(changes[i]);
    return batches.first!;
  }
}

/** Applies the earlier changes of an entry speculatively, but only if a test may depend on them. */
class UnappliedChanges {
  readonly #changes: readonly Change[];
  /** The keys of the first `#indexed` changes, of any object. `undefined` stands for a whole object. */
  readonly #keys = new Set<ObjectKey | undefined>();
  #indexed = 0;
  #earlier: EarlierChanges | undefined;
  #added = 0;

  /** @param changes A list that may grow. */
  constructor(changes: readonly Change[]) {
    this.#changes = changes;
  }

  show(player: ObjectPlayer, key: ObjectKey | undefined): void {
    const changes = this.#changes;
    const changed = this.#keys;
    while (this.#indexed < changes.length) {
      const { keys } = changes[this.#indexed++].record as Update;
      for (let i = 0; i === 0 || i < keys.length; i++) changed.add(keys[i]);
    }
    if (key === undefined ? changed.size === 0 : !changed.has(key) && !changed.has(undefined))
      return;
    this.#earlier ??= new EarlierChanges();
    while (this.#added < changes.length)
      this.#earlier.add([changes[this.#added++].record as Update]);
    this.#earlier.applyTo(player, undefined);
  }

  rollBack(): void {
    this.#earlier?.rollBack();
  }
}

/** Wraps the change number `index` of an entry in a commit record. The first record has all the reads. */
function linked(change: Change, index: number, tested: Tested, completion: Verdicts): Change {
  const record: Commit = {
    kind: RecordKind.COMMIT,
    snapshot: tested.snapshot,
    reads: index === 0 ? tested.reads : NO_READS,
    updates: [change.record as Update],
    isLinked: index > 0,
  };
  const { generation } = change;
  return { record, bytes: recordBytes(record), asksOutcome: true, completion, index, generation };
}

/** Completes the calls without a record, among those before change number `sent`. Returns that many calls. */
function completeFailed({ calls, failures }: Tested, sent: number): number {
  for (let i = 0; i < calls.length; i++) {
    const { completion, index } = calls[i].change!;
    if (failures[i] !== undefined) completion.done(failures[i], index);
    else if (sent-- === 0) return i;
  }
  return calls.length;
}

/** Collects the outcomes of the records of one entry. After a record that aborts, all others abort. */
class Verdicts implements ChangeCompletion {
  readonly ended = new Deferred<void>();
  readonly #outcomes: Outcome[] = [];
  readonly #errors = new Map<number, unknown>();
  pending = 0;

  done(outcome: Outcome, index = 0): void {
    this.#outcomes[index] = outcome;
    if (--this.pending === 0) this.ended.done();
  }

  failed(error: unknown, index = 0): void {
    this.#errors.set(index, error);
    this.done(undefined, index);
  }

  /** Completes the first calls, as far as they need not be tested again. Returns their number. */
  deliver({ calls, failures }: Tested): number {
    const errors = this.#errors;
    let [next, hasFailed] = [0, false];
    for (let i = 0; i < calls.length; i++) {
      const { completion, index, asksOutcome } = calls[i].change!;
      const outcome = failures[i] ?? this.#outcomes[next];
      // A test may have relied on a change that has failed.
      if (outcome?.committed && !hasFailed)
        completion.done(asksOutcome ? outcome : undefined, index);
      else if (!errors.has(next)) return i;
      else {
        hasFailed = true;
        const failure = calls[i].condition?.player.failure();
        completion.failed(failure?.code === 'ERR_DROPPED' ? failure : errors.get(next), index);
      }
      if (failures[i] === undefined) next++;
    }
    return calls.length;
  }
}
