/** Parses the paths of a field index, and reads them from a value (docs/reference/objects.md#field-paths). */
import { invalid } from '../../common/arguments.ts';

/** One path, or several whose values form an array. */
export type Paths = string | readonly string[];

/** A JSON string, or any other text without a dot. */
const NAME = /"(?:[^"\\]|\\.)*"|[^."][^.]*/g;
const EXPECTED = `a field path, such as 'address.city', or '"a.b"' for a name with a dot`;

/** Returns the same paths, with quotes only where they are needed. Throws ERR_INVALID_ARGUMENT. */
export function normalizePaths(what: string, paths: unknown): Paths {
  if (!Array.isArray(paths)) return pathOf(namesOf(what, paths));
  if (paths.length === 0) throw invalid(what, paths, 'an array of at least one field path');
  return Array.from(paths, (path, i) => pathOf(namesOf(`${what}[${i}]`, path)));
}

/** Returns a function that reads the paths as `?.` would, but only from own properties. */
export function readerOf(paths: Paths): (value: unknown) => unknown {
  const all = [paths].flat().map((path) => namesOf('path', path));
  if (typeof paths === 'string') return (value) => read(value, all[0]);
  return (value) => {
    const fields: unknown[] = [];
    for (let i = 0; i < all.length; i++) fields.push(read(value, all[i]));
    return fields;
  };
}

/** Returns a text for people, such as `[last, first]`. Different paths may have the same text. */
export function showPaths(paths: Paths): string {
  return typeof paths === 'string' ? paths : `[${paths.join(', ')}]`;
}

function read(value: unknown, names: readonly string[]): unknown {
  let found = value;
  for (let i = 0; i < names.length; i++) {
    if (found === undefined || found === null || !Object.hasOwn(found, names[i])) return undefined;
    found = (found as Record<string, unknown>)[names[i]];
  }
  return found;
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
