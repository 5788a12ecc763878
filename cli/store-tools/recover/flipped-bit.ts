/** Corrects a single flipped bit, which CRC-32 can locate. */

const POLYNOMIAL = 0xedb8_8320;
/**
 * Only this many bytes are corrected. Other damage looks like a flipped bit with a probability of
 * 8 * bytes / 2^32, which is about 1 in 1,600 at this size.
 */
const CORRECTED_BYTES_MAX = 320 * 1024;
/** Up to this size, CRC-32 distinguishes one flipped bit from any two. */
export const UNAMBIGUOUS_BYTES_MAX = 11_450;

export interface FlippedBit {
  /** The index of the byte. */
  readonly at: number;
  readonly mask: number;
}

/**
 * Returns the bit whose change explains why `length` bytes have the checksum `actual` instead of `expected`.
 * Returns undefined if there is no such bit.
 */
export function findFlippedBit(
  length: number,
  actual: number,
  expected: number,
): FlippedBit | undefined {
  if (length > CORRECTED_BYTES_MAX) return undefined;
  // CRC-32 is linear, so the difference depends only on the distance of the bit from the end.
  const difference = actual ^ expected;
  for (let distance = 1, state = 1; distance <= 8 * length; distance++) {
    state = state & 1 ? (state >>> 1) ^ POLYNOMIAL : state >>> 1;
    if (state !== difference) continue;
    const bytes = Math.ceil(distance / 8);
    return { at: length - bytes, mask: 1 << (8 * bytes - distance) };
  }
  return undefined;
}

/**
 * Flips each bit of `bytes` in turn, until `isValid` returns true. Returns the index of the byte that was
 * corrected. Otherwise returns undefined, and leaves the bytes unchanged.
 */
export function tryEachBit(bytes: Uint8Array, isValid: () => boolean): number | undefined {
  for (let bit = 0; bit < 8 * bytes.length; bit++) {
    bytes[bit >> 3] ^= 1 << (bit & 7);
    if (isValid()) return bit >> 3;
    bytes[bit >> 3] ^= 1 << (bit & 7);
  }
  return undefined;
}
