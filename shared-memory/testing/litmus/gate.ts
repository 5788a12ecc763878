/**
 * A barrier at which two threads meet before each round, so that they start it within nanoseconds.
 *
 * Each side advances its own word and waits for the other's. It spins, because a wake-up takes longer than
 * a round. If the other side seems to be descheduled, it sleeps to free its core.
 */
import { assert } from '../../assert.ts';
import { CACHE_LINE_BYTES, WORD_BYTES } from '../../words.ts';

/** The distance between the two sides' words: two cache lines. */
const SIDE_BYTES = 2 * CACHE_LINE_BYTES;
export const GATE_BYTES = 2 * SIDE_BYTES;
/** The index of the word that holds the number of the last meeting, or 0 while that is unknown. */
const CLOSED = 1;

const SPINS = 10_000;
const SLEEP_MS = 0.1;
const TIMEOUT_MS = 10_000;

/** One side of the gate; `side` is 0 or 1. */
export class Gate {
  /** How many meetings this side has slept at. If the sides share a core, that is every second meeting. */
  sleeps = 0;
  readonly #words: Int32Array;
  readonly #mine: number;
  readonly #theirs: number;

  constructor(buffer: SharedArrayBuffer, side: number) {
    this.#words = new Int32Array(buffer);
    this.#mine = (side * SIDE_BYTES) / WORD_BYTES;
    this.#theirs = ((1 - side) * SIDE_BYTES) / WORD_BYTES;
  }

  /**
   * Makes `meeting` the last one. Only one side may call it, before arriving at that meeting. A flag would
   * not suffice, because the other side may still be leaving the previous meeting.
   */
  close(meeting: number): void {
    Atomics.store(this.#words, CLOSED, meeting);
  }

  /** Returns true if `meeting` was the last one. Both sides get the same result after meet(meeting). */
  isLast(meeting: number): boolean {
    return Atomics.load(this.#words, CLOSED) === meeting;
  }

  /**
   * Blocks until the other side also reaches meeting number `meeting` (1, 2, …). Throws after about ten
   * seconds.
   */
  meet(meeting: number): void {
    // Each side stores its own word and loads the other's: neither can miss that both are here.
    Atomics.store(this.#words, this.#mine, meeting);
    for (let spin = 0; spin < SPINS; spin++) {
      if (Atomics.load(this.#words, this.#theirs) >= meeting) return;
    }
    this.#meetAsleep(meeting);
  }

  #meetAsleep(meeting: number): void {
    this.sleeps++;
    // Count waits instead of measuring time. Each lasts at least SLEEP_MS, so the timeout is never early.
    for (let waits = 0; waits < TIMEOUT_MS / SLEEP_MS; waits++) {
      const theirs = Atomics.load(this.#words, this.#theirs);
      if (theirs >= meeting) return;
      // The wait ends by timeout only. Notifying would slow down every meeting to speed up a rare case.
      Atomics.wait(this.#words, this.#theirs, theirs, SLEEP_MS);
    }
    assert(false, `the other side must reach meeting ${meeting} within ${TIMEOUT_MS} ms`);
  }
}
