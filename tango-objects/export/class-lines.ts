/**
 * How the objects of a class are written as lines, and made from them again (docs/operations/store-tools.md).
 */
import { nearestWord } from '../../common/arguments.ts';
import type { ObjectType } from '../../runtime/objects/base/object-type.ts';
import type { Snapshot } from '../../runtime/objects/history/history.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { Tango } from '../../runtime/tango.ts';

/** What a line says beside `object` and `class`, as values. */
export type Fields = Readonly<Record<string, unknown>>;

export type LineSource = Iterable<Fields> | AsyncIterable<Fields>;

/** Returned for an entry that is left out because its deadline has passed. */
export const EXPIRED = Symbol('expired');

/** An object that is imported. */
export interface NewObject {
  /**
   * Takes a line that has fields. Settles once it is in the log, or returns EXPIRED. Throws, or rejects
   * with, what is wrong. `nowMs` is the time since 1970.
   */
  take(fields: Fields, nowMs: number): unknown;
  /** There are no more lines. */
  end?(): void;
}

/** Objects as they are at one position. */
export type ObjectSource = Pick<Snapshot, 'replayed' | 'recorded'>;

export interface ClassLines {
  /** Of the views that are read; missing: the class is not known here. */
  readonly type?: ObjectType<unknown>;
  /** How many elements it has, and the bytes of its state in a checkpoint; undefined: that is unknown. */
  look(at: Snapshot, object: NamedObject): Promise<Record<'count' | 'bytes', number | undefined>>;
  /** Without any lines, the object is empty. */
  read(at: ObjectSource, object: NamedObject): Promise<LineSource>;
  begin(tango: Tango, name: string): Promise<NewObject>;
}

/** A line that cannot be imported: the message says why. */
export class LineError extends Error {}

/** The line format of one built-in type: `lines` exports an object, and `fill` imports it. */
export interface ViewLines<O> {
  /** The options with which an import opens the object. */
  readonly options?: unknown;
  /** The fields that hold milliseconds since 1970. An import checks them for a wrong unit. */
  readonly timeFields: readonly string[];
  /** Default: as `tango.objects()` counts. */
  count?(object: O): number;
  lines(object: O): LineSource;
  fill(object: O, tango: Tango): NewObject;
  /** The class whose views are filled, if it is another one. */
  readonly filled?: ObjectType<O>;
}

/** Throws LineError if a field is missing, or has no meaning. */
export function checkFields(
  fields: Fields,
  needed: readonly string[],
  others: readonly string[] = [],
): void {
  const known = [...needed, ...others];
  const stranger = Object.keys(fields).find((name) => !known.includes(name));
  if (stranger !== undefined) {
    const near = nearestWord(stranger, known);
    const hint = near === undefined ? `: it has ${known.join(', ')}` : `: did you mean ${near}?`;
    throw new LineError(`this line has no ${JSON.stringify(stranger)}${hint}`);
  }
  const missing = needed.find((name) => !Object.hasOwn(fields, name));
  if (missing !== undefined) throw new LineError(`${JSON.stringify(missing)} is missing`);
}

/** Throws LineError. */
export function countOf(fields: Fields, name: string, otherwise?: number): number {
  const value = fields[name] ?? otherwise;
  if (Number.isSafeInteger(value) && Number(value) >= 0) return value as number;
  throw new LineError(`${JSON.stringify(name)} must be an integer from 0 on`);
}

/** Not always an integer: pauses may be parts of a millisecond. Throws LineError. */
export function timeOf(fields: Fields, name: string, otherwise?: number): number {
  const time = fields[name] ?? otherwise;
  if (typeof time === 'number' && Number.isFinite(time)) return time;
  throw new LineError(`"${name}" must be a time in milliseconds since 1970`);
}
