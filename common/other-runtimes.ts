/**
 * What Bun and Deno cannot do. A log relies on `worker.terminate()`: after `exit`, a thread writes nothing
 * any more, and its memory is given to others.
 */
import { TangoError } from './tango-error.ts';

const { bun, deno } = process.versions;

/** Deno reports the exit of a terminated thread at once, while a busy one goes on running. */
export const CAN_END_THREADS = deno === undefined;

/** Throws ERR_UNSUPPORTED in Bun, where terminating an attached thread may crash the process. */
export function refuseBun(): void {
  if (bun === undefined) return;
  const text = 'tangolog needs Node, since Bun cannot end a thread safely';
  throw new TangoError('ERR_UNSUPPORTED', `${text}: bun=${bun}`);
}

/** Throws ERR_UNSUPPORTED in Deno. */
export function refuseDeno(what: string, why = 'Deno cannot end a busy thread'): void {
  if (deno === undefined) return;
  throw new TangoError('ERR_UNSUPPORTED', `${what} needs Node, since ${why}: deno=${deno}`);
}
