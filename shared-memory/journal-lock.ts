/**
 * The write lock of a store's file (protocol.md#write-lock). Its holder may write the next batch. The lock
 * also protects the description of where the file ends.
 *
 *    0 +---------------------------------------------------------------+
 *      | holder: an incarnation or a WriteLockState                    |
 *    4 | wanted: 1 while the journal is waiting for the lock           |
 *    8 +---------------------------------------------------------------+
 *      | 9 doubles: BatchEnd · grant window · segment index and count  |  written by the lock holder
 *      +---------------------------------------------------------------+
 *
 * A "caller" is an application thread that writes a batch itself instead of waking the journal.
 *
 *   JOURNAL ◀──▶ FREE ◀──▶ a caller's incarnation ──┬─ the caller dies ─────────────▶ JOURNAL
 *                                                   ├─ its write fails ─▶ DROPPED ──▶ JOURNAL
 *                                                   ├─ its sync fails ──▶ SYNC_FAILED (final)
 *                                                   └─ the file was replaced ─▶ REPLACED (final)
 *
 * During open(), the owner takes the lock from JOURNAL, and returns it once the open has succeeded. If the
 * disk was too full for the opening batch, it leaves UNOPENED, and the journal writes that batch first.
 *
 * A shared store does not use this lock, and leaves it FREE. Its write lock is in the lock page
 * (protocol.md#lock-page).
 */
import { WRITE_LOCK_OFFSET } from './sequencer-layout.ts';
import { LONG_BYTES } from './words.ts';

/**
 * The special values of the lock word. Any positive value is the incarnation of a holder. After DROPPED or a
 * caller's death, the end of the file that is stored here is invalid, and the journal recovers it from the
 * file.
 */
export const WriteLockState = {
  JOURNAL: 0,
  FREE: -1,
  DROPPED: -2,
  SYNC_FAILED: -3,
  REPLACED: -4,
  UNOPENED: -5,
} as const;

/** Indexes of the two words. */
const [HOLDER, WANTED] = [0, 1];
/** Indexes of the doubles, and their number. The six fields of BatchEnd start at END. */
const [END, WINDOW, SEGMENT, SEGMENTS, END_DOUBLES] = [0, 6, 7, 8, 9];

/** The end of the file, where the next batch is appended. */
export interface BatchEnd {
  /** The byte offset within the last segment. */
  readonly offset: number;
  /** The sequence number of the last batch, or 0 if there is no batch. */
  readonly number: number;
  /** The checksum of the last batch. */
  readonly checksum: number;
  /** The file offset at which the last batch begins. */
  readonly last: number;
  /** The first log position that is not in any batch. */
  readonly mark: number;
  readonly trimMark: number;
}

export class WriteLock {
  readonly #words: Int32Array;
  readonly #end: Float64Array;

  /** `buffer` is the sequencer's buffer. */
  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer, WRITE_LOCK_OFFSET, 2);
    this.#end = new Float64Array(buffer, WRITE_LOCK_OFFSET + LONG_BYTES, END_DOUBLES);
  }

  holder(): number {
    return Atomics.load(this.#words, HOLDER);
  }

  /**
   * Transfers the lock, and returns false if `from` does not hold it. This publishes the end of the file,
   * and pairs with the next holder's transfer().
   */
  transfer(from: number, to: number): boolean {
    return Atomics.compareExchange(this.#words, HOLDER, from, to) === from;
  }

  /** Sets a hint that the journal is waiting. Without it, a busy caller could starve the journal. */
  setWanted(isWanted: boolean): void {
    Atomics.store(this.#words, WANTED, isWanted ? 1 : 0);
  }

  /** True if the lock is free and the journal is not waiting for it, so a caller may take it. */
  get isAvailable(): boolean {
    return this.holder() === WriteLockState.FREE && Atomics.load(this.#words, WANTED) === 0;
  }

  // The members below use plain accesses, so only the holder of the lock may use them.

  get end(): BatchEnd {
    const { 0: offset, 1: number, 2: checksum, 3: last, 4: mark, 5: trimMark } = this.#end;
    return { offset, number, checksum, last, mark, trimMark };
  }

  /** The grant window that the last batch recorded (protocol.md#durable). */
  get window(): number {
    return this.#end[WINDOW];
  }

  /** The index of the segment being written, and the number of segments in the file. */
  get segment(): { readonly index: number; readonly count: number } {
    return { index: this.#end[SEGMENT], count: this.#end[SEGMENTS] };
  }

  setEnd({ offset, number, checksum, last, mark, trimMark }: BatchEnd, window: number): void {
    this.#end.set([offset, number, checksum, last, mark, trimMark, window], END);
  }

  setSegment(index: number, count: number): void {
    this.#end.set([index, count], SEGMENT);
  }
}
