/** Repeats the log writes of `work` that have failed, and decides which of their errors are permanent. */
import { TangoError } from '../../../common/tango-error.ts';
import { whenAborted } from '../../../runtime/log/abort.ts';
import { clearTimeout, setTimeout } from '../../../shared-memory/real-time.ts';

/** The delay before a failed write is repeated. See "Durability" in docs/reference/jobs.md. */
const REPEAT_MS = 500;
/** The codes of errors after which the same change would fail again. */
const PERMANENT_CODES: ReadonlySet<string> = new Set([
  'ERR_CLOSED',
  'ERR_CORRUPT',
  'ERR_DISK_FAILED',
  'ERR_DROPPED',
  'ERR_ENTRY_TOO_LARGE',
  'ERR_INVALID_ARGUMENT',
  'ERR_READ_ONLY',
  'ERR_UNSUPPORTED',
]);

export function codeOf(error: unknown): string | undefined {
  return error instanceof TangoError ? error.code : undefined;
}

/** False for a transient error, such as a full log or an unreachable cluster. */
export function isPermanent(error: unknown): boolean {
  return !(error instanceof TangoError) || PERMANENT_CODES.has(error.code);
}

/** Whether a change was rejected because of a value in it. A getter of the value may throw any error. */
export function isValueError(error: unknown): boolean {
  const code = codeOf(error);
  return code === undefined || code === 'ERR_INVALID_ARGUMENT' || code === 'ERR_ENTRY_TOO_LARGE';
}

/**
 * Repeats the change until it is in the log, because the job stays with this thread until then. Rejects on a
 * permanent error.
 */
export async function untilRecorded<R>(change: () => Promise<R>): Promise<R> {
  for (;;) {
    try {
      return await change();
    } catch (error) {
      if (isPermanent(error)) throw error;
      await delayAfterError();
    }
  }
}

/** Resolves after REPEAT_MS, or as soon as the signal is aborted. Keeps the thread alive. */
export function delayAfterError(signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const unsubscribe = whenAborted(signal, () => {
      clearTimeout(timer);
      resolve();
    });
    const timer = setTimeout(() => {
      unsubscribe();
      resolve();
    }, REPEAT_MS);
  });
}
