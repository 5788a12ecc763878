/** Converts values to plain JSON and to CSV cells, which other tools read (docs/guides/exporting.md). */

import { show } from '../../../common/arguments.ts';
import type { Cell } from '../../../common/text/csv.ts';
import { temporalClassOf } from '../../../runtime/objects/values/value-class.ts';
import { temporalText } from '../../../tango-objects/export/temporal-text.ts';
import { type Fields, inputError } from './record.ts';

/** The row of the value, followed by the objects that contain the value. */
type Path = readonly [row: Fields, ...unknown[]];

export function toCell(value: unknown, path: Path): Cell {
  if (typeof value === 'number' || typeof value === 'bigint') return { written: digitsOf(value) };
  const plain = simplified(value);
  return typeof plain === 'string' ? plain : plain === null ? undefined : toPlainJson(value, path);
}

function toPlainJson(value: unknown, outer: Path): string {
  const plain = simplified(value);
  if (typeof plain === 'number') return digitsOf(plain);
  if (typeof plain !== 'object' || plain === null) return JSON.stringify(plain);
  if (outer.includes(value))
    throw inputError(`a value contains itself: key=${show(outer[0].key)}; export without --map`);
  const path: Path = [...outer, value];
  if (!Array.isArray(plain)) return toJsonObject(Object.entries(plain), path);
  return `[${Array.from(plain, (item) => toPlainJson(item, path)).join()}]`;
}

/** Retains the order of the fields. An object would put a name such as `2026` first. */
export function toJsonObject(fields: [string, unknown][], outer: Path): string {
  const defined = fields.filter(([, value]) => value !== undefined);
  return `{${defined.map(([name, value]) => `${JSON.stringify(name)}:${toPlainJson(value, outer)}`)}}`;
}

/** Replaces a value that JSON lacks, but not the values inside it. */
function simplified(value: unknown): unknown {
  if (typeof value === 'bigint' || value instanceof RegExp) return String(value);
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value);
  if (typeof value !== 'object') return value ?? null;
  if (value instanceof Date) return value.toJSON();
  if (value !== null && temporalClassOf(value)) return temporalText(value);
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof ArrayBuffer) return Buffer.from(value).toString('base64');
  if (!ArrayBuffer.isView(value)) return value;
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64');
}

/** String() would pad a large integer with zeros, which a reader of exact integers takes literally. */
function digitsOf(value: number | bigint): string {
  const isLarge = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER;
  return isLarge ? value.toExponential() : Object.is(value, -0) ? '-0' : String(value);
}
