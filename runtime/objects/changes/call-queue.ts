/**
 * Orders the calls of one thread. Plain changes share entries in the outbox. A transaction waits until all
 * earlier changes are in the log, and later calls wait until its outcome is known, however often it is
 * retried. A blocking call first completes the calls before it. On the direct link most calls complete
 * before they return, so the queue is usually empty.
 */

import type { CallSteps } from '../playback/call-steps.ts';
import type { ViewsLink } from '../playback/thread-context.ts';
import { type Completion, Line, pause, Settled, Turns } from '../records/log.ts';
import type { Change } from './change-queue.ts';
import type { Outbox } from './outbox.ts';

/** A queued call: either a plain change, or the steps of a call that may have to wait. */
interface Item {
  readonly change?: Change;
  readonly steps?: CallSteps<unknown>;
  readonly caller: Completion<never>;
}

export class CallLine extends Line<Item> {
  readonly #link: ViewsLink;
  readonly #outbox: Outbox;
  /** What the first item is waiting for. */
  #waitsFor: Settled<unknown> | undefined;
  #isGoingOn = false;
  #isSettling = false;
  /** The reason why the thread has left the log, or undefined if it has not. No call starts afterwards. */
  #leftBecause: unknown;

  constructor(link: ViewsLink, outbox: Outbox) {
    super();
    this.#link = link;
    this.#outbox = outbox;
  }

  /** Whether any call of this thread has not taken effect yet. */
  get isPending(): boolean {
    return this.first !== undefined || !this.#outbox.isIdle;
  }

  /** Queues a change behind calls that are still in progress. */
  addChange(change: Change): void {
    this.add({ change, caller: change.completion });
  }

  /** Runs a call after all earlier calls, or immediately if there are none. */
  call<T>(steps: CallSteps<T>, caller: Completion<T>): void {
    this.add({ steps, caller });
    this.#goOn();
  }

  /**
   * Blocks until all earlier calls have taken effect. Does nothing if it is called from an object's own
   * code, such as checkpoint(), which sees the view as it is.
   */
  settle(): void {
    if (this.#isSettling || this.#isGoingOn || this.#link.client.flight.isOnStack) return;
    this.#isSettling = true;
    try {
      for (;;) {
        this.#goOn();
        if (this.#waitsFor === undefined) break;
        this.#link.drive(this.#waitsFor.isSettled);
      }
      if (!this.#outbox.isIdle) this.#link.drive(() => this.#outbox.isIdle);
    } finally {
      this.#isSettling = false;
    }
  }

  /** Fails every pending call with `error`. Call it BEFORE the thread leaves the log. */
  leave(error: unknown): void {
    this.#leftBecause = error;
    if (!this.#isGoingOn) this.#failAll();
  }

  #failAll(): void {
    for (let item = this.first; item !== undefined; item = this.first) {
      this.take();
      try {
        // Run the call's `finally` blocks, which release its resources.
        item.steps?.return(undefined);
      } finally {
        item.caller.failed(this.#leftBecause);
      }
    }
    this.#waitsFor = undefined;
  }

  /** Processes the queue. Never runs inside an actor's step, so transaction functions are free to block. */
  #goOn(): void {
    if (this.#isGoingOn || this.#waitsFor?.isSettled() === false) return;
    this.#isGoingOn = true;
    this.#waitsFor = undefined;
    try {
      this.#takeTurns();
    } finally {
      this.#isGoingOn = false;
    }
    if (this.#leftBecause !== undefined) this.#failAll();
  }

  #takeTurns(): void {
    let turns: Turns | undefined;
    for (let item = this.first; item !== undefined; item = this.first) {
      if (this.#leftBecause !== undefined) return;
      if (item.change !== undefined) this.#outbox.enqueue(item.change);
      else {
        this.#outbox.send();
        const waitsFor = this.#outbox.isIdle ? goOn(item) : this.#outbox.whenIdle();
        if (waitsFor !== undefined) return this.#wait(waitsFor);
      }
      this.take();
      if (this.first === undefined) break;
      turns ??= new Turns(this.#link.client.context);
      if (!this.#isSettling && turns.isOver()) {
        const turn = new Settled<void>();
        this.#link.client.run(pause(0), turn);
        return this.#wait(turn);
      }
    }
    this.#outbox.send();
    this.#link.kick();
  }

  /** Resumes once `waitsFor` is settled. That may happen inside an actor's step, so resuming is deferred. */
  #wait(waitsFor: Settled<unknown>): void {
    this.#waitsFor = waitsFor;
    waitsFor.whenSettled(() => this.#link.atTurnEnd(() => this.#goOn()));
    this.#link.kick();
  }
}

/** Runs a call until it has to wait. Returns what it waits for, or undefined if the call has completed. */
function goOn({ steps, caller }: Item): Settled<unknown> | undefined {
  let step: IteratorResult<Settled<unknown>, unknown> | undefined;
  try {
    step = steps?.next();
  } catch (error) {
    caller.failed(error);
    return undefined;
  }
  if (step?.done === false) return step.value;
  caller.done(step?.value as never);
  return undefined;
}
