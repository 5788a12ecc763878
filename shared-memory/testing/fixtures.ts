/**
 * Temporary directories and expected errors, for the tests of every layer.
 *
 *     const tango = await open({ directory: temporaryDirectory() });
 *     assert.is(await codeOf(() => tango.map('')), 'ERR_INVALID_ARGUMENT');
 *     assert.is((await errorOf(tango.read(3))).position, 3);
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';

/** A function, which may be async, or the promise that a call has returned. */
type Call = (() => unknown) | PromiseLike<unknown>;

const directories: string[] = [];

/** Creates an empty directory, which is removed with its contents when this thread exits. */
export function temporaryDirectory(): string {
  if (directories.length === 0) process.once('exit', removeDirectories);
  const directory = mkdtempSync(join(tmpdir(), 'tangolog-'));
  directories.push(directory);
  return directory;
}

function removeDirectories(): void {
  for (const directory of directories)
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
}

/**
 * Resolves to the code of the `TangoError` or system error (such as `ENOENT`) with which `call` fails, or to
 * 'none' if it succeeds. Other errors are rethrown.
 */
export function codeOf(call: Call): Promise<string> {
  return run(call).then(() => 'none', expectedCode);
}

/** Like `codeOf`, for a call that must throw synchronously. */
export function codeOfSync(call: () => unknown): string {
  try {
    call();
  } catch (error) {
    return expectedCode(error);
  }
  return 'none';
}

/** Resolves to the `TangoError` with which `call` fails. Rejects if it succeeds or fails in another way. */
export async function errorOf(call: Call): Promise<TangoError> {
  const error = await thrownBy(call);
  if (error instanceof TangoError) return error;
  throw error;
}

/** Resolves to the code and the outcome of the TangoError from `call`, as in 'ERR_CLOSED unknown'. */
export async function codeAndOutcomeOf(call: Call): Promise<string> {
  const { code, outcome } = await errorOf(call);
  return `${code} ${outcome}`;
}

/** Resolves to whatever `call` throws or rejects with. Rejects if it succeeds. */
export async function thrownBy(call: Call): Promise<unknown> {
  try {
    await run(call);
  } catch (error) {
    return error;
  }
  throw new Error('the call succeeded, but an error was expected');
}

async function run(call: Call): Promise<unknown> {
  return typeof call === 'function' ? call() : call;
}

function expectedCode(error: unknown): string {
  if (error instanceof TangoError) return error.code;
  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  if (code !== undefined && /^E[A-Z0-9]+$/.test(code)) return code;
  throw error;
}
