/**
 * Runs the bodies of transactions one at a time, in the order of all calls of their thread. Each attempt
 * has one snapshot. After a conflict the body runs again: in a turn of this thread, and with precedence over
 * the others if that does not help.
 */

import { AsyncResource } from 'node:async_hooks';
import { TangoError } from '../../../common/tango-error.ts';
import type { RecordOutcome } from '../base/playback-listener.ts';
import { type CallSteps, caughtUp, ran } from '../playback/call-steps.ts';
import { ANY_STREAM } from '../playback/precedence.ts';
import { running } from '../playback/running.ts';
import {
  abortedError,
  type Completion,
  type Durability,
  invalid,
  type KeptResults,
  publish,
  Settled,
  type StreamId,
} from '../records/log.ts';
import { type Commit, type ObjectRecord, streamOf } from '../records/record.ts';
import { ANY_TERM } from '../sessions/own-session.ts';
import { decodeKey } from '../values/object-key.ts';
import type { ChangeContext, PlainChange } from './plain-changes.ts';
import {
  type CheckedTransact,
  checkResult,
  checkTransact,
  type TransactOptions,
} from './transact-options.ts';
import { Transaction } from './transaction.ts';

interface Attempt<T> {
  readonly result: T;
  /** What the changes take. */
  readonly bytes: number;
  /** undefined: nothing was changed. */
  readonly record: Commit | undefined;
  readonly snapshot: number;
}

/** What the body has thrown. */
interface Failure {
  readonly error: unknown;
  readonly record?: undefined;
}

/** Something that the body read was trimmed while it ran. */
const LOST = 'lost';

type Outcome<T> = Attempt<T> | Failure | typeof LOST;

/** How far a transaction has come that did not end at once. */
interface Begun<T> {
  readonly isLost?: boolean;
  /** Its record was sent. */
  readonly attempt?: Attempt<T>;
  readonly outcome?: Settled<RecordOutcome | undefined> | undefined;
}

const NOT_BEGUN: Begun<never> = {};

export class Transactions {
  readonly #world: ChangeContext;
  /** The transaction whose body is running. */
  current: Transaction | undefined;
  isReadOnly = false;
  /** Tells when an attempt begins; undefined: no object has deadlines. */
  clock: (() => number) | undefined;
  /** That of the outermost running body that has one. */
  #durability: Durability | undefined;
  /** Whether the result of the last attempt waits for the disk. The next transaction begins after that. */
  #kept: KeptResults | undefined;

  constructor(world: ChangeContext) {
    this.#world = world;
  }

  /** Whether a body is running that belongs to this client, or to another log. */
  get isInBody(): boolean {
    return this.current !== undefined || (running.length > 0 && this.#isInForeignBody);
  }

  /** A second client of the same log is as good as another thread: it takes no part. */
  get #isInForeignBody(): boolean {
    const { memory } = this.#world.client;
    return running.some((client) => !client.memory.isSameAs(memory));
  }

