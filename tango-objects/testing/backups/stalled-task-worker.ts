/** The pool task of slow-targets.test.ts. */
import { readFile } from 'node:fs/promises';

/** Reads a named pipe that is never written, which stalls like a call on a dead mount. */
export function read(_tango: unknown, pipe: string): Promise<Buffer> {
  return readFile(pipe);
}
