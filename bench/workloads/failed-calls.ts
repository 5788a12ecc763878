/** Detects which calls of a client have failed. A call reports a failure by incrementing `counts.failed`. */
import type { LoadRecord } from './load-record.ts';

/**
 * Marks the record whenever `counts.failed` increases, so that the call that is recorded next gets no times.
 *
 * With several calls in flight, other calls may have completed but not yet been recorded. The mark is then
 * set in a microtask, which runs AFTER those calls are recorded and BEFORE the call that is about to return.
 */
export function watchFailures(
  counts: Record<string, number>,
  record: LoadRecord,
  isConcurrent: boolean,
): void {
  let failed = counts.failed;
  const mark = (): void => {
    record.hasFailed = true;
  };
  const set = (count: number): void => {
    if (failed === undefined) Object.defineProperty(counts, 'failed', { enumerable: true });
    const isFailure = count > (failed ?? 0);
    if (isFailure && isConcurrent) void Promise.resolve().then(mark);
    else if (isFailure) mark();
    failed = count;
  };
  const enumerable = failed !== undefined;
  Object.defineProperty(counts, 'failed', {
    get: () => failed,
    set,
    enumerable,
    configurable: true,
  });
}
