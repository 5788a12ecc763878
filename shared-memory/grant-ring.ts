/**
 * A ring that records the stream to which each recent position was granted, in one word per position. It
 * lets a thread skip the entries of other streams without reading them.
 *
 *   UNKNOWN (0)     the entry has several streams, or the tail was moved past the position without a grant
 *   NO_STREAM (-1)  the entry has no stream
 *   stream + 1      the entry has exactly this stream (the sum overflows for the highest stream id)
 *
 * A position is recorded under the sequencer's lock, BEFORE the tail passes it. Its word is reused one lap
 * later, so AFTER its loads a reader must check that the tail is less than a lap ahead
 * (SequencerMemory.nextCandidate).
 */
import { STREAM_MASK } from './stream-header.ts';

const UNKNOWN = 0;
const NO_STREAM = -1;

export interface StreamSet {
  has(stream: number): boolean;
}

export class GrantRing {
  readonly #words: Int32Array;
  readonly #mask: number;
  readonly length: number;

  /** The length of `words` must be a power of two. */
  constructor(words: Int32Array) {
    this.#words = words;
    this.#mask = words.length - 1;
    this.length = words.length;
  }

  /**
   * Records that `position` is granted to the first `count` of `streams`. Pairs with the load in
   * nextCandidate().
   */
  record(position: number, streams: ArrayLike<number>, count: number): void {
    let word = NO_STREAM;
    if (count > 0) word = count === 1 ? (streams[0] + 1) | 0 : UNKNOWN;
    Atomics.store(this.#words, position & this.#mask, word);
  }

  /** Marks the positions in [from, to) as UNKNOWN. */
  forget(from: number, to: number): void {
    for (let at = Math.max(from, to - this.length); at < to; at++) {
      Atomics.store(this.#words, at & this.#mask, UNKNOWN);
    }
  }

  /** Implements SequencerMemory.nextCandidate(), which also validates the result against the tail. */
  nextCandidate(streams: StreamSet, from: number, to: number): number {
    // Remember the last stream skipped, because consecutive positions often belong to the same stream.
    let skipped = NO_STREAM;
    for (let at = from; at < to; at++) {
      const word = Atomics.load(this.#words, at & this.#mask);
      if (word === skipped || word === NO_STREAM) continue;
      if (word === UNKNOWN || streams.has((word - 1) & STREAM_MASK)) return at;
      skipped = word;
    }
    return to;
  }
}