  /** See Tango.transact. Within a body it acts as transactSync: if it fails, the body fails. */
  transact<T>(body: () => T, options?: TransactOptions): Promise<T> {
    if (this.isInBody) return Promise.resolve(this.transactSync(body, options));
    const { gate, line, link, called } = this.#world;
    const result = new Promise<T>((done) => {
      gate.check();
      const checked = checkTransact(body, options);
      const tried = this.#tryAtOnce(body, checked);
      if ('result' in tried && this.#kept === undefined) return done(tried.result);
      const caller = { done, failed: (error: unknown) => done(gate.failed(error)) };
      const told = this.#afterDisk<T>(caller);
      if ('error' in tried) return told.failed(tried.error);
      if ('result' in tried) return told.done(tried.result);
      if (tried.outcome === undefined) this.#checkCall();
      let context: AsyncResource | undefined;
      const inContext = (): T => (context ? context.runInAsyncScope<undefined, T>(body) : body());
      line.call(this.#steps(inContext, checked, tried), told);
      // Later, or again, the body runs within some other call.
      if (line.first !== undefined) context = new AsyncResource('TangoTransaction');
      called(false);
    });
    return link.inTurns(result);
  }

  #afterDisk<T>(caller: Completion<T>): Completion<T> {
    const told = (): Completion<T> => this.#kept?.after(caller) ?? caller;
    return { done: (value) => told().done(value), failed: (error) => told().failed(error) };
  }

  /** See Tango.transactSync. */
  transactSync<T>(body: () => T, options?: TransactOptions): T {
    const checked = checkTransact(body, options);
    if (this.current !== undefined) return this.#joined(body, checked);
    const tried = this.#tryAtOnce(body, checked);
    if (!('result' in tried)) return this.#finishSync(body, checked, tried);
    if (this.#kept !== undefined) this.#world.gate.runSync(this.#world.link.awaitKept);
    return tried.result;
  }

  #finishSync<T>(body: () => T, checked: CheckedTransact, tried: Failure | Begun<T>): T {
    const { gate, line, link, called } = this.#world;
    const settled = new Settled<T>();
    if ('error' in tried) settled.failed(tried.error);
    else {
      if (tried.outcome === undefined) this.#checkCall();
      line.settle();
      line.call(this.#steps(body, checked, tried), settled);
      if (!settled.isSettled()) line.settle();
    }
    const kept = this.#kept;
    if (!('error' in tried)) called(true);
    return gate.runSync(() => link.takeKept(settled, kept));
  }

  /**
   * A transaction that an object makes for all threads, outside of a body. It waits for no disk, and leaves
   * it to the application's calls to learn of a lost session. Never throws: `ended` gets the error.
   */
  inBackground(body: () => void, ended: (error?: unknown) => void): void {
    try {
      this.#checkCall();
    } catch (error) {
      return ended(error);
    }
    const steps = this.#steps(body, checkTransact(body), NOT_BEGUN, ANY_TERM);
    this.#world.line.call(steps, { done: () => ended(), failed: ended });
    this.#world.called(false);
  }

  /** An object's own code that runs within a step of this thread cannot wait for other calls. */
  #checkCall(): void {
    const { client, gate, playback } = this.#world;
    gate.check();
    if (!client.flight.isOnStack && !playback.isApplying) return;
    const text = 'an object must not run a transaction in apply(), checkpoint() or restore()';
    throw new TangoError('ERR_UNSUPPORTED', text);
  }

  /**
   * The first attempt on the straight way, with which most transactions end. Otherwise returns what steps()
   * goes on with.
   */
  #tryAtOnce<T>(body: () => T, checked: CheckedTransact): Attempt<T> | Failure | Begun<T> {
    const { client, holds, line, outbox, playback } = this.#world;
    if (checked.stale || checked.signal?.aborted) return NOT_BEGUN;
    // FIRST: what this thread plays may stand against the rest.
    if (!client.isTail(playback.position)) {
      this.#checkCall();
      if (!playback.tryPlayTo(client.tail())) return NOT_BEGUN;
    }
    if (line.first !== undefined || client.flight.isOnStack || !outbox.isOpen) return NOT_BEGUN;
    const { term } = outbox.session;
    const attempt = this.#attempt(body, checked, false);
    if (attempt === LOST) return { isLost: true };
    if ('error' in attempt || attempt.record === undefined) return attempt;
    const { record, snapshot, bytes } = attempt;
    // At the position of its snapshot a commit cannot conflict, so the log needs nothing but its changes.
    const isSent =
      client.memory.sequencer.isTail(snapshot) &&
      outbox.trySend(withoutReads(record), false, bytes, term, snapshot) !== undefined;
    const begun = isSent ? undefined : this.#tryCommit(attempt, record, term);
    if (begun === undefined) holds.release(snapshot);
    return begun ?? attempt;
  }

