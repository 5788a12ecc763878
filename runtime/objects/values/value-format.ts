/**
 * The binary format of values. The first byte is a tag that determines what follows:
 *
 *   1nnnnnnn  an integer from 0 to 127
 *   01nnnnnn  a string of n ASCII characters
 *   0011nnnn  an array of n values
 *   OBJECT    count · property names as strings · values in the same order
 *   SHAPED    the number of an earlier list of property names in this value · values
 *   REFERENCE the number of an earlier object in this value
 *   others    see the constants below
 *
 * Lists of property names, and objects, are each numbered from 0 in order of appearance. These
 * numbers and all counts are unsigned LEB128: seven bits per byte, lowest first, with the high bit set if
 * more bytes follow. All other numbers are little-endian. The bytes depend only on the value, including the
 * order of its properties and which objects it repeats, and not on the thread or on what was encoded before.
 *
 * The format is permanent: every later version must be able to read it. Tag 0 is invalid. The unused tags
 * below 0x30 are reserved, and indicate data from a later version.
 */
export const UNDEFINED = 1;
export const NULL = 2;
export const FALSE = 3;
export const TRUE = 4;
/** Signed integers of 16 and 32 bits. */
export const SHORT_INTEGER = 5;
export const INTEGER = 6;
/** A 64-bit float. NaN has one canonical encoding. */
export const DOUBLE = 7;
/** A signed 64-bit bigint. */
export const BIGINT = 8;
/** The magnitude of a larger bigint, as a string of hexadecimal digits. */
export const LARGE_BIGINT = 9;
export const NEGATIVE_LARGE_BIGINT = 10;
/** Byte count · bytes in ASCII, UTF-8, or UTF-16 (for a string with a lone surrogate), respectively. */
export const ASCII_TEXT = 11;
export const TEXT = 12;
export const BROKEN_TEXT = 13;
/** Count · values. */
export const LONG_ARRAY = 14;
/** A missing element of a sparse array. */
export const HOLE = 15;
export const OBJECT = 16;
export const SHAPED = 17;
/** Count · alternating keys and values. */
export const MAP = 18;
/** Count · values. */
export const SET = 19;
/** Milliseconds since the epoch, in the form of a DOUBLE. */
export const DATE = 20;
/** Source · flags, both as strings. */
export const REG_EXP = 21;
/** Index into BYTE_CLASSES · byte count · bytes. */
export const BYTES = 22;
export const REFERENCE = 23;
/** The first byte of an encoding that contains a REFERENCE. Without it, the decoder numbers no objects. */
export const WITH_REFERENCES = 24;
/**
 * The Temporal classes, since format 5. Their fields follow as values (temporal-fields.ts). Like primitives,
 * these objects are written in full each time, and have no number.
 */
export const INSTANT = 25;
export const PLAIN_DATE = 26;
export const PLAIN_TIME = 27;
export const PLAIN_DATE_TIME = 28;
export const ZONED_DATE_TIME = 29;
export const DURATION = 30;

/**
 * The tags that hold a length or an integer in their low bits. Each maximum is also the mask of those bits.
 */
export const SHORT_ARRAY = 0x30;
export const SHORT_ARRAY_MAX = 0x0f;
export const SHORT_TEXT = 0x40;
export const SHORT_TEXT_MAX = 0x3f;
export const SMALL_INTEGER = 0x80;
export const SMALL_INTEGER_MAX = 0x7f;

/** SHAPED can refer to at most this many lists of property names, the first ones in the value. */
export const SHAPES_MAX = 128;

/** The index of each class is stored in encoded values, so add new classes only at the end. */
export const BYTE_CLASSES = [
  'ArrayBuffer',
  'Buffer',
  'DataView',
  'Int8Array',
  'Uint8Array',
  'Uint8ClampedArray',
  'Int16Array',
  'Uint16Array',
  'Int32Array',
  'Uint32Array',
  'Float32Array',
  'Float64Array',
  'BigInt64Array',
  'BigUint64Array',
  'Float16Array',
] as const;

/**
 * The range [start, end) of a buffer. The bytes in the range never change before releaseRange(). This is
 * used instead of a subarray, whose creation would cost as much as encoding a short value.
 */
export interface EncodedBytes {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}
