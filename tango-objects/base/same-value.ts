/** Equality of values that have been through the log, where identity means nothing. */
import { isDeepStrictEqual } from 'node:util';
import { classOf } from '../../runtime/objects/values/value-class.ts';
import { decodeValue, encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import { repeatedIn } from '../../runtime/objects/values/value-parts.ts';

/** Positive and negative zero are the same, but not within an object. */
export function isSame(one: unknown, other: unknown): boolean {
  return sameAs(other)(one);
}

/** As isSame, for several values that are compared with the same one. */
export function sameAs(other: unknown): (one: unknown) => boolean {
  const repeated = repeatedIn(other);
  return (one) => {
    if (one === other) return true;
    // It follows every way to a part: as many as there are parts, unless some occur again.
    if (repeated.size === 0) return isDeepStrictEqual(one, other);
    return new Comparison(repeated).isSame(one, other);
  };
}

/** The value as the log returns it, whichever realm made it; undefined: it cannot be stored in the log. */
export function throughLog(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  try {
    const bytes = encodeValue([value], 'the value', Role.OPERATION, 1);
    return (decodeValue(bytes) as [unknown])[0];
  } catch {
    return undefined;
  }
}

/** Two parts that were compared, or are being compared. */
interface Pair {
  /** undefined: it has to be found out again. */
  isSame: boolean | undefined;
  /** Something was found because these two were taken to be the same. */
  isAssumed: boolean;
}

/** Does what util.isDeepStrictEqual does, and compares two parts only once, however often they occur. */
class Comparison {
  readonly #repeated: ReadonlySet<object>;
  /** By the part of the other value, which is a repeated one. */
  readonly #known = new Map<object, Map<object, Pair>>();
  /** In the order in which they were begun. */
  readonly #pairs: Pair[] = [];

  /** `repeated`: the parts that occur in the other value more than once. */
  constructor(repeated: ReadonlySet<object>) {
    this.#repeated = repeated;
  }

  isSame(one: unknown, other: unknown): boolean {
    if (!isObject(one) || !isObject(other)) return Object.is(one, other);
    if (!this.#repeated.has(other)) return this.#hasSame(one, other);
    const pair = this.#pairOf(one, other);
    if (pair.isSame !== undefined) {
      pair.isAssumed = true;
      return pair.isSame;
    }
    // Two parts that contain themselves are the same if nothing in them tells them apart.
    pair.isSame = true;
    pair.isAssumed = false;
    const next = this.#pairs.push(pair);
    pair.isSame = this.#hasSame(one, other);
    if (!pair.isSame && pair.isAssumed) {
      for (const later of this.#pairs.splice(next)) later.isSame = undefined;
    }
    return pair.isSame;
  }

  #pairOf(one: object, other: object): Pair {
    let pairs = this.#known.get(other);
    if (pairs === undefined) this.#known.set(other, (pairs = new Map()));
    let pair = pairs.get(one);
    if (pair === undefined) pairs.set(one, (pair = { isSame: undefined, isAssumed: false }));
    return pair;
  }

  #hasSame(one: object, other: object): boolean {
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
    // An array may end with elements that are missing.
    if (Array.isArray(one) && one.length !== (other as unknown[]).length) return false;
    const [ones, others] = [one, other] as Record<string, unknown>[];
    return names.every(
      (name) => Object.hasOwn(other, name) && this.isSame(ones[name], others[name]),
    );
  }

  /** In any order. */
  #hasSameEntries(one: Entries, other: Entries): boolean {
    if (one.size !== other.size) return false;
    const left: (Entry | undefined)[] = [...other].filter(([key]) => isObject(key));
    let next = 0;
    for (const [key, value] of one) {
      if (!isObject(key)) {
        if (other.has(key) && this.isSame(value, other.get(key))) continue;
        return false;
      }
      const isIt = (entry: Entry | undefined): boolean =>
        entry !== undefined && this.isSame(key, entry[0]) && this.isSame(value, entry[1]);
      // Usually they are in the same order.
      const at = isIt(left[next]) ? next : left.findIndex(isIt);
      if (at < 0) return false;
      left[at] = undefined;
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
