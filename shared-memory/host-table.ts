/**
 * Maps each actor to its host thread, in one word per actor. `index` is the actor's index in this table. Two
 * threads can safely serve the same actor at once, so a stale lookup can waste a message but cannot lose an
 * entry.
 */
import { assert } from './assert.ts';
import { NO_THREAD, type ThreadIndex } from './thread-table.ts';
import { WORD_BYTES } from './words.ts';

/** The low bits of a word hold thread + 1, or 0 for no host. The high bits count the actor's moves. */
const THREAD_BITS = 12;
const THREAD_MASK = (1 << THREAD_BITS) - 1;

export function allocateHostTable(actors: number): SharedArrayBuffer {
  return new SharedArrayBuffer(actors * WORD_BYTES);
}

export class HostTable {
  readonly count: number;
  readonly #words: Int32Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer);
    this.count = this.#words.length;
  }

  /** Returns the thread that hosts the actor, or NO_THREAD. */
  hostOf(index: number): ThreadIndex {
    return (Atomics.load(this.#words, index) & THREAD_MASK) - 1;
  }

  /** Returns a number that changes each time the actor moves to `thread`, or 0 if it is hosted elsewhere. */
  placementId(index: number, thread: ThreadIndex): number {
    const word = Atomics.load(this.#words, index);
    return (word & THREAD_MASK) - 1 === thread ? word : 0;
  }

  move(index: number, thread: ThreadIndex): void {
    assert(
      thread >= NO_THREAD && thread < THREAD_MASK,
      'a host must be a valid thread index or NO_THREAD',
    );
    // The count wraps after about a million moves, far more than can happen between two checks.
    for (;;) {
      const seen = Atomics.load(this.#words, index);
      const moved = (((seen >>> THREAD_BITS) + 1) << THREAD_BITS) | (thread + 1) | 0;
      if (Atomics.compareExchange(this.#words, index, seen, moved) === seen) return;
    }
  }
}
