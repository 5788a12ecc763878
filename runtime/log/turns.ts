/**
 * Splits long work into time slices, so that the event loop can run in between.
 *
 * Procedures count their steps with the class below. Public async calls use inTurns(). Most of them return
 * an already resolved promise, so a loop that awaits them would starve timers and I/O, and the thread would
 * lose its session. Once the slice is used up, a call therefore settles in the next event-loop tick.
 */

import type { ActorContext } from '../../actors/actor.ts';
import { turnMs } from '../../shared-memory/real-time.ts';
import { nextTurn } from './abort.ts';
import { type Procedure, pause } from './procedure.ts';

/** The length of a time slice, which is how long other work may have to wait. */
const TURN_MS = 2;

/** Tracks the time slice of a procedure. It uses the client's clock, which may be simulated. */
export class Turns {
  /** A suitable `between` for short steps, such as reading one entry. */
  static readonly SHORT_STEPS = 8;
  readonly #context: ActorContext;
  readonly #between: number;
  #steps = 0;
  /** The end of the slice. It is undefined until the clock is first read, which short work never does. */
  #endMs: number | undefined;

  /** @param between The number of steps between two reads of the clock. */
  constructor(context: ActorContext, between = 1) {
    this.#context = context;
    this.#between = between;
  }

  /** Counts `steps` steps, and returns whether it is time to yield with next(). */
  isOver(steps = 1): boolean {
    this.#steps += steps;
    if (this.#steps < this.#between) return false;
    this.#steps = 0;
    const now = this.#context.now();
    this.#endMs ??= now + TURN_MS;
    return now >= this.#endMs;
  }

  *next(): Procedure<void> {
    yield* pause(0);
    this.#endMs = undefined;
  }
}

/** Returns whether this event-loop tick has used up its time slice, so the caller should await nextTurn(). */
export function isTurnOver(): boolean {
  return turnMs() >= TURN_MS;
}

/** Settles like `result`, but not before the next event-loop tick if the time slice is used up. */
export function inTurns<T>(result: Promise<T>): Promise<T> {
  return isTurnOver() ? inNextTurn(result) : result;
}

/**
 * Calls the async function `call` immediately and passes its promise to inTurns(). Public methods put their
 * argument checks inside `call`, so that a loop of rejected calls also yields to the event loop.
 */
export function runInTurns<T>(call: () => Promise<T>): Promise<T> {
  return inTurns(call());
}

export async function inNextTurn<T>(result: Promise<T>): Promise<T> {
  const turn = nextTurn();
  try {
    return await result;
  } finally {
    await turn;
  }
}
