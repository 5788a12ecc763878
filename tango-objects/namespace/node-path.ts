/** Validates and manipulates node paths, following ZooKeeper's rules. */
import { invalid } from '../../common/arguments.ts';

export const ROOT = '/';
/** The minimum number of digits in the suffix of a sequential node. */
const DIGITS = 10;
/**
 * In characters, including a sequential suffix. The limit leaves space for the prefix of a conflict key.
 * docs/guides/namespace.md states it.
 */
const PATH_LENGTH_MAX = 65_000;
const ENDS_IN_NUMBER = new RegExp(`\\d{${DIGITS}}$`);

/**
 * Returns the path, or throws ERR_INVALID_ARGUMENT. A valid path is absolute, has `/` between its names and
 * no trailing `/`, and has at most PATH_LENGTH_MAX characters. A name must not be empty, `.` or `..`. The
 * forbidden UTF-16 code units are U+0000 – U+001F, U+007F – U+009F, U+D800 – U+F8FF and U+FFF0 – U+FFFF.
 * They include the surrogates, so no character beyond U+FFFF is allowed.
 */
export function checkPath(path: unknown): string {
  if (typeof path !== 'string' || !path.startsWith(ROOT)) {
    throw invalid('path', path, 'an absolute path');
  }
  if (path.length > PATH_LENGTH_MAX) {
    throw invalid('path.length', path.length, `at most ${PATH_LENGTH_MAX}`);
  }
  if (path === ROOT) return path;
  for (const name of path.slice(1).split('/')) {
    if (name === '' || name === '.' || name === '..') {
      throw invalid('path', path, 'a path without "//", ".", ".." or a trailing "/"');
    }
  }
  for (let i = 0; i < path.length; i++) {
    if (!isAllowed(path.charCodeAt(i))) {
      throw invalid('path', path, `a path without the forbidden character at index ${i}`);
    }
  }
  return path;
}

/** Checks the path of a sequential node before its number is appended. Such a path may end in `/`. */
export function checkSequentialPath(path: unknown): string {
  if (typeof path !== 'string') throw invalid('path', path, 'an absolute path');
  checkPath(numbered(path, 0));
  return path;
}

function isAllowed(unit: number): boolean {
  if (unit <= 0x1f || (unit >= 0x7f && unit <= 0x9f)) return false;
  return unit < 0xd800 || (unit > 0xf8ff && unit < 0xfff0);
}

/** Returns the parent's path. The parent of the root is the root. */
export function parentOf(path: string): string {
  const slash = path.lastIndexOf('/');
  return slash <= 0 ? ROOT : path.slice(0, slash);
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

export function childOf(path: string, name: string): string {
  return path === ROOT ? ROOT + name : `${path}/${name}`;
}

/** Appends the number of a sequential node to its path. */
export function numbered(path: string, number: number): string {
  return path + String(number).padStart(DIGITS, '0');
}

/** Whether this can be the path of a sequential node. */
export function isNumbered(path: string): boolean {
  return ENDS_IN_NUMBER.test(path);
}

/** Returns the sequential number that follows the number at the end of the path, or 0 if it has no number. */
export function numberAfter(path: string): number {
  return isNumbered(path) ? Number(path.slice(-DIGITS)) + 1 : 0;
}
