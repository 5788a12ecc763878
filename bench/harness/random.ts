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
const ZIPF_EXPONENT = 0.99;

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

/**
 * Returns the key that a store receives for `index`. A string key is cast to `number`, so that the
 * interfaces of the stores need only one key type.
 */
export function keyAt(distribution: Distribution, index: number): number {
  if (distribution !== 'strings') return index;
  textKeys[index] ??= `key${index}`;
  return textKeys[index] as unknown as number;
}

/** Returns `count` integers in [0, limit). */
export function randomNumbers(count: number, limit: number, seed = 0): Int32Array {
  const next = keysOf('uniform', limit, seed);
  return Int32Array.from({ length: count }, next);
}

/**
 * Returns a function that maps a uniform number in [0, 1) to a Zipf-distributed key in [0, keys). Key 0 is
 * the most likely (Gray et al., SIGMOD 1994).
 */
export function zipfOf(keys: number): (number: number) => number {
  const weight = (key: number): number => (key + 1) ** -ZIPF_EXPONENT;
  let sum = 0;
  for (let key = 0; key < keys; key++) sum += weight(key);
  const firstTwo = weight(0) + weight(1);
  const power = 1 / (1 - ZIPF_EXPONENT);
  const eta = (1 - (2 / keys) ** (1 - ZIPF_EXPONENT)) / (1 - firstTwo / sum);
  return (number) => {
    if (number * sum < weight(0)) return 0;
    if (number * sum < firstTwo) return 1;
    return Math.min(keys - 1, Math.floor(keys * (eta * number - eta + 1) ** power));
  };
}
