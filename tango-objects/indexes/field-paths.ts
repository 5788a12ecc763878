/** Parses the paths of a field index, and reads them from a value (docs/reference/objects.md#field-paths). */
import { invalid } from '../../common/arguments.ts';

/** One path, or several whose values form an array. */
export type Paths = string | readonly string[];

type Names = readonly string[];

/** A JSON string, or any other text without a dot. */
const NAME = /"(?:[^"\\]|\\.)*"|[^."][^.]*/g;
const EXPECTED = `a field path, such as 'address.city', or '"a.b"' for a name with a dot`;

/** Returns the same paths, with quotes only where they are needed. Throws ERR_INVALID_ARGUMENT. */
export function normalizePaths(what: string, paths: unknown): Paths {
  if (!Array.isArray(paths)) return pathOf(namesOf(what, paths));
  if (paths.length === 0) throw invalid(what, paths, 'an array of at least one field path');
  return Array.from(paths, (path, i) => pathOf(namesOf(`${what}[${i}]`, path)));
}

/**
 * Returns a function that reads the paths as `?.` would, except that an inherited method is a missing field.
 * If a path names a field of an array's elements, the function throws a message.
 */
export function readerOf(paths: Paths): (value: unknown) => unknown {
  const all = [paths].flat().map((path) => namesOf('path', path));
  // An index may fail for every entry, so each text is built once, and has no stack.
  const texts = new Map<Names, string>();
  const onArray = (names: Names, at: number): void => {
    throw texts.getOrInsertComputed(names, () => describeArrayPath(names, at));
  };
  if (typeof paths === 'string') return (value) => read(value, all[0], onArray);
  return (value) => {
    const fields: unknown[] = [];
    for (let i = 0; i < all.length; i++) fields.push(read(value, all[i], onArray));
    return fields;
  };
}

/** Returns a text for people, such as `[last, first]`. Different paths may have the same text. */
export function showPaths(paths: Paths): string {
  return typeof paths === 'string' ? paths : `[${paths.join(', ')}]`;
}

function read(value: unknown, names: Names, onArray: (names: Names, at: number) => void): unknown {
  let found = value;
  for (let i = 0; i < names.length; i++) {
    if (found === undefined || found === null) return undefined;
    const field = fieldOf(found, names[i]);
    if (field === undefined && isFieldOfElement(found, names[i])) onArray(names, i);
    found = field;
  }
  return found;
}

/** Reads an own property, or an inherited property such as the getter of a class. */
function fieldOf(value: unknown, name: string): unknown {
  const field = (value as Record<string, unknown>)[name];
  if (field === undefined || Object.hasOwn(value as object, name)) return field;
  return typeof field === 'function' || name in Object.prototype ? undefined : field;
}

/** Whether `value` is an array or a set with an element that has the field. A number selects an element. */
function isFieldOfElement(value: unknown, name: string): boolean {
  if (!(Array.isArray(value) || value instanceof Set) || /^\d+$/.test(name)) return false;
  for (const one of value)
    if (typeof one === 'object' && one && fieldOf(one, name) !== undefined) return true;
  return false;
}

/** @param at The number of names that lead to the array. */
function describeArrayPath(names: Names, at: number): string {
  const steps = names.map((name) =>
    /^[a-z_$][\w$]*$/i.test(name) ? `?.${name}` : `?.[${JSON.stringify(name)}]`,
  );
  // Each later field may be an array too.
  const fields = steps.slice(at).map((step) => `.flatMap((one) => one${step})`);
  const remedy = `{ each: (value) => [...(value${steps.slice(0, at).join('')} ?? [])]${fields.join('')} }`;
  return `a field path does not search arrays: path=${pathOf(names)}; use a function, such as ${remedy}`;
}

/** Splits a path into property names. Throws ERR_INVALID_ARGUMENT. */
export function namesOf(what: string, path: unknown): string[] {
  const names = typeof path === 'string' ? path.match(NAME) : null;
  if (names === null || names.join('.') !== path) throw invalid(what, path, EXPECTED);
  try {
    return names.map((name) => (name.startsWith('"') ? JSON.parse(name) : name));
  } catch {
    throw invalid(what, path, 'a path in which each quoted name is a JSON string');
  }
}

export function pathOf(names: readonly string[]): string {
  return names.map((name) => (/^$|^"|\./.test(name) ? JSON.stringify(name) : name)).join('.');
}
