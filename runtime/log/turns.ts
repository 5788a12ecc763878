/** Divides long work into pieces, so that the thread can do other work in between. */
import type { ActorContext } from '../../actors/actor.ts';
import { type Procedure, pause } from './procedure.ts';

/** How long a piece takes. */
const TURN_MS = 2;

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
