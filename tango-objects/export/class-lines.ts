/**
 * The interfaces through which each object type is exported as lines of JSON and imported again
 * (docs/reference/format.md). In this folder, "class" means an object type, as in the `class` field
 * of a line.
 */
import { nearestWord } from '../../common/arguments.ts';
import type { ObjectType } from '../../runtime/objects/base/object-type.ts';
import type { Snapshot } from '../../runtime/objects/history/history.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { Tango } from '../../runtime/tango.ts';
import type { EntryTable } from '../tables/entry-table.ts';

/** The decoded properties of a line, apart from `object` and `class`. */
export type Fields = Readonly<Record<string, unknown>>;

export type LineSource = Iterable<Fields> | AsyncIterable<Fields>;

/** The result of importLine() for an element that is not imported because its deadline has passed. */
export const EXPIRED = Symbol('expired');

/** Receives the lines of one object during an import. */
export interface ObjectImporter {
  /**
   * Imports one line. Returns a promise that resolves once the change is in the log, or EXPIRED, or
   * undefined if the importer only records the line in memory. Throws or rejects if the line is invalid.
   *
   * @param nowMs The current time in milliseconds since 1970.
   */
  importLine(fields: Fields, nowMs: number): unknown;
  /** Called after the object's last line. */
  end?(): void;
  /** Returns messages about lines that the object has not retained. Called after end(). */
  losses?(): string[];
  /** Returns messages about lines that may be misleading. Called after end(). */
  notes?(): string[];
}

/** Provides the state of objects at one log position. */
export type ObjectSource = Pick<Snapshot, 'replayed' | 'recorded'>;

export interface Inspected {
  /** The number of elements, and the object's size in a checkpoint. Either is undefined if it is unknown. */
  readonly count: number | undefined;
  readonly bytes: number | undefined;
  /** The table from which the object starts, if it has one. */
  readonly table: EntryTable | undefined;
}

/** Inspects, exports and imports the objects of one class. */
export interface ClassLines {
  /** The type with which an export opens the object. Absent for an application's own class. */
  readonly type?: ObjectType<unknown>;
  inspect(snapshot: Snapshot, object: NamedObject): Promise<Inspected>;
  /** Returns the fields of the object's lines. An empty collection may have none. */
  read(source: ObjectSource, object: NamedObject): Promise<LineSource>;
  /** Creates an object, and returns the importer for its lines. */
  beginImport(tango: Tango, name: string): Promise<ObjectImporter>;
}

/** Thrown for a line that cannot be imported. The message gives the reason. */
export class LineError extends Error {}

/** The line format of one built-in type: `lines` exports an object, and `createImporter` imports it. */
export interface ViewLines<O> {
  /** The options with which an import opens the object. */
  readonly options?: unknown;
  /** The fields that hold milliseconds since 1970. An import checks them for a wrong unit. */
  readonly timeFields: readonly string[];
  /** Counts the elements for `tangolog inspect`. The default is the type descriptor's countElements. */
  count?(object: O): number;
  lines(object: O): LineSource;
  createImporter(object: O, tango: Tango): ObjectImporter;
  /** The subclass with which an import opens the object, if the import needs extra methods. */
  readonly importType?: ObjectType<O>;
}

/**
 * Throws LineError if a field in `required` is missing, or if a field is in neither `required` nor
 * `optional`.
 */
export function checkFields(
  fields: Fields,
  required: readonly string[],
  optional: readonly string[] = [],
): void {
  const known = [...required, ...optional];
  const unknownField = Object.keys(fields).find((name) => !known.includes(name));
  if (unknownField !== undefined) {
    const near = nearestWord(unknownField, known);
    const hint =
      near === undefined ? `: the known fields are ${known.join(', ')}` : `: did you mean ${near}?`;
    throw new LineError(`unknown field ${JSON.stringify(unknownField)}${hint}`);
  }
  const missing = required.find((name) => !Object.hasOwn(fields, name));
  if (missing !== undefined) throw new LineError(`${JSON.stringify(missing)} is missing`);
}

/** Returns a field that must be a non-negative integer, or `fallback` if it is absent. Throws LineError. */
export function countOf(fields: Fields, name: string, fallback?: number): number {
  const value = fields[name] ?? fallback;
  if (Number.isSafeInteger(value) && Number(value) >= 0) return value as number;
  throw new LineError(`${JSON.stringify(name)} must be a non-negative integer`);
}

/**
 * Returns a time field, or `fallback` if it is absent. The time may be fractional, because a job's delay
 * may be fractional. Throws LineError.
 */
export function timeOf(fields: Fields, name: string, fallback?: number): number {
  const time = fields[name] ?? fallback;
  if (typeof time === 'number' && Number.isFinite(time)) return time;
  throw new LineError(`"${name}" must be a time in milliseconds since 1970`);
}
