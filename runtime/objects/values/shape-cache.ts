/**
 * A cache of recently decoded lists of property names. The records of an application have few different
 * lists, and comparing the bytes of a list is cheaper than decoding its names.
 *
 * Benchmark: `tangolog bench checkpoints`, row "played, object values".
 */

/** The property names of an object. */
export interface Shape {
  readonly names: readonly string[];
  /** False if any name is also a property of Object.prototype, such as `__proto__` or `constructor`. */
  readonly isPlain: boolean;
  /** Whether the names are interned strings, which V8's inline caches compare by identity. */
  readonly isInterned: boolean;
}

export interface CachedShape {
  readonly shape: Shape;
  /** The count and the names, as they follow an OBJECT tag. */
  readonly encoded: Uint8Array;
}

/** Longer lists bypass the cache. */
const LIST_BYTES_MAX = 512;
const CACHE_SLOTS = 64;
/** Caching a list costs as much as decoding it several times, so lists that never recur must rarely do so. */
const MISSES_PER_ADMISSION = 31;

/** A hash table without chaining: a list replaces the previous list in its slot. */
const cache: (CachedShape | undefined)[] = new Array(CACHE_SLOTS).fill(undefined);
let misses = 0;

/** Returns the shape of objects with these property names. */
export function shapeOf(names: readonly string[]): Shape {
  // Object.keys() returns interned strings.
  const interned = names.map((name) => Object.keys({ [name]: 0 })[0]);
  const isPlain = !names.some((name) => name in Object.prototype);
  return { names: interned, isPlain, isInterned: true };
}

/** Returns the cached list that starts at `start` and ends by `limit`, or undefined if there is none. */
export function findShape(bytes: Buffer, start: number, limit: number): CachedShape | undefined {
  const cached = cache[slotOf(bytes, start)];
  if (cached === undefined) return undefined;
  const { encoded } = cached;
  const { length } = encoded;
  if (length > limit - start) return undefined;
  for (let i = 0; i < length; i++) if (bytes[start + i] !== encoded[i]) return undefined;
  return cached;
}

/** Offers the cache the `names` that were decoded from bytes [start, end). */
export function offerShape(bytes: Buffer, start: number, end: number, names: string[]): void {
  if (end - start > LIST_BYTES_MAX || ++misses < MISSES_PER_ADMISSION) return;
  misses = 0;
  const encoded = new Uint8Array(bytes.subarray(start, end));
  cache[slotOf(bytes, start)] = { shape: shapeOf(names), encoded };
}

/** Hashes the number of names, and the length and first character of the first name. */
function slotOf(bytes: Buffer, start: number): number {
  const count = bytes[start];
  return count === 0
    ? 0
    : (count * 11 + bytes[start + 1] * 5 + bytes[start + 2]) & (CACHE_SLOTS - 1);
}
