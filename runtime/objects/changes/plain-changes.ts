/**
 * The changes that a thread makes outside of transactions. Those of one turn are sent together. A change that
 * seems to have no effect takes its place in the line of calls instead: when its turn comes it is looked at
 * again, and appended only if it has an effect by then.
 */

import { TangoError } from '../../../common/tango-error.ts';
import type { ObjectPlayer } from '../base/object-binding.ts';
import { resultOf } from '../base/playback-listener.ts';
import { type CallSteps, caughtUp, ran } from '../playback/call-steps.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { type KeptResults, Settled, type StreamId } from '../records/log.ts';
import { streamOf, type Update } from '../records/record.ts';
import type { CallLine } from './call-queue.ts';
import type { Change, Outcome } from './change-queue.ts';
import type { Outbox } from './outbox.ts';
import { TurnPromises } from './turn-promises.ts';

export interface ChangeContext extends ThreadContext {
  readonly line: CallLine;
  readonly outbox: Outbox;
  nameOf(object: number): string;
  /** Plays on if another thread has dropped an object. */
  learnDrops(): void;
  /** Called after changes: the log may need a checkpoint. */
  called(isBlocking: boolean): void;
}

export interface PlainChange {
  readonly participant: ObjectPlayer;
  readonly update: Update;
  readonly asksResult: boolean;
  /** That of the thread's session; undefined: the present one. */
  readonly term: number | undefined;
  /** That of the update. */
  readonly operation: unknown;
  /** undefined: the caller does not wait for a disk. */
  readonly kept: KeptResults | undefined;
}

/** Longer changes have a promise of their own. */
const SHORT_BYTES_MAX = 4096;

export class PlainChanges {
  /** Something was called since a read last found all calls in effect: one load for most reads. */
  mayBePending = false;
  readonly #world: ChangeContext;
  #sendsSoon = false;
  /** Of the changes that flush() will send. */
  #promises: TurnPromises | undefined;

  constructor(world: ChangeContext) {
    this.#world = world;
  }

