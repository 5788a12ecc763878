/** Errors and warnings for a lack of memory. Node reports a failed allocation as a plain RangeError. */
import type { LogMemory } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';

/** Converts a failed allocation to ERR_OUT_OF_MEMORY with `advice`. Returns any other error unchanged. */
export function memoryError(error: unknown, advice: string): unknown {
  if (!(error instanceof RangeError && /allocation failed/.test(error.message))) return error;
  const text = `cannot allocate memory for the log: ${advice}`;
  return new TangoError('ERR_OUT_OF_MEMORY', text, { cause: error });
}

/** Throws `error`. An ERR_TRIMMED for history that was dropped for lack of memory then names that cause. */
export function throwWithCause(error: unknown, { usage, sizes }: LogMemory): never {
  if (!(error instanceof TangoError) || error.code !== 'ERR_TRIMMED') throw error;
  if ((error.position ?? Infinity) >= usage.droppedTo()) throw error;
  const cause = `history was dropped because the process neared its memory limit: limit=${sizes.memoryLimit}`;
  throw new TangoError('ERR_TRIMMED', `${cause}; ${error.message}`, error);
}

export function warnOfMemory({ sizes, usage, views }: LogMemory, rss: number): void {
  if (sizes.cacheBytes !== undefined || !views.mayWarn('memory')) return;
  const history = `${usage.droppedTo() > 0 ? 'the oldest' : 'no'} history was dropped`;
  const forLog = `a small historyBytes or replicas: 1${sizes.isClustered ? '' : ', or with a directory'}`;
  const text = `the process is near its memory limit, and ${history}: rss=${rss}, limit=${sizes.memoryLimit}`;
  const mayBeAppends = !sizes.hasWindow && !sizes.isClustered && usage.appendedEnd() > 0;
  const forget = mayBeAppends ? 'call tango.forget() for the entries from log.append, ' : '';
  const remedy = `${forget}raise the limit, or open the log with ${sizes.hasWindow ? 'cacheBytes' : forLog}`;
  process.emitWarning(`${text}; ${remedy}`, { type: 'TangoWarning', code: 'TANGO_MEMORY_LOW' });
}

export function memoryUsage(): NodeJS.MemoryUsage | undefined {
  try {
    return process.memoryUsage();
  } catch {
    // The call opens a file in /proc. Importing node:v8 for the heap would delay the start of every thread.
    return undefined;
  }
}
