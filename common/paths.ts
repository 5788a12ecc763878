/** Paths from the application or the command line, each of which may be a `file:` URL. */
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { invalid } from './arguments.ts';

/**
 * Converts a `file:` URL, or its text, to a path, and returns any other string unchanged. Throws
 * ERR_INVALID_ARGUMENT for another URL or value.
 */
export function pathOf(name: string, given: unknown): string {
  // Text such as file:///data is also a relative path, and may name an existing store in the folder `file:`.
  if (typeof given === 'string' && (!given.startsWith('file://') || existsSync(given)))
    return given;
  try {
    return fileURLToPath(given as URL);
  } catch {
    throw invalid(name, given, 'a path, or a file: URL of this machine');
  }
}

/** The parser of an argument or option of a command that is a path. */
export function pathArgument(text: string): string {
  return pathOf('path', text);
}
