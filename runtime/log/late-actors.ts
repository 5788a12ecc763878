/**
 * Detects slow actors on the mailbox link. A single append waits for each actor in turn, which can take
 * milliseconds if more threads are busy than there are cores. The client then writes a number of entries
 * itself, as on the direct link, before it tries the actors again.
 */
import type { ActorContext } from '../../actors/actor.ts';
import type { Completion } from './settled.ts';

/** The actors count as slow if most appends in a sample of APPENDS take longer than LATE_MS. */
const APPENDS = 32;
const LATE_MS = 0.1;
/** The smaller sample size that is used if the actors were slow in the previous sample. */
const APPENDS_AGAIN = 8;
/** The number of appends that bypass slow actors. It doubles each time that they are still slow. */
const SPARED = 256;
const SPARED_MAX = 4096;

export class LateActors {
  #appends = 0;
  #late = 0;
  #judgedAfter = APPENDS;
  /** The number of appends that will still bypass the actors. */
  #spared = 0;
  #sparedNext = SPARED;

  /** Returns whether the next append bypasses the actors, and counts it if so. */
  isSpared(): boolean {
    if (this.#spared === 0) return false;
    this.#spared--;
    return true;
  }

  /** Wraps `completion` to time an append. Use it only if no other operation is in progress. */
  timed(completion: Completion<number>, context: ActorContext): Completion<number> {
    const begunMs = context.now();
    return {
      done: (position) => {
        this.#waited(context.now() - begunMs);
        completion.done(position);
      },
      failed: (error) => completion.failed(error),
    };
  }

  #waited(ms: number): void {
    if (ms > LATE_MS) this.#late++;
    if (++this.#appends < this.#judgedAfter) return;
    const areLate = 2 * this.#late > this.#appends;
    this.#appends = this.#late = 0;
    this.#judgedAfter = areLate ? APPENDS_AGAIN : APPENDS;
    if (areLate) this.#spared = this.#sparedNext;
    this.#sparedNext = areLate ? Math.min(2 * this.#sparedNext, SPARED_MAX) : SPARED;
  }
}
