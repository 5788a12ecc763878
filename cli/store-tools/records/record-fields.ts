/** Finds the field that `--key` or `--type` names, which may be nested in a JSON record. */
import { namesOf, pathOf } from '../../../tango-objects/indexes/field-paths.ts';
import { type Fields, showFlag } from './record.ts';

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
