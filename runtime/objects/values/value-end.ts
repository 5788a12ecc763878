/** Finds the end of an encoded value without decoding it. value-format.ts describes the bytes. */
import { temporalClassAt } from './temporal-fields.ts';
import * as format from './value-format.ts';

/** The bytes that follow a tag, for the tags whose values have a fixed size. */
const FIXED_BYTES = new Map([
  [format.UNDEFINED, 0],
  [format.NULL, 0],
  [format.FALSE, 0],
  [format.TRUE, 0],
  [format.HOLE, 0],
  [format.SHORT_INTEGER, 2],
  [format.INTEGER, 4],
  [format.DOUBLE, 8],
  [format.BIGINT, 8],
  [format.DATE, 8],
]);

/**
 * Returns the offset after the value that starts at `start`. Returns -1 unless the value ends by `end` and
 * can be decoded on its own: it must have no reference, and no tag from a later version.
 * @param allowsObjects If false, plain objects give -1 too. Later values may refer to their property names.
 */
export function endOfValue(
  bytes: Uint8Array,
  start: number,
  end: number,
  allowsObjects: boolean,
): number {
  let at = start;
  /** The number of names in each list of property names so far. */
  const shapes: number[] = [];
  for (let values = 1; values > 0; values--) {
    if (at >= end) return -1;
    const head = bytes[at++];
    if (head >= format.SMALL_INTEGER) continue;
    if (head >= format.SHORT_TEXT) at += head & format.SHORT_TEXT_MAX;
    else if (head >= format.SHORT_ARRAY) values += head & format.SHORT_ARRAY_MAX;
    else if (FIXED_BYTES.has(head)) at += FIXED_BYTES.get(head)!;
    else if (head === format.LARGE_BIGINT || head === format.NEGATIVE_LARGE_BIGINT) values++;
    else if (head === format.REG_EXP) values += 2;
    else if (head >= format.INSTANT && head <= format.DURATION)
      values += temporalClassAt(head)!.fieldCount;
    else {
      if (head === format.BYTES) at++;
      let count = 0;
      for (let unit = 1, byte = 0x80; byte >= 0x80; unit *= 0x80) {
        byte = bytes[at++];
        count += (byte & 0x7f) * unit;
      }
      if (head === format.BYTES || isLongText(head)) at += count;
      else if (head === format.LONG_ARRAY || head === format.SET) values += count;
      else if (head === format.MAP) values += 2 * count;
      else if (head === format.OBJECT && allowsObjects)
        values += 2 * shapes[shapes.push(count) - 1];
      else if (head === format.SHAPED && count < shapes.length) values += shapes[count];
      else return -1;
    }
  }
  return at <= end ? at : -1;
}

/** Whether the tag starts a string whose length follows the tag. */
export function isLongText(head: number): boolean {
  return head >= format.ASCII_TEXT && head <= format.BROKEN_TEXT;
}
