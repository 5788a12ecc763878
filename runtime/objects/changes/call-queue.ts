/**
 * The calls of one thread, in the order in which they were made. Plain changes share entries in the
 * outbox. A transaction waits until all of them are in the log, and calls made after it wait until its
 * outcome is known, however often it runs. On the direct link most calls have ended by the time they
 * return, and the line is empty. A blocking call first takes the calls before it to their end.
 */

import type { CallSteps } from '../playback/call-steps.ts';
import type { ViewsLink } from '../playback/thread-context.ts';
import { type Completion, Line, pause, Settled, Turns } from '../records/log.ts';
import type { Change } from './change-queue.ts';
import type { Outbox } from './outbox.ts';

/** A change by itself, or a call in steps. */
interface Item {
  readonly change?: Change;
  readonly steps?: CallSteps<unknown>;
  readonly caller: Completion<never>;
}

export class CallLine extends Line<Item> {
  readonly #link: ViewsLink;
  readonly #outbox: Outbox;
  /** What the first item waits for. */
  #waitsFor: Settled<unknown> | undefined;
  #isGoingOn = false;
  #isSettling = false;
  /** Why the thread has left the log, after which nothing is begun; undefined: it has not left. */
  #leftBecause: unknown;

  constructor(link: ViewsLink, outbox: Outbox) {
    super();
    this.#link = link;
    this.#outbox = outbox;
  }

  /** Whether some of this thread's calls have not taken effect yet. */
  get isPending(): boolean {
    return this.first !== undefined || !this.#outbox.isIdle;
  }

  /** Adds a change that was made after calls that have not ended yet. */
  addChange(change: Change): void {
    this.add({ change, caller: change.completion });
  }

  /** Runs a call after all those before it: at once if they have ended. */
  call<T>(steps: CallSteps<T>, caller: Completion<T>): void {
    this.add({ steps, caller });
    this.#goOn();
  }

  /**
   * Blocks until everything that was called before has taken effect. Does nothing for an object's own
   * code that runs meanwhile, such as its checkpoint(): that sees the view as it is.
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

  /**
   * Ends every call that has not ended, BEFORE the thread leaves the log: nothing is appended any more.
   */
  leave(error: unknown): void {
    this.#leftBecause = error;
    if (!this.#isGoingOn) this.#failAll();
  }

  #failAll(): void {
    for (let item = this.first; item !== undefined; item = this.first) {
      this.take();
      try {
        // Its `finally` blocks release what it holds.
        item.steps?.return(undefined);
      } finally {
        item.caller.failed(this.#leftBecause);
      }
    }
    this.#waitsFor = undefined;
  }

  /** Never runs within the turn of an actor: the bodies of transactions may block as they like. */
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

  /** Goes on once `waitsFor` is settled, which may happen within the turn of an actor. */
  #wait(waitsFor: Settled<unknown>): void {
    this.#waitsFor = waitsFor;
    waitsFor.whenSettled(() => this.#link.atTurnEnd(() => this.#goOn()));
    this.#link.kick();
  }
}

/** Goes on as far as it can. Returns what the call waits for; undefined: it has ended. */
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
