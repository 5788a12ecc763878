/** Finds the fields that flags name, which may be nested, and selects the fields to store. */
import { show } from '../../../common/arguments.ts';
import { namesOf, pathOf } from '../../../tango-objects/indexes/field-paths.ts';
import {
  type Fields,
  type InputRecord,
  type Note,
  type RecordOptions,
  showFlag,
} from './record.ts';

/** `export --map` appends an underscore to these names, because it needs `key` for the key. */
export const KEY_FIELD = /^key_*$/;

/** An object or array, and the name of one of its properties. */
export type Place = readonly [holder: Fields, property: string];

/** Returns undefined if there is no such field. A field with the whole name takes precedence over a path. */
export function placeOf(fields: Fields, name: string): Place | undefined {
  if (Object.hasOwn(fields, name)) return [fields, name];
  let place: Place | undefined;
  for (const step of stepsOf(name)) {
    const holder: unknown = place === undefined ? fields : place[0][place[1]];
    if (typeof holder !== 'object' || !holder || !Object.hasOwn(holder, step)) return undefined;
    place = [holder as Fields, step];
  }
  return place;
}

/** Returns the value to store. It applies `--exported`, `--omit-empty` and `--value`, in this order. */
export function storedValue(record: InputRecord, options: RecordOptions, note: Note): unknown {
  const { exported, omitEmpty, value: name } = options;
  let { fields, property } = record;
  if (property && property.value !== fields) return property.value;
  if (exported || omitEmpty) {
    const pairs = Object.entries(fields).flatMap(([field, value]) => {
      if ((exported && field === 'key') || (omitEmpty && (value ?? '') === '')) return [];
      return [[exported && KEY_FIELD.test(field) ? field.slice(0, -1) : field, value]];
    });
    fields = Object.fromEntries(pairs);
  }
  if (name && Object.hasOwn(fields, name)) return fields[name];
  if (name) note(`records without the field ${show(name)} are stored as objects`);
  return fields;
}

/** Suggests the path of the only property of `value`, as in MongoDB's `{"$oid":…}`, or returns ''. */
export function pathRemedy(name: string, value: unknown, type?: string): string {
  const names = isObject(value) ? Object.keys(value) : [];
  if (names.length !== 1) return '';
  const path = `${name}.${pathOf(names)}`;
  return `; use ${type === undefined ? showFlag('--key', path) : showFlag('--type', `${path}=${type}`)}`;
}

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function stepsOf(name: string): readonly string[] {
  try {
    return name.includes('.') ? namesOf('path', name) : [];
  } catch {
    // A name such as `No.` is not a path.
    return [];
  }
}
