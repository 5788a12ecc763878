/** Seeded random numbers and key distributions, so that every run makes the same choices. */

/**
 * How keys are chosen. `zipf` is skewed towards low keys. `strings` is like `uniform`, but `keyAt` converts
 * each key to a string.
 */
export type Distribution = 'uniform' | 'zipf' | 'strings';

const UINT32_LIMIT = 2 ** 32;
/** Scrambles the seed: xorshift is stuck at 0, and nearby seeds would start with similar numbers. */
const SEED_MULTIPLIER = 0x9e37_79b1;
/**
 * The exponent that the Yahoo! Cloud Serving Benchmark (YCSB) uses. Among 10,000 keys, key 0 gets about a
 * tenth of the load.
 */
export const ZIPF_EXPONENT = 0.99;

/** Returns a generator of numbers in [0, 1). Give each client a different non-negative `seed`. */
export function randomOf(seed: number): () => number {
  let state = Math.imul(seed + 1, SEED_MULTIPLIER);
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / UINT32_LIMIT;
  };
}

/** Returns a generator of keys in [0, keys). */
export function keysOf(distribution: Distribution, keys: number, seed: number): () => number {
  const random = randomOf(seed);
  if (distribution !== 'zipf') return () => Math.floor(random() * keys);
  const zipf = zipfOf(keys);
  return () => zipf(random());
}

/** The string keys by index. They are cached, because building a string costs more than a read. */
const textKeys: string[] = [];

/** Returns the key that a store receives for `index`. */
export function keyAt(distribution: Distribution, index: number): number | string {
  if (distribution !== 'strings') return index;
  textKeys[index] ??= `key${index}`;
  return textKeys[index];
}

/** Returns `count` integers in [0, limit). */
export function randomNumbers(count: number, limit: number, seed = 0): Int32Array {
  const next = keysOf('uniform', limit, seed);
  return Int32Array.from({ length: count }, next);
}

/**
 * Returns a function that maps a uniform number in [0, 1) to a Zipf-distributed key in [0, keys). Key 0 is
 * the most likely (Gray et al., SIGMOD 1994). `sum` is the total weight of the keys.
 */
export function zipfOf(keys: number, sum = weightOf(keys)): (number: number) => number {
  const firstTwo = 1 + 2 ** -ZIPF_EXPONENT;
  const power = 1 / (1 - ZIPF_EXPONENT);
  const eta = (1 - (2 / keys) ** (1 - ZIPF_EXPONENT)) / (1 - firstTwo / sum);
  return (number) => {
    if (number * sum < 1) return 0;
    if (number * sum < firstTwo) return 1;
    return Math.min(keys - 1, Math.floor(keys * (eta * number - eta + 1) ** power));
  };
}

function weightOf(keys: number): number {
  let sum = 0;
  for (let rank = 1; rank <= keys; rank++) sum += rank ** -ZIPF_EXPONENT;
  return sum;
}
