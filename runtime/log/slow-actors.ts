/**
 * Detects slow actors on the mailbox link. A single append waits for each actor in turn, which can take
 * milliseconds if more threads are busy than there are cores. The client then writes a number of entries
 * itself, as on the direct link, before it tries the actors again.
 */
import type { ActorContext } from '../../actors/actor.ts';
import type { Completion } from './deferred.ts';

/** The actors count as slow if more than half of SAMPLE_SIZE timed appends take longer than SLOW_MS. */
const SAMPLE_SIZE = 32;
const SLOW_MS = 0.1;
/** The smaller sample size that is used if the actors were slow in the previous sample. */
const RETRY_SAMPLE_SIZE = 8;
/** The number of appends that bypass slow actors. It doubles each time that they are still slow. */
const BYPASS_COUNT = 256;
const BYPASS_COUNT_MAX = 4096;

export class SlowActorDetector {
  #appends = 0;
  #slowAppends = 0;
  #sampleSize = SAMPLE_SIZE;
  /** The number of appends that will still bypass the actors. */
  #bypassesLeft = 0;
  #nextBypassCount = BYPASS_COUNT;

  /** Returns whether the next append bypasses the actors, and counts it if so. */
  takeBypass(): boolean {
    if (this.#bypassesLeft === 0) return false;
    this.#bypassesLeft--;
    return true;
  }

  /** Wraps `completion` to time an append. Use it only if no other operation is in progress. */
  timed(completion: Completion<number>, context: ActorContext): Completion<number> {
    const startMs = context.now();
    return {
      done: (position) => {
        this.#recordLatency(context.now() - startMs);
        completion.done(position);
      },
      failed: (error) => completion.failed(error),
    };
  }

  #recordLatency(ms: number): void {
    if (ms > SLOW_MS) this.#slowAppends++;
    if (++this.#appends < this.#sampleSize) return;
    const areSlow = 2 * this.#slowAppends > this.#appends;
    this.#appends = this.#slowAppends = 0;
    this.#sampleSize = areSlow ? RETRY_SAMPLE_SIZE : SAMPLE_SIZE;
    if (areSlow) this.#bypassesLeft = this.#nextBypassCount;
    this.#nextBypassCount = areSlow
      ? Math.min(2 * this.#nextBypassCount, BYPASS_COUNT_MAX)
      : BYPASS_COUNT;
  }
}
