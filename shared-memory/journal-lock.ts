/**
 * The right to write the next batch of a store's file, and where that file ends (protocol.md#pen).
 *
 *    0 +---------------------------------------------------------------+
 *      | pen · wanted: the journal waits for the pen                   |
 *    8 +---------------------------------------------------------------+
 *      | the end of the file: 9 doubles                                |  the thread with the pen
 *      +---------------------------------------------------------------+
 *
 *   JOURNAL ◀──▶ FREE ◀──▶ a caller's incarnation ──▶ DROPPED, or its thread dies ──▶ JOURNAL
 *                                    └────────────▶ SYNC_FAILED, REPLACED: for ever
 */
import { JOURNAL_PEN_OFFSET } from './sequencer-layout.ts';
import { LONG_BYTES } from './words.ts';

/** Beside incarnations, which start at 1. After DROPPED only the file itself knows where it ends. */
export const Pen = { JOURNAL: 0, FREE: -1, DROPPED: -2, SYNC_FAILED: -3, REPLACED: -4 } as const;

const [PEN, WANTED] = [0, 1];
const [END, WINDOW, SEGMENT, SEGMENTS, COUNT] = [0, 6, 7, 8, 9];

/** What the next batch follows. */
export interface BatchEnd {
  /** In the last segment, from its beginning. */
  readonly offset: number;
  /** Of the last batch; 0: there is none. */
  readonly number: number;
  readonly checksum: number;
  /** Where in the file the last batch begins. */
  readonly last: number;
  /** First position that no batch has. */
  readonly mark: number;
  readonly trimMark: number;
}

export class JournalPen {
  readonly #words: Int32Array;
  readonly #end: Float64Array;

  /** `buffer` is that of the sequencer. */
  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer, JOURNAL_PEN_OFFSET, 2);
    this.#end = new Float64Array(buffer, JOURNAL_PEN_OFFSET + LONG_BYTES, COUNT);
  }

  holder(): number {
    return Atomics.load(this.#words, PEN);
  }

  /** False: `from` does not have it. Publishes the end; pairs with the pass() of the next holder. */
  pass(from: number, to: number): boolean {
    return Atomics.compareExchange(this.#words, PEN, from, to) === from;
  }

  /** Advice: without it, a caller that never pauses would keep the pen from the journal. */
  want(isWanted: boolean): void {
    Atomics.store(this.#words, WANTED, isWanted ? 1 : 0);
  }

  get isOffered(): boolean {
    return this.holder() === Pen.FREE && Atomics.load(this.#words, WANTED) === 0;
  }

  // Plain accesses: everything from here on needs the pen.

  get end(): BatchEnd {
    const { 0: offset, 1: number, 2: checksum, 3: last, 4: mark, 5: trimMark } = this.#end;
    return { offset, number, checksum, last, mark, trimMark };
  }

  /** Of the last batch. */
  get window(): number {
    return this.#end[WINDOW];
  }

  /** The one that is written to, and how many the file has. */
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
