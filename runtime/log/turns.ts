/**
 * Divides long work into turns, so that the thread can do other work in between. Procedures count their
 * steps. In a loop that awaits one call after the other, most calls have their result already: timers and I/O
 * would wait until it has ended, and the thread would lose its session. So some calls settle a turn later.
 */

import type { ActorContext } from '../../actors/actor.ts';
import { turnMs } from '../../shared-memory/real-time.ts';
import { nextTurn } from './abort.ts';
import { type Procedure, pause } from './procedure.ts';

/** How long other work may have to wait. */
const TURN_MS = 2;

/** Of a procedure, by its client's clock, which may be simulated. */
export class Turns {
  /** A `between` for steps such as reading one entry. */
  static readonly SHORT_STEPS = 8;
  readonly #context: ActorContext;
  readonly #between: number;
  #steps = 0;
  /** undefined: the clock was not read yet, since short work does not need it. */
  #endMs: number | undefined;

  /** `between`: how many steps there are from one look at the clock to the next. */
  constructor(context: ActorContext, between = 1) {
    this.#context = context;
    this.#between = between;
  }

  /** Call after each step, or every few: whether it is time to let others run. */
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

/** Whether it is time to await nextTurn(). */
export function isTurnOver(): boolean {
  return turnMs() >= TURN_MS;
}

/** Settles as `result` does, but in the next turn if this one is over. */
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
