/**
 * Estimates how a change alters the encoded size of an object's state, without applying the change. The cost
 * depends on the operation and the element it touches, never on the size of the object.
 */
import { encodeToRange } from '../values/value-codec.ts';
import { Role } from '../values/value-encoder.ts';

/** The bytes that each object needs in a checkpoint in addition to its state. */
export const OBJECT_BYTES = 200;
/** For a value stored only in the log, the share of its record that counts as data (protocol.md#limit). */
export const LOG_VALUE_WEIGHT = 2 / 3;
/**
 * The growth of an operation that must be accepted even at the data limit, although it may free nothing. The
 * limit never rejects a negative growth.
 */
export const ALWAYS_ALLOWED = -1;
/** The growth of a bulk removal whose size is too expensive to compute. */
export const FREES_UNKNOWN = Number.NEGATIVE_INFINITY;

/** The position assumed for a change that has not been appended yet. It is encoded in five bytes. */
export const TYPICAL_POSITION = 2 ** 20;

/** The bytes of an update record with one key, excluding the key and the operation. */
const RECORD_HEADER_BYTES = 17;
/**
 * elementSize() assumes that elements share at most this many bytes of property names. A longer list of names
 * is probably data, as in a dictionary, and differs between elements. Such a list must count toward the
 * data limit (protocol.md#limit).
 */
const SHARED_NAMES_BYTES_MAX = 256;

/** @internal The hooks are keyed by symbols, so that they cannot collide with an application's methods. */
export const GROWTH_OF = Symbol();
/** @internal */
export const ELEMENT_COUNT = Symbol();
/** @internal */
export const NEXT_DEADLINE = Symbol();
/** @internal */
export const DUE_OPERATIONS = Symbol();
/** @internal */
export const SESSION_ENDS = Symbol();
/** @internal */
export const FORGET_NAMES = Symbol();
/** @internal */
export const HAS_ENTRY_KEYS = Symbol();

/**
 * The earlier updates in the same entry that remove data under the same key: their number, and the bytes that
 * they free. The view has not applied them yet when the growth is estimated.
 */
export interface EarlierRemovals {
  readonly count: number;
  readonly bytes: number;
}

/** @internal The hooks that built-in objects implement for the corresponding methods of Player. */
export interface SizeHooks {
  /** A built-in class that overrides apply() must override this method too: see canEstimateGrowth(). */
  [GROWTH_OF]?(operation: unknown, earlier?: EarlierRemovals): number;
  [ELEMENT_COUNT]?(): number;
  [NEXT_DEADLINE]?(): number;
  [DUE_OPERATIONS]?(now: number, count: number): [key: unknown, operation: unknown][];
  [SESSION_ENDS]?(): [session: number, operation: unknown][];
  [FORGET_NAMES]?(): unknown;
  [HAS_ENTRY_KEYS]?(): boolean;
}

/**
 * Returns true if the class that defines apply() also defines GROWTH_OF. An inherited estimate is not used,
 * because a subclass that overrides apply() may store anything.
 */
export function canEstimateGrowth(object: object): boolean {
  let prototype = object;
  while (!Object.hasOwn(prototype, 'apply')) prototype = Object.getPrototypeOf(prototype);
  return Object.hasOwn(prototype, GROWTH_OF);
}

/**
 * Returns the bytes that count against the data limit.
 * @param states The size of the encoded state of each object.
 * @param logValueBytes The total size of the values that are stored only in the log.
 */
export function dataBytesOf(states: Iterable<number>, logValueBytes = 0): number {
  let sum = Math.ceil(LOG_VALUE_WEIGHT * logValueBytes);
  for (const bytes of states) sum += bytes + OBJECT_BYTES;
  return sum;
}

/** Returns the size of a value that is encoded on its own. */
export function encodedSize(value: unknown, role: Role = Role.VALUE): number {
  const { start, end } = encodeToRange(value, 'a value', role, 0);
  return end - start;
}

/**
 * The size of an element in a slice of a state. A slice stores each list of property names once, so this
 * assumes that an earlier element has the same names, and measures the second of two copies.
 */
export function elementSize(element: unknown): number {
  const once = encodedSize([element], Role.SLICE);
  const repeated = encodedSize([element, element], Role.SLICE) - once;
  return Math.max(repeated, once - 1 - SHARED_NAMES_BYTES_MAX);
}

/** The total size of these elements in slices. */
export function elementsSize(elements: readonly unknown[]): number {
  return elements.reduce<number>((sum, element) => sum + elementSize(element), 0);
}

/** The growth when one value replaces another: exactly 0 if their encoded sizes are equal. */
export function overwriteGrowth(before: unknown, after: unknown): number {
  return encodedSize(after) - encodedSize(before);
}

/** The weighted size of the record that stores a value only in the log. */
export function logValueSize(key: unknown, operation: unknown): number {
  const bytes = RECORD_HEADER_BYTES + encodedSize(key) + encodedSize(operation);
  return Math.ceil(LOG_VALUE_WEIGHT * bytes);
}
