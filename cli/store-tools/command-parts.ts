/** The argument checks, error messages and output that the store commands share. */
import { pathArgument } from '../../common/paths.ts';
import type { TangoError, TangoErrorCode } from '../../common/tango-error.ts';
import { UsageError } from '../../common/text/option-values.ts';

export const DIRECTORY_HELP = 'directory of a store, as given to open({ directory })';
export const OPENING = 'opening the store';
export const OPEN_HELP =
  'The store may be open. It is then read through a temporary copy in TMPDIR, and\n' +
  'its writers are not blocked.';
export const EXIT_HELP = 'Exit: 0 success, 1 failure, 2 usage error.';

/** The remedies that a command appends to its error messages. */
export type Remedies = Partial<Record<TangoErrorCode, string>>;

/**
 * Rejects an empty path instead of using the current directory: `"$DATA"` is empty if a script forgot to
 * set it.
 */
export function directoryOf(text: string): string {
  if (text !== '') return pathArgument(text);
  throw new UsageError('the directory path must not be empty');
}

export function isStandardStream(file: string | undefined): file is undefined | '-' {
  return file === undefined || file === '-';
}

/** Runs a command, and prefixes the message of a TangoError with its code, so that scripts can match it. */
export async function withErrorCode(
  run: () => Promise<void>,
  remedies: Remedies = {},
): Promise<void> {
  try {
    await run();
  } catch (error) {
    // Compare the name, because the shell uses the package's bundle, which has its own class.
    if (!(error instanceof Error) || error.name !== 'TangoError') throw error;
    const { code, message } = error as TangoError;
    const remedy = remedies[code];
    throw new Error(`${code}: ${message}${remedy ? `; ${remedy}` : ''}`);
  }
}

export function print(text: string): void {
  process.stdout.write(`${text}\n`);
}