  /** Sent at the end of the turn, together with whatever else the turn changes. */
  change(change: PlainChange): Promise<Outcome> {
    const { link, gate, line, outbox } = this.#world;
    const { update, kept } = change;
    let promises: TurnPromises;
    let queued: Change;
    let isAlone: boolean;
    try {
      if (!outbox.isUndisturbed) this.#check(change.participant);
      this.mayBePending = true;
      // With others it costs no entry of its own, so it is sent even if it has no effect.
      const isWithOthers = line.first === undefined && outbox.hasWaiting;
      if (!isWithOthers && this.#seemsIdle(change)) {
        return this.#apart(kept, this.#looked(change));
      }
      // What waits in the line, or for room, must not keep others from their callers.
      isAlone = line.first !== undefined || update.end - update.start > SHORT_BYTES_MAX;
      promises =
        !isAlone && this.#promises?.takes(kept) ? this.#promises : new TurnPromises(gate, kept);
      queued = outbox.changeOf(update, change.asksResult, promises, change.term, promises.count);
    } catch (error) {
      return this.#apart(kept, undefined, error);
    }
    // Only until flush(): it belongs to the async context of its first caller.
    this.#promises = isAlone ? undefined : promises;
    if (line.first !== undefined) line.addChange(queued);
    else {
      outbox.take(queued);
      if (!this.#sendsSoon) link.atTurnEnd(this.flush);
      this.#sendsSoon = true;
    }
    return promises.add();
  }

  /** The promise of a change that takes `steps` of its own, or is refused with `error`. */
  #apart(
    kept: KeptResults | undefined,
    steps?: CallSteps<Outcome>,
    error?: unknown,
  ): Promise<Outcome> {
    const caller = new TurnPromises(this.#world.gate, kept);
    const result = caller.add();
    if (steps === undefined) caller.failed(error);
    else this.#world.line.call(steps, caller);
    return this.#world.link.inTurns(result);
  }

  /** As change, but returns the result; blocks. */
  changeSync(change: PlainChange): unknown {
    const { link, gate, line, outbox } = this.#world;
    const { participant, update, asksResult, term } = change;
    const isOpen = line.first === undefined && outbox.isOpen;
    if (!isOpen) {
      this.#check(participant);
      if (line.first !== undefined) this.settle();
    }
    const isIdle = this.#seemsIdle(change);
    const told =
      isOpen && !isIdle
        ? outbox.trySend(update, asksResult, update.end - update.start, term)
        : undefined;
    if (told === undefined || told instanceof Settled) {
      return resultOf(this.#settled(change, isIdle, told));
    }
    if (change.kept !== undefined) gate.runSync(link.awaitKept);
    return asksResult ? resultOf(told) : undefined;
  }

  /** Blocks until the change has ended. `sent`: it is in the log already. */
  #settled(change: PlainChange, isIdle: boolean, sent: Settled<Outcome> | undefined): Outcome {
    const { link, gate, line, outbox, called } = this.#world;
    const { update, asksResult, term } = change;
    const outcome = sent ?? new Settled<Outcome>();
    if (isIdle) {
      line.call(this.#looked(change), outcome);
      if (!outcome.isSettled()) line.settle();
    } else {
      if (sent === undefined) outbox.submit(update, asksResult, outcome, term);
      if (!outcome.isSettled()) link.drive(outcome.isSettled);
    }
    called(true);
    return gate.runSync(() => link.takeKept(outcome, change.kept));
  }

  /** Sends what this turn has changed so far. */
  readonly flush = (): void => {
    if (!this.#sendsSoon) return;
    this.#sendsSoon = false;
    this.#promises = undefined;
    this.#world.outbox.send();
    this.#world.called(false);
    this.#world.link.kick();
  };

  /** Blocks until all that this thread has called has taken effect. */
  settle(): void {
    const { line } = this.#world;
    this.flush();
    line.settle();
    this.mayBePending = line.isPending;
  }

  /** apply() may change its own view and nothing else: it runs in every thread, and possibly again. */
  #check(participant: ObjectPlayer): void {
    const { gate, playback, learnDrops } = this.#world;
    gate.check();
    if (playback.isApplying) {
      throw new TangoError('ERR_UNSUPPORTED', 'apply() must not change an object through the log');
    }
    learnDrops();
    const failure = participant.failure();
    if (failure?.code === 'ERR_DROPPED') throw failure;
  }

  /** Whether the change seems to have no effect, as far as that is known without waiting for anything. */
  #seemsIdle({ participant, update, operation, term }: PlainChange): boolean {
    if (operation !== undefined && !participant.mayLackEffect(operation)) return false;
    const { link, line, outbox, playback } = this.#world;
    const { client } = link;
    // For certain only with client.isTail(); an effect is looked for again in #looked().
    const isTail = client.memory.sequencer.isTail(playback.position);
    if (!isTail) this.#playNewsOf(streamOf(update.object));
    if (participant.hasEffect(update, operation)) return false;
    // It is refused, so that the thread learns of its loss.
    if (outbox.session.isOver(term ?? outbox.session.term)) return false;
    // With others it costs no entry of its own, and need not wait for them.
    const isShared = line.first === undefined && outbox.hasWaiting;
    return !isShared && !client.flight.isOnStack;
  }

  #playNewsOf(stream: StreamId): void {
    const { link, playback } = this.#world;
    const { memory } = link.client;
    const tail = link.client.tail();
    const next = memory.sequencer.nextOf({ has: (one) => one === stream }, playback.position, tail);
    if (next < tail) playback.tryPlayTo(tail);
  }

  /** What was called before has taken effect. `term`: as of the call. */
  *#looked(
    { participant, update, asksResult, term }: PlainChange,
    ownTerm = term ?? this.#world.outbox.session.term,
  ): CallSteps<Outcome> {
    const { link, outbox, playback } = this.#world;
    const { client } = link;
    if (client.gateway !== undefined) yield* ran(client, client.gateway.sync());
    yield* caughtUp(client, playback);
    if (!participant.hasEffect(update) && !outbox.session.isOver(ownTerm)) {
      return asksResult ? { committed: true, results: [participant.make(update)] } : undefined;
    }
    const outcome = new Settled<Outcome>();
    outbox.submit(update, asksResult, outcome, ownTerm);
    if (!outcome.isSettled()) yield outcome;
    return outcome.take();
  }
}
