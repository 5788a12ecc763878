/** Deep equality for values. Values are decoded from the log, so object identity is meaningless. */
import { isDeepStrictEqual } from 'node:util';
import { classOf } from '../../runtime/objects/values/value-class.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import { repeatedIn } from '../../runtime/objects/values/value-parts.ts';

/** Compares two values like util.isDeepStrictEqual, except that 0 equals -0 at the top level. */
export function isSame(one: unknown, other: unknown): boolean {
  return matcherFor(other)(one);
}

/** Returns a function that compares its argument with `other`. Faster than repeated isSame() calls. */
export function matcherFor(other: unknown): (one: unknown) => boolean {
  const repeated = repeatedIn(other);
  return (one) => {
    if (one === other) return true;
    // isDeepStrictEqual visits an object once per path to it. That is linear only if no object occurs
    // twice, and can be exponential otherwise.
    if (repeated.size === 0) return isDeepStrictEqual(one, other);
    return new Comparison(repeated).isSame(one, other);
  };
}

/**
 * Encodes and decodes a value, which gives a copy in this realm, exactly as the log would return it.
 * Returns undefined if the value cannot be encoded.
 */
export function roundTrip(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  try {
    const bytes = encodeValue([value], 'the value', Role.OPERATION, 1);
    return (decodeValue(bytes) as [unknown])[0];
  } catch {
    return undefined;
  }
}

/** The memoized comparison of two objects, finished or in progress. */
interface Pair {
  /** The result, or undefined if it has to be computed (again). */
  isSame: boolean | undefined;
  /** Whether another comparison has relied on this result, which may have been provisional. */
  isAssumed: boolean;
}

/**
 * Works like util.isDeepStrictEqual, but compares each pair of objects only once, however often it occurs.
 */
class Comparison {
  readonly #repeated: ReadonlySet<object>;
  /** The memoized pairs, keyed first by the repeated object in `other` and then by the object in `one`. */
  readonly #memo = new Map<object, Map<object, Pair>>();
  /** The pairs in the order in which their comparisons started. */
  readonly #pairs: Pair[] = [];

  /** @param repeated The objects that occur more than once in `other`. */
  constructor(repeated: ReadonlySet<object>) {
    this.#repeated = repeated;
  }

  isSame(one: unknown, other: unknown): boolean {
    if (!isObject(one) || !isObject(other)) return Object.is(one, other);
    if (!this.#repeated.has(other)) return this.#hasSameContent(one, other);
    const pair = this.#pairOf(one, other);
    if (pair.isSame !== undefined) {
      pair.isAssumed = true;
      return pair.isSame;
    }
    // To handle cycles, assume that the pair is equal while comparing its contents. If that turns out to be
    // wrong, discard the results that were computed under the assumption.
    pair.isSame = true;
    pair.isAssumed = false;
    const next = this.#pairs.push(pair);
    pair.isSame = this.#hasSameContent(one, other);
    if (!pair.isSame && pair.isAssumed) {
      for (const later of this.#pairs.splice(next)) later.isSame = undefined;
    }
    return pair.isSame;
  }

  #pairOf(one: object, other: object): Pair {
    let pairs = this.#memo.get(other);
    if (pairs === undefined) this.#memo.set(other, (pairs = new Map()));
    let pair = pairs.get(one);
    if (pair === undefined) pairs.set(one, (pair = { isSame: undefined, isAssumed: false }));
    return pair;
  }

  #hasSameContent(one: object, other: object): boolean {
    const found = classOf(one);
    if (found !== classOf(other)) return false;
    switch (found) {
      case 'Object':
      case 'Array':
        return this.#hasSameProperties(one, other);
      case 'Map':
        return this.#hasSameEntries(one as Entries, other as Entries);
      case 'Set':
        return this.#hasSameEntries(entriesOf(one), entriesOf(other));
      default:
        return isDeepStrictEqual(one, other);
    }
  }

  #hasSameProperties(one: object, other: object): boolean {
    const names = Object.keys(one);
    if (names.length !== Object.keys(other).length) return false;
    // Sparse arrays can have the same keys but different lengths.
    if (Array.isArray(one) && one.length !== (other as unknown[]).length) return false;
    const [ones, others] = [one, other] as Record<string, unknown>[];
    return names.every(
      (name) => Object.hasOwn(other, name) && this.isSame(ones[name], others[name]),
    );
  }

  /** Compares the entries of two maps, ignoring their order. */
  #hasSameEntries(one: Entries, other: Entries): boolean {
    if (one.size !== other.size) return false;
    const unmatched: (Entry | undefined)[] = [...other].filter(([key]) => isObject(key));
    let next = 0;
    for (const [key, value] of one) {
      if (!isObject(key)) {
        if (other.has(key) && this.isSame(value, other.get(key))) continue;
        return false;
      }
      const matches = (entry: Entry | undefined): boolean =>
        entry !== undefined && this.isSame(key, entry[0]) && this.isSame(value, entry[1]);
      // Try the same position first, because the order usually matches.
      const at = matches(unmatched[next]) ? next : unmatched.findIndex(matches);
      if (at < 0) return false;
      unmatched[at] = undefined;
      next++;
    }
    return true;
  }
}

type Entry = readonly [key: unknown, value: unknown];
type Entries = ReadonlyMap<unknown, unknown>;

function entriesOf(set: object): Entries {
  return new Map(Array.from(set as Set<unknown>, (one) => [one, undefined]));
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
