/**
 * Seeded random numbers: sfc32 (Doty-Humphrey's small fast counting generator), 128 bits of state.
 * The same seed and name give the same numbers on every machine.
 *
 *   const random = new Random(seed);
 *   const network = random.fork('network');  // what it draws does not depend on other forks
 */
import { assert } from '../../shared-memory/assert.ts';

const TWO_TO_32 = 0x1_0000_0000;
/** Rounds after which the seed's bits have reached the whole state. */
const WARM_UP_ROUNDS = 15;

export class Random {
  readonly #seed: number;
  readonly #path: string;
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  /** `seed` must be a non-negative safe integer. `path` names the random stream. */
  constructor(seed: number, path = '') {
    assert(Number.isSafeInteger(seed) && seed >= 0, 'a seed must be a non-negative safe integer');
    this.#seed = seed;
    this.#path = path;
    this.#a = hashText(path);
    this.#b = seed | 0;
    this.#c = Math.floor(seed / TWO_TO_32) | 0;
    for (let i = 0; i < WARM_UP_ROUNDS; i++) this.word();
  }

  /** Returns 32 random bits as a signed word. */
  word(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0;
    return sum;
  }

  /** Returns a multiple of 2^-32 in [0, 1). */
  next(): number {
    return (this.word() >>> 0) / TWO_TO_32;
  }

  /** Returns an integer in [0, n). `n` must be from 1 to 2^32. */
  below(n: number): number {
    assert(n >= 1 && n <= TWO_TO_32, 'n must be from 1 to 2^32');
    return Math.floor(this.next() * n);
  }

  /** Returns true with the given probability. It always consumes exactly one random number. */
  chance(probability: number): boolean {
    return this.next() < probability;
  }

  /** Returns a uniformly chosen item of a non-empty list. */
  pick<T>(items: readonly T[]): T {
    assert(items.length > 0, 'the list must not be empty');
    return items[this.below(items.length)];
  }

  /** Returns a log-uniform number in [low, high], so each order of magnitude is equally likely. */
  logarithmic(low: number, high: number): number {
    assert(low > 0 && low <= high, 'the range must be positive and not empty');
    return low * (high / low) ** this.next();
  }

  /** Returns an exponentially distributed number with the given mean. */
  exponential(mean: number): number {
    return -mean * Math.log(1 - this.next());
  }

  /**
   * Returns an independent stream. It depends only on the seed and the path of names, so the numbers drawn
   * from one stream never affect another.
   */
  fork(name: string): Random {
    return new Random(this.#seed, `${this.#path}/${name}`);
  }
}

/** FNV-1a over the UTF-16 units, with a final mix. */
function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}
