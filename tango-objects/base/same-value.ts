/** Deep equality for values. Values are decoded from the log, so object identity is meaningless. */
import { isDeepStrictEqual } from 'node:util';
import { classOf, temporalClassOf } from '../../runtime/objects/values/value-class.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import { partsOf } from '../../runtime/objects/values/value-parts.ts';
import { isObject } from './stored-value.ts';

/**
 * Compares two values like util.isDeepStrictEqual, except that 0 equals -0 at the top level, and that
 * Temporal objects are compared by their fields.
 */
export function isDeepEqual(actual: unknown, expected: unknown): boolean {
  return matcherFor(expected)(actual);
}

/** Returns a function that compares its argument with `expected`, faster than repeated isDeepEqual(). */
export function matcherFor(expected: unknown): (actual: unknown) => boolean {
  const { repeated, hasTemporal } = partsOf(expected);
  return (actual) => {
    if (actual === expected) return true;
    // isDeepStrictEqual visits an object once per path to it. That is linear only if no object occurs
    // twice, and can be exponential otherwise. It also ignores the fields of Temporal objects.
    if (repeated.size === 0 && !hasTemporal) return isDeepStrictEqual(actual, expected);
    return new Comparison(repeated).isEqual(actual, expected);
  };
}

/**
 * Encodes and decodes a value, so that it can be compared with values from the log. The copy has the
 * prototypes that decoding gives, even if the original came from another realm. Returns undefined for an
 * object that cannot be encoded. A value that is not an object is returned unchanged.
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
  isEqual: boolean | undefined;
  /** Whether another comparison has relied on this result, which may have been provisional. */
  isAssumed: boolean;
}

/**
 * Works like util.isDeepStrictEqual, but compares each pair of objects only once, however often it occurs.
 */
class Comparison {
  readonly #repeated: ReadonlySet<object>;
  /** The memoized pairs, keyed by the repeated object in `expected`, then by the object in `actual`. */
  readonly #memo = new Map<object, Map<object, Pair>>();
  /** The pairs in the order in which their comparisons started. */
  readonly #pairs: Pair[] = [];

  /** @param repeated The objects that occur more than once in `expected`. */
  constructor(repeated: ReadonlySet<object>) {
    this.#repeated = repeated;
  }

  isEqual(actual: unknown, expected: unknown): boolean {
    if (!isObject(actual) || !isObject(expected)) return Object.is(actual, expected);
    if (!this.#repeated.has(expected)) return this.#hasSameContent(actual, expected);
    const pair = this.#pairOf(actual, expected);
    if (pair.isEqual !== undefined) {
      pair.isAssumed = true;
      return pair.isEqual;
    }
    // To handle cycles, assume that the pair is equal while comparing its contents. If that turns out to be
    // wrong, discard the results that were computed under the assumption.
    pair.isEqual = true;
    pair.isAssumed = false;
    const next = this.#pairs.push(pair);
    pair.isEqual = this.#hasSameContent(actual, expected);
    if (!pair.isEqual && pair.isAssumed) {
      for (const later of this.#pairs.splice(next)) later.isEqual = undefined;
    }
    return pair.isEqual;
  }

  #pairOf(actual: object, expected: object): Pair {
    let pairs = this.#memo.get(expected);
    if (pairs === undefined) this.#memo.set(expected, (pairs = new Map()));
    let pair = pairs.get(actual);
    if (pair === undefined) pairs.set(actual, (pair = { isEqual: undefined, isAssumed: false }));
    return pair;
  }

  #hasSameContent(actual: object, expected: object): boolean {
    const className = classOf(actual);
    if (className !== classOf(expected)) return false;
    switch (className) {
      case 'Object':
      case 'Array':
        return this.#hasSameProperties(actual, expected);
      case 'Map':
        return this.#hasSameEntries(actual as Entries, expected as Entries);
      case 'Set':
        return this.#hasSameEntries(entriesOf(actual), entriesOf(expected));
      default:
        return isDeepStrictEqual(comparable(actual), comparable(expected));
    }
  }

  #hasSameProperties(actual: object, expected: object): boolean {
    const names = Object.keys(actual);
    if (names.length !== Object.keys(expected).length) return false;
    // Sparse arrays can have the same keys but different lengths.
    if (Array.isArray(actual) && actual.length !== (expected as unknown[]).length) return false;
    const [actualFields, expectedFields] = [actual, expected] as Record<string, unknown>[];
    return names.every(
      (name) =>
        Object.hasOwn(expected, name) && this.isEqual(actualFields[name], expectedFields[name]),
    );
  }

  /** Compares the entries of two maps, ignoring their order. */
  #hasSameEntries(actual: Entries, expected: Entries): boolean {
    if (actual.size !== expected.size) return false;
    const unmatched: (Entry | undefined)[] = [...expected].filter(([key]) => isObject(key));
    let next = 0;
    for (const [key, value] of actual) {
      if (!isObject(key)) {
        if (expected.has(key) && this.isEqual(value, expected.get(key))) continue;
        return false;
      }
      const matches = (entry: Entry | undefined): boolean =>
        entry !== undefined && this.isEqual(key, entry[0]) && this.isEqual(value, entry[1]);
      // Try the same position first, because the order usually matches.
      const at = matches(unmatched[next]) ? next : unmatched.findIndex(matches);
      if (at < 0) return false;
      unmatched[at] = undefined;
      next++;
    }
    return true;
  }
}

function comparable(value: object): object {
  return temporalClassOf(value)?.fieldsOf(value) ?? value;
}

type Entry = readonly [key: unknown, value: unknown];
type Entries = ReadonlyMap<unknown, unknown>;

function entriesOf(set: object): Entries {
  return new Map(Array.from(set as Set<unknown>, (member) => [member, undefined]));
}
