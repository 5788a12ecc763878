/**
 * Size constants and helpers for 32-bit words and 64-bit words ("longs"). Positions are safe integers (below
 * 2^53) in JavaScript and signed 64-bit words in shared memory. These helpers convert between the two, so
 * that callers need no BigInts.
 */
export const WORD_BYTES = 4;
export const LONG_BYTES = 8;
/** Words that different threads write are placed this far apart, to avoid false sharing. */
export const CACHE_LINE_BYTES = 64;
/** The weight of the high word of a safe integer. */
export const TWO_TO_32 = 0x1_0000_0000;

/** Loads a 64-bit word as a number. Like storeLong(), it is sequentially consistent. */
export function loadLong(longs: BigInt64Array, index: number): number {
  return Number(Atomics.load(longs, index));
}

export function storeLong(longs: BigInt64Array, index: number, value: number): void {
  Atomics.store(longs, index, BigInt(value));
}

/** Atomically sets a 64-bit word to the maximum of its current value and `value`. */
export function raiseLong(longs: BigInt64Array, index: number, value: number): void {
  const wanted = BigInt(value);
  for (;;) {
    const seen = Atomics.load(longs, index);
    if (seen >= wanted || Atomics.compareExchange(longs, index, seen, wanted) === seen) return;
  }
}

/** Like raiseLong(), for a 32-bit word. */
export function raiseWord(words: Int32Array, index: number, value: number): void {
  for (;;) {
    const seen = Atomics.load(words, index);
    if (seen >= value || Atomics.compareExchange(words, index, seen, value) === seen) return;
  }
}

/** Returns the low 32 bits of a safe integer, as a signed word. */
export function lowWord(value: number): number {
  return value | 0;
}

/** Returns the high 21 bits of a non-negative safe integer. */
export function highWord(value: number): number {
  return value < TWO_TO_32 ? 0 : Math.floor(value / TWO_TO_32) | 0;
}

/**
 * Combines the results of lowWord() and highWord(). It avoids the multiplication for small values, because
 * V8 would represent the product as a double, and V8 slows down access to a field that holds both doubles and
 * small integers.
 */
export function joinWords(low: number, high: number): number {
  return high === 0 ? low >>> 0 : high * TWO_TO_32 + (low >>> 0);
}

export function alignUp(value: number, alignment: number): number {
  return Math.ceil(value / alignment) * alignment;
}

export function ceilPowerOfTwo(value: number): number {
  let power = 1;
  while (power < value) power *= 2;
  return power;
}
