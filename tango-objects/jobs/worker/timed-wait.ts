/** Waits for a condition that depends on both the log and the clock. */
import { wakeAfter, whenAborted } from '../../../runtime/log/abort.ts';
import { TIMER_MS_MAX } from './job-deadline.ts';
import type { JobsContext } from './jobs-context.ts';

/**
 * Resolves when `isDone` returns true, or at about the time `dueAt`. `isDone` is called often and should read
 * the clock, so that a clock that jumps is noticed. The timer only ends the wait on time between two calls.
 */
export async function timedWait(
  { until, now }: Pick<JobsContext<unknown>, 'until' | 'now'>,
  isDone: () => boolean,
  dueAt: number,
  signal?: AbortSignal,
): Promise<void> {
  const read = (): true | undefined => isDone() || undefined;
  const waitMs = dueAt - now();
  // A timer cannot wait for a time that has passed, or for longer than TIMER_MS_MAX.
  if (waitMs <= 0 || waitMs > TIMER_MS_MAX) return void (await until(read, signal));
  const wait = new AbortController();
  const stop = (): void => wait.abort();
  const unsubscribe = whenAborted(signal, stop);
  const cancelTimer = wakeAfter(waitMs, stop);
  try {
    await until(read, wait.signal);
  } catch (error) {
    if (signal?.aborted || !wait.signal.aborted) throw error;
  } finally {
    cancelTimer();
    unsubscribe();
  }
}
