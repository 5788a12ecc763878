/**
 * Stream headers hold the backpointers of a log entry (protocol.md#backpointers). An entry has one header for
 * each of its streams. With K backpointers, a header is 1 + K/2 words: word 0, and then the backpointers in
 * one of two formats.
 *
 *   word 0       stream id (31 bits) · format (1 bit): 0 relative, 1 absolute
 *   relative     K × 16 bits: the distance back to each of the stream's last K entries, latest first
 *   absolute     K/4 × 64 bits: position + 1, or 0 for none; used if even the first distance exceeds 16 bits
 *
 * The distances in a header strictly increase, so no distance is 0, and only the first can be 1. That leaves
 * two values free for cases that the Tango paper does not distinguish:
 *
 *   0 (NONE)      there is no earlier entry
 *   1 (UNKNOWN)   except as the first distance: there is an earlier entry, more than 65,535 positions back
 */
import { highWord, joinWords } from './words.ts';

const DISTANCE_MAX = 0xffff;
const NONE = 0;
const UNKNOWN = 1;
const ABSOLUTE_BIT = 1 << 31;
/** Selects the stream id from the first word of a header. The remaining bit is the format. */
export const STREAM_MASK = 0x7fff_ffff;

/**
 * Writes the header of `stream` for an entry at `position` to `words`, starting at index `at`.
 *
 * The `k` elements of `earlier` from index `first` hold the stream's previous positions, latest first (-1
 * if absent). They are updated in place, so that `position` becomes the latest.
 */
export function linkIntoStream(words: Int32Array, at: number, link: StreamLink): void {
  const { stream, position, earlier, first = 0, k = earlier.length } = link;
  words[at] = stream;
  for (let i = first, word = at, later = position; i < first + k; i += 2) {
    const near = earlier[i];
    const far = earlier[i + 1];
    earlier[i] = later;
    earlier[i + 1] = near;
    later = far;
    const low = near < 0 ? NONE : position - near;
    const high = far < 0 ? NONE : position - far;
    words[++word] =
      (low > DISTANCE_MAX ? UNKNOWN : low) | ((high > DISTANCE_MAX ? UNKNOWN : high) << 16);
  }
  const before = earlier[first + 1];
  if (position - before <= DISTANCE_MAX || before < 0) return;
  words[at] = stream | ABSOLUTE_BIT;
  for (let i = 1; i <= k / 4; i++) {
    words[at + 2 * i - 1] = (earlier[first + i] + 1) | 0;
    words[at + 2 * i] = highWord(earlier[first + i] + 1);
  }
}

/** The arguments of linkIntoStream(). */
interface StreamLink {
  readonly stream: number;
  readonly position: number;
  /** Holds the stream's latest `k` positions, starting at index `first`. */
  readonly earlier: Float64Array;
  readonly first?: number;
  readonly k?: number;
}

export function streamOfHeader(words: Int32Array, at: number): number {
  return words[at] & STREAM_MASK;
}

/** The decoded backpointers of one stream header. Each decode() overwrites them. */
export class Backpointers {
  /**
   * Earlier positions of the stream, latest first. Only the first `count` are valid.
   *
   * This is not a Float64Array, because V8 would load its elements as doubles instead of small integers.
   * Storing such a double in one of playback's position fields would change that field's representation, and
   * V8 would then discard the optimized code of the whole write path.
   */
  readonly positions: number[];
  count = 0;
  /** True when the stream has no entry below the last of `positions`. */
  complete = false;

  constructor(k: number) {
    this.positions = Array.from({ length: k }, () => 0);
  }

  /**
   * Decodes the header at index `at` of the entry at `position`. It tolerates garbage: a pointer that does
   * not strictly decrease ends the list and marks it incomplete, so a walk along the stream cannot loop.
   */
  decode(words: Int32Array, at: number, position: number): void {
    this.count = 0;
    this.complete =
      words[at] < 0
        ? this.#decodeAbsolute(words, at + 1, position)
        : this.#decodeRelative(words, at + 1, position);
  }

  #decodeRelative(words: Int32Array, at: number, position: number): boolean {
    let below = 0;
    for (let i = 0; i < this.positions.length; i++) {
      const distance = (words[at + (i >> 1)] >>> ((i & 1) * 16)) & DISTANCE_MAX;
      if (distance === NONE) return true;
      // This also catches UNKNOWN (1), which is valid only as the first distance.
      if (distance <= below || distance > position) return false;
      below = distance;
      this.positions[this.count++] = position - distance;
    }
    return false;
  }

  #decodeAbsolute(words: Int32Array, at: number, position: number): boolean {
    let above = position;
    for (let i = 0; i < this.positions.length / 4; i++) {
      const earlier = joinWords(words[at + 2 * i], words[at + 1 + 2 * i] & 0x1f_ffff) - 1;
      if (earlier < 0) return true;
      if (earlier >= above) return false;
      above = earlier;
      this.positions[this.count++] = earlier;
    }
    return false;
  }
}