  /** On the straight way, behind what other threads have appended. undefined: it has taken effect. */
  #tryCommit<T>(attempt: Attempt<T>, record: Commit, term: number): Begun<T> | undefined {
    const told = this.#world.outbox.trySend(record, record.reads.length > 0, attempt.bytes, term);
    if (told === undefined || told instanceof Settled) return { attempt, outcome: told };
    if (told.committed) return undefined;
    const outcome = new Settled<RecordOutcome | undefined>();
    outcome.done(told);
    return { attempt, outcome };
  }

  /**
   * No other call of this thread is under way meanwhile. `term`: as of the call, however late it runs.
   */
  *#steps<T>(
    body: () => T,
    checked: CheckedTransact,
    begun: Begun<T>,
    term = this.#world.outbox.session.term,
  ): CallSteps<T> {
    const { holds, outbox, precedence } = this.#world;
    let { isLost = false, attempt: first, outcome: awaited } = begun;
    let conflicts = isLost ? 1 : 0;
    try {
      precedence.hasPlayed();
      for (; ; conflicts++) {
        const attempt = first ?? (yield* this.#attemptLater(body, checked, conflicts, isLost));
        first = undefined;
        isLost = attempt === LOST;
        if (attempt === LOST) {
          precedence.hasLost(conflicts + 1, ANY_STREAM);
          continue;
        }
        if ('error' in attempt) throw attempt.error;
        const { result, record, snapshot } = attempt;
        if (record === undefined) return result;
        try {
          const outcome = awaited ?? new Settled();
          if (awaited === undefined) outbox.submit(record, record.reads.length > 0, outcome, term);
          awaited = undefined;
          if (!outcome.isSettled()) yield outcome;
          if (outcome.take()?.committed !== false) {
            precedence.hasWon();
            return result;
          }
        } finally {
          holds.release(snapshot);
        }
        precedence.hasLost(conflicts + 1, contested(record));
        this.#tellConflict(record, conflicts + 1);
      }
    } finally {
      precedence.end();
    }
  }

  #tellConflict({ reads }: Commit, attempt: number): void {
    const { client, nameOf } = this.#world;
    client.counters.conflicts++;
    publish('conflict', () => ({
      attempt,
      reads: reads.map(({ object, key }) => ({
        object: nameOf(object),
        key: key === undefined ? undefined : decodeKey(key),
      })),
    }));
  }

  /** One attempt, as soon as this thread has caught up and no other one goes first. */
  *#attemptLater<T>(
    body: () => T,
    checked: CheckedTransact,
    conflicts: number,
    isLost: boolean,
  ): CallSteps<Outcome<T>> {
    const { client, playback, precedence } = this.#world;
    this.#beforeAttempt(checked, conflicts);
    if (precedence.isOthers) yield* ran(client, precedence.makeWay());
    // Asked here as well: a generator that has nothing to do costs as much as the rest of the call.
    const isBehind = !client.isTail(playback.position);
    if (isBehind && (!checked.stale || isLost)) {
      const { behind, hasBacklog } = precedence;
      if (hasBacklog) yield* caughtUp(client, playback);
      if (hasBacklog || !playback.tryPlayTo(client.tail())) precedence.hasPlayed(behind);
      yield* caughtUp(client, playback);
    }
    // A view that a trim has overtaken has to start from a checkpoint first.
    while (isBehind && playback.position < client.memory.sequencer.trimMark()) {
      yield* caughtUp(client, playback);
    }
    const attempt = this.#attempt(body, checked, isLost);
    if (client.gateway !== undefined && (yield* this.#isOutdated(attempt, checked))) {
      return this.#attempt(body, checked, isLost);
    }
    return attempt;
  }

  /**
   * Whether a body that has thrown or changed nothing, and so is not judged in the log, may have missed what
   * another process had changed before the call. Then the views have it now.
   */
  *#isOutdated<T>(attempt: Outcome<T>, { stale }: CheckedTransact): CallSteps<boolean> {
    const { client, playback } = this.#world;
    const { gateway } = client;
    if (gateway === undefined || stale) return false;
    if (attempt === LOST || attempt.record !== undefined) return false;
    // Read BEFORE waiting: other calls of this thread may advance the views in the meantime.
    const snapshot = playback.position;
    yield* ran(client, gateway.sync());
    if (client.isTail(snapshot)) return false;
    yield* caughtUp(client, playback);
    return true;
  }

  /**
   * Keeps a change made within a body until the body ends. Returns its result there if that is asked
   * for. Throws ERR_UNSUPPORTED if the body of another log is running, which could not take it back.
   */
  buffer({ participant, update, asksResult, operation, kept }: PlainChange): unknown {
    const isAlone = this.current !== undefined && running.length === 1;
    if (!isAlone && this.#isInForeignBody) {
      const text =
        'a transaction cannot change objects of two logs: change this one before it or afterwards';
      throw new TangoError('ERR_UNSUPPORTED', text);
    }
    if (this.isReadOnly) throw invalid('readOnly', true, 'false: the body changes something');
    if (this.current !== undefined) {
      this.current.changesWait ||= this.#durability
        ? this.#durability === 'commit'
        : kept !== undefined;
    }
    if (asksResult) return this.current?.changeAndRead(participant, update, operation);
    this.current?.change(participant, update, operation);
    return undefined;
  }

  /** Runs a body within another one, as a part of it. If it throws, none of its changes remain. */
  #joined<T>(body: () => T, { readOnly, durability }: CheckedTransact): T {
    const transaction = this.current;
    const wasReadOnly = this.isReadOnly;
    const outer = this.#durability;
    this.isReadOnly ||= readOnly;
    this.#durability ??= durability;
    if (transaction && durability === 'commit') transaction.partWaits = true;
    transaction?.beginPart();
    let isKept = false;
    try {
      const value = checkResult(body());
      isKept = true;
      return value;
    } finally {
      transaction?.endPart(isKept);
      this.isReadOnly = wasReadOnly;
      this.#durability = outer;
    }
  }

  /** The snapshot stays held if there is a record. `wasLost`: the previous attempt was lost. */
  #attempt<T>(body: () => T, checked: CheckedTransact, wasLost: boolean): Outcome<T> {
    const { readOnly, stale, durability } = checked;
    const { client, holds, outbox, playback } = this.#world;
    const snapshot = playback.position;
    const isStale = stale && (client.gateway !== undefined || !client.isTail(snapshot));
    const transaction = new Transaction(snapshot, outbox.bytesMax, isStale);
    if (this.clock !== undefined) transaction.beganAt = this.clock();
    // BEFORE the body runs: what decides its commit must not be trimmed meanwhile.
    holds.hold(snapshot);
    // After a lost attempt, the same goes for whatever the body may read from the log.
    const lowest = wasLost ? this.#lowestReference() : undefined;
    if (lowest !== undefined) holds.hold(lowest);
    // The view must not move either, whatever the body calls.
    playback.isFrozen = true;
    let record: Commit | undefined;
    this.current = transaction;
    running.push(client);
    this.isReadOnly = readOnly;
    this.#durability = durability;
    try {
      const result = checkResult(body());
      if (transaction.isLost) return LOST;
      record = transaction.commit();
      return { result, record, snapshot, bytes: transaction.bytes };
    } catch (error) {
      return transaction.isLost ? LOST : { error };
    } finally {
      this.current = undefined;
      running.pop();
      this.isReadOnly = false;
      transaction.trials?.takeAllBack();
      playback.isFrozen = false;
      if (lowest !== undefined) holds.release(lowest);
      if (record === undefined) holds.release(snapshot);
      if (client.memory.sizes.isKept) {
        this.#kept = this.#world.link.keptFor(
          transaction.durability(durability, record !== undefined),
        );
      }
    }
  }

  /** The lowest position in the log that this thread's views refer to, or else their own position. */
  #lowestReference(): number {
    const { players, position } = this.#world.playback;
    let lowest: number = position;
    for (const player of players.values()) {
      for (const { from } of player.references?.() ?? []) lowest = Math.min(lowest, from);
    }
    return lowest;
  }

  #beforeAttempt({ retries, signal }: CheckedTransact, conflicts: number): void {
    if (signal?.aborted) throw abortedError(signal);
    if (conflicts > retries) {
      const text = `other transactions committed first each time: attempts=${conflicts}`;
      throw new TangoError('ERR_CONFLICT', text);
    }
  }
}

function withoutReads({ kind, snapshot, updates }: Commit): ObjectRecord {
  return updates.length === 1 ? updates[0] : { kind, snapshot, reads: [], updates };
}

/** The object that was changed meanwhile, if only one can be meant. */
function contested({ reads }: Commit): StreamId {
  const streams = new Set(reads.map(({ object }) => streamOf(object)));
  return streams.size === 1 ? [...streams][0] : ANY_STREAM;
}
