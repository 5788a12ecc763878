/** `tangolog export --map`: writes one map as CSV or JSON Lines (docs/guides/exporting.md). */

import { setFlagsFromString } from 'node:v8';
import { hint, isPlain, show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { CsvWriter, isEscaped } from '../../../common/text/csv.ts';
import type { NamedObject } from '../../../runtime/objects/hosting/directory.ts';
import type { Tango } from '../../../runtime/tango.ts';
import { classOfObject } from '../../../tango-objects/export/classes.ts';
import { ReplicatedMap } from '../../../tango-objects/map/replicated-map.ts';
import { isHidden } from '../../../tango-objects/monitoring/object-info.ts';
import { exactHeader } from './exported-text.ts';
import { toCell, toJsonObject } from './plain-values.ts';
import { type Fields, inputError, listFields } from './record.ts';
import { KEY_FIELD, placeOf } from './record-fields.ts';

/** The most columns that Excel reads. Records that use ids as field names would have one for each id. */
const COLUMNS_MAX = 16_384;
/** V8 would enlarge its young generation, and may take the rows for long-lived. Each adds a fifth of RSS. */
const SMALL_HEAP = '--semi-space-growth-factor=1 --no-allocation-site-pretenuring';

export interface MapExportOptions {
  readonly map: string;
  readonly format: 'csv' | 'jsonl';
  readonly fields?: readonly string[] | undefined;
  readonly bom?: boolean | undefined;
  readonly escapeFormulas?: boolean | undefined;
}

type Pair = [name: string, value: unknown];
type Entries = Iterable<readonly [key: unknown, value: unknown]>;

/**
 * Throws ERR_NO_OBJECT, ERR_TYPE_MISMATCH or ERR_INVALID_ARGUMENT.
 * @param missing Receives a message if the lines lack some of the map's text.
 */
export async function* recordLines(
  tango: Tango,
  objects: readonly NamedObject[],
  { map, format, fields, bom, escapeFormulas = true }: MapExportOptions,
  notes: Set<string>,
  missing: string[],
): AsyncGenerator<string> {
  if (!process.versions.bun) setFlagsFromString(SMALL_HEAP);
  const rows = rowsOf(await openMap(tango, objects, map), notes);
  if (fields) checkNames(rows(), fields);
  const pairsOf = (row: Fields, names: readonly string[]): Pair[] =>
    names.map((name) => {
      const place = fields || Object.hasOwn(row, name) ? placeOf(row, name) : undefined;
      return [name, place?.[0][place[1]]];
    });
  if (format === 'jsonl') {
    for (const row of rows())
      yield `${toJsonObject(pairsOf(row, fields ?? namesOf([row], Infinity)), [row])}\n`;
    return;
  }
  const csv = new CsvWriter(escapeFormulas);
  let isExact = false;
  const inspect = (row: Fields): Fields => {
    const values = fields ? pairsOf(row, fields).map(([, value]) => value) : Object.values(row);
    isExact ||= values.some(isEscaped);
    return row;
  };
  if (fields && !escapeFormulas) for (const row of rows()) inspect(row);
  const names = fields ?? namesOf(escapeFormulas ? rows() : rows().map(inspect));
  isExact ||= !escapeFormulas && names.some(isEscaped);
  const checked = (line: string, row?: Fields): string => {
    if (line.isWellFormed() || missing.length > 0) return line;
    const place = row ? `the record with key=${show(row.key)}` : 'the header';
    missing.push(`lone surrogates, first in ${place}; --format jsonl retains them`);
    return line;
  };
  yield (bom ? '\ufeff' : '') + checked(isExact ? exactHeader(names) : csv.format([names]));
  for (const row of rows())
    yield checked(csv.format([pairsOf(row, names).map(([, value]) => toCell(value, [row]))]), row);
  if (csv.note) notes.add(csv.note);
}

async function openMap(tango: Tango, all: readonly NamedObject[], name: string): Promise<Entries> {
  const objects = all.filter((object) => !isHidden(object));
  const names = objects.map((one) => one.name);
  if (!names.includes(name)) {
    const remedy = names.length === 0 ? '' : hint(name, names);
    throw new TangoError('ERR_NO_OBJECT', `there is no map ${show(name)}${remedy}`);
  }
  const object = objects[names.indexOf(name)];
  const { type } = classOfObject(object);
  if (!(type?.prototype instanceof ReplicatedMap)) {
    const text = `the object is not a map: name=${show(name)}, class=${object.type}`;
    throw new TangoError('ERR_TYPE_MISMATCH', `${text}; export the store without --map`);
  }
  // This opens a map that has a codec too, and its values are then the encoded bytes.
  return (await tango.hiddenObject(type, name)) as Entries;
}

/** Makes one object of each entry. `import --exported` reverses this (record-fields.ts). */
function rowsOf(entries: Entries, notes: Set<string>): () => Generator<Fields> {
  let valueName: string | undefined;
  const renamed = ([name, value]: [string, unknown]): [string, unknown] => {
    if (!KEY_FIELD.test(name)) return [name, value];
    notes.add(`the records' own field ${show(name)} is written as ${show(`${name}_`)}`);
    return [`${name}_`, value];
  };
  const unusedName = (name = 'value'): string => {
    for (const [, value] of entries)
      if (isPlain(value) && Object.hasOwn(value, name)) return unusedName(`${name}_`);
    return name;
  };
  return function* () {
    for (const [key, value] of entries) {
      if (!isPlain(value)) {
        valueName ??= unusedName();
        notes.add(`values that are not objects are written as the field ${show(valueName)}`);
        yield { key, [valueName]: value };
      } else if (Object.keys(value).some((name) => KEY_FIELD.test(name)))
        yield { key, ...Object.fromEntries(Object.entries(value).map(renamed)) };
      else yield { key, ...value };
    }
  };
}

/** Returns the fields of the rows, in the order of their first occurrence. */
function namesOf(rows: Iterable<Fields>, namesMax = COLUMNS_MAX): string[] {
  const names = new Set(['key']);
  for (const row of rows) {
    for (const name of Object.keys(row)) names.add(name);
    if (names.size > namesMax)
      throw inputError(`the records have over ${namesMax} fields; use --fields or --format jsonl`);
  }
  return [...names];
}

/** Throws if the map has records, but none of them has one of these fields. */
function checkNames(rows: Iterable<Fields>, unseen: readonly string[]): void {
  let known: string | undefined;
  for (const row of rows) {
    unseen = unseen.filter((name) => !placeOf(row, name));
    if (unseen.length === 0) return;
    known ??= `in the first record, ${listFields(unseen[0], Object.keys(row))}`;
  }
  if (known) throw inputError(`no record has the field ${show(unseen[0])} for --fields: ${known}`);
}
