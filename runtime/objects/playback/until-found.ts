import { types } from 'node:util';
import { abortedError, beginWait, invalid } from '../records/log.ts';

/**
 * Implements Tango.until. `sync` brings the views up to date. `next` resolves when the log may have new
 * entries, and rejects with ERR_ABORTED if the signal is aborted.
 */
export async function untilFound<T>(
  read: () => T | undefined,
  signal: AbortSignal | undefined,
  { sync, next }: { sync(): Promise<unknown>; next(): Promise<void> },
): Promise<T> {
  let endWait: (() => void) | undefined;
  try {
    for (;;) {
      if (signal?.aborted) throw abortedError(signal);
      await sync();
      const found = read();
      // A promise would count as a result at once, whatever it resolves to.
      if (types.isPromise(found)) {
        found.catch(() => {});
        throw invalid('read', read, 'a synchronous function');
      }
      if (found !== undefined) return found;
      endWait ??= beginWait(signal);
      await next();
    }
  } finally {
    endWait?.();
  }
}
