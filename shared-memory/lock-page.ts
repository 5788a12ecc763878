/**
 * The lock page of a shared store: memory that its processes map (runtime/store/processes/page-lock.ts).
 * Nothing in it outlives them. Each thread that uses the page has an id.
 *
 *    0 +---------------------------------------------------------------+
 *      | the page's number and nonce, the last id, and the exemption   |
 *   64 +---------------------------------------------------------------+
 *      | the lock word: 0, or twice the holder's id, plus 1 if the     |
 *      | holder is writing                                             |
 *      | the length of the reservation, in microseconds                |
 *      | the id of the thread that is next in line, or 0               |
 *      | the file offset of a recent batch, divided by 8               |
 *      | the change counter, which is odd while a thread is writing    |
 *      +---------------------------------------------------------------+
 *
 * Only the thread that is writing changes the exemption and the counter.
 */
import { LONG_BYTES } from './words.ts';

export const LOCK_PAGE_BYTES = 4096;
/** Ids are above 0 and below this number. */
export const PAGE_ID_END = 2 ** 22;
export const FREE = 0;

const [NUMBER, NONCE, LAST_ID, EXEMPTION] = [0, 1, 2, 3];
const [LOCK, RESERVED_US, NEXT, LAST_BATCH, COUNTER] = [16, 17, 18, 19, 20];
const WRITING = 1;
/** The counter wraps around early, so that it stays a small integer in V8. */
const COUNTER_MASK = 2 ** 30 - 1;

/** With CHANGING, the store's header may name this page, but writers must not rely on that. */
export const Exemption = { NONE: 0, CHANGING: 1, HELD: 2 } as const;
export type Exemption = (typeof Exemption)[keyof typeof Exemption];

export function holderOf(lockWord: number): number {
  return lockWord >> 1;
}

/** Applies to a lock word and to a counter. */
export function isWriting(word: number): boolean {
  return (word & WRITING) !== 0;
}

export class LockPage {
  readonly #words: Int32Array;

  /** Without a buffer, the page is private to the calling thread, and its number is 0. */
  constructor(buffer: ArrayBufferLike = new ArrayBuffer(LOCK_PAGE_BYTES)) {
    this.#words = new Int32Array(buffer, 0, COUNTER + 1);
  }

  /** Call it BEFORE another thread can find the page. */
  identify(pageNumber: number, nonce: number): void {
    Atomics.store(this.#words, NONCE, nonce);
    Atomics.store(this.#words, NUMBER, pageNumber);
  }

  get pageNumber(): number {
    return Atomics.load(this.#words, NUMBER);
  }

  get nonce(): number {
    return Atomics.load(this.#words, NONCE);
  }

  nextId(): number {
    return 1 + ((Atomics.add(this.#words, LAST_ID, 1) >>> 0) % (PAGE_ID_END - 1));
  }

  exemption(): Exemption {
    return Atomics.load(this.#words, EXEMPTION) as Exemption;
  }

  setExemption(exemption: Exemption): void {
    Atomics.store(this.#words, EXEMPTION, exemption);
  }

  lockWord(): number {
    return Atomics.load(this.#words, LOCK);
  }

  /** Reserves the lock for `ms`, if the lock word is still `expected`. */
  tryReserve(id: number, expected: number, ms: number): boolean {
    const words = this.#words;
    if (Atomics.compareExchange(words, LOCK, expected, 2 * id) !== expected) return false;
    // A plain store is enough, because safety does not depend on the length.
    words[RESERVED_US] = 1000 * ms;
    return true;
  }

  reservedMs(): number {
    return this.#words[RESERVED_US] / 1000;
  }

  /** Ends the reservation of `id`, if it has one. */
  cancel(id: number): void {
    if (this.#words[LOCK] === 2 * id) Atomics.compareExchange(this.#words, LOCK, 2 * id, FREE);
  }

  /** Returns the counter before this write, or -1 if `id` has lost its reservation. */
  tryBeginWrite(id: number): number {
    const words = this.#words;
    if (Atomics.compareExchange(words, LOCK, 2 * id, 2 * id + WRITING) !== 2 * id) return -1;
    // The counter is odd already if the last writer has died.
    return Atomics.or(words, COUNTER, WRITING);
  }

  /** Releases the lock, and returns the counter after this write. */
  endWrite(): number {
    const words = this.#words;
    const counter = (words[COUNTER] + 1) & COUNTER_MASK;
    // Advance the counter BEFORE the next writer can begin.
    Atomics.store(words, COUNTER, counter);
    Atomics.store(words, LOCK, FREE);
    return counter;
  }

  counter(): number {
    return Atomics.load(this.#words, COUNTER);
  }

  /** Returns the file offset of a recent batch. It is only a hint, and may be wrong. */
  lastBatch(): number {
    return (this.#words[LAST_BATCH] >>> 0) * LONG_BYTES;
  }

  setLastBatch(offset: number): void {
    this.#words[LAST_BATCH] = offset / LONG_BYTES;
  }

  next(): number {
    return Atomics.load(this.#words, NEXT);
  }

  /** Replaces the thread that is next in line, if that is still `expected`. */
  tryReplaceNext(expected: number, id: number): boolean {
    return Atomics.compareExchange(this.#words, NEXT, expected, id) === expected;
  }
}
