/**
 * Checks for features that Bun and Deno lack. A log relies on a guarantee of `worker.terminate()`: after the
 * `exit` event the thread no longer writes to shared memory, so the shared memory that it was using can be
 * given to other threads.
 */
import { TangoError } from './tango-error.ts';

const { bun, deno } = process.versions;

/** False in Deno, which reports the exit of a terminated thread immediately, even if it is still running. */
export const CAN_TERMINATE_THREADS = deno === undefined;

/** Throws ERR_UNSUPPORTED in Bun, where terminating an attached thread may crash the process. */
export function throwIfBun(): void {
  if (bun === undefined) return;
  const text = 'tangolog needs Node, because Bun cannot terminate a thread safely';
  throw new TangoError('ERR_UNSUPPORTED', `${text}: bun=${bun}`);
}

/** Throws ERR_UNSUPPORTED in Deno. `what` names the feature, and `why` gives the reason. */
export function throwIfDeno(what: string, why = 'Deno cannot terminate a busy thread'): void {
  if (deno === undefined) return;
  throw new TangoError('ERR_UNSUPPORTED', `${what} needs Node, because ${why}: deno=${deno}`);
}
