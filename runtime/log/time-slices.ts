/**
 * Splits long work into time slices, so that the event loop can run in between.
 *
 * Procedures count their steps with TimeSlice. Public async calls use timeSliced(). Most of those calls
 * return an already resolved promise, so a loop that awaits them would starve timers and I/O, and the thread
 * would lose its session. Once the slice is used up, a call therefore settles in the next event-loop tick.
 */

import type { ActorContext } from '../../actors/actor.ts';
import { yieldToEventLoop } from './abort.ts';
import { type Procedure, pause } from './procedure.ts';
import { isSliceOver, SLICE_MS } from './tick-slices.ts';

export { isSliceOver };

/** Tracks the time slice of a procedure. It uses the client's clock, which may be simulated. */
export class TimeSlice {
  /** A suitable `stepsPerClockRead` for short steps, such as reading one entry. */
  static readonly SHORT_STEPS = 8;
  readonly #context: ActorContext;
  readonly #stepsPerClockRead: number;
  #steps = 0;
  /** The end of the slice. It is undefined until the clock is first read, which short work never does. */
  #endMs: number | undefined;

  /** @param stepsPerClockRead The number of steps between two reads of the clock. */
  constructor(context: ActorContext, stepsPerClockRead = 1) {
    this.#context = context;
    this.#stepsPerClockRead = stepsPerClockRead;
  }

  /** Counts `steps` steps, and returns whether it is time to yield with next(). */
  isOver(steps = 1): boolean {
    this.#steps += steps;
    if (this.#steps < this.#stepsPerClockRead) return false;
    this.#steps = 0;
    const now = this.#context.now();
    this.#endMs ??= now + SLICE_MS;
    return now >= this.#endMs;
  }

  *next(): Procedure<void> {
    yield* pause(0);
    this.#endMs = undefined;
  }
}

/** Settles like `result`, but not before the next event-loop tick if the time slice is used up. */
export function timeSliced<T>(result: Promise<T>): Promise<T> {
  return isSliceOver() ? settleNextTick(result) : result;
}

/**
 * Calls the async function `call` immediately and passes its promise to timeSliced(). Public methods put
 * their argument checks inside `call`, so that a loop of rejected calls also yields to the event loop.
 */
export function runTimeSliced<T>(call: () => Promise<T>): Promise<T> {
  return timeSliced(call());
}

/** Settles like `result`, but not before the next event-loop tick. */
export async function settleNextTick<T>(result: Promise<T>): Promise<T> {
  const tick = yieldToEventLoop();
  try {
    return await result;
  } finally {
    await tick;
  }
}
