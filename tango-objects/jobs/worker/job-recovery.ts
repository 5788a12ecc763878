/** What happens to the jobs of exiting threads: drain() before a process exits, and recovery afterwards. */

import { checkKeys } from '../../../common/arguments.ts';
import { rethrowAsUnknown, withUnknownOutcome } from '../../../common/tango-error.ts';
import { wakeAfter } from '../../../runtime/log/abort.ts';
import { incarnationOf } from '../../../runtime/objects/sessions/own-session.ts';
import { isSameProcess } from '../../../shared-memory/process-table.ts';
import { DRAIN, FLAG_THREADS, ThreadFlag } from '../state/job-operation.ts';
import { checkMs, zeroIfNegative } from '../state/job-options.ts';
import { type FailedAttempt, THREAD_ENDED } from '../state/job-rules.ts';
import type { JobTable } from '../state/job-table.ts';
import { TIMER_MS_MAX } from './job-deadline.ts';
import { recoverOperation } from './job-endings.ts';
import { reportFailure } from './job-reports.ts';
import type { JobsContext } from './jobs-context.ts';

/** Returns the threads that have jobs or flags in the table. */
export function knownThreads<T>(table: JobTable<T>): number[] {
  const workers = table.workers().map(incarnationOf);
  return [...new Set([...workers, ...table.flaggedThreads()])];
}

/** Retries, releases or fails the jobs of a dead thread, and removes its flags. */
export async function recoverThread<T>(context: JobsContext<T>, thread: number): Promise<void> {
  const { table, change, now, random } = context;
  // If several threads of one process have died, a job in any of them may have crashed the process.
  const dead = workingThreads(context, true).filter((other) => isSameProcess(thread, other));
  // The crash counts as shared for all these threads, except a thread that ran an isolated job. Other
  // threads keep running ordinary jobs during its isolation, so that job might never be alone when it
  // crashes the process.
  const sharing = dead.filter((other) => !table().runsIsolated(other));
  const isFlagged = (other: number): boolean => table().hasFlag(other, ThreadFlag.CONCURRENT);
  if (dead.length > 1 && !sharing.every(isFlagged)) {
    await change([FLAG_THREADS, sharing, ThreadFlag.CONCURRENT]);
  }
  while (knownThreads(table()).includes(thread)) {
    const crashed = await change<FailedAttempt<T>[]>(
      recoverOperation(table(), thread, now(), random),
    );
    for (const { job, retriesLeft } of crashed) {
      reportFailure(context, job, retriesLeft, new Error(THREAD_ENDED));
    }
  }
}

/** Implements TangoJobs.drain(). It waits for the disk, because the process may exit afterwards. */
export async function drainProcess<T>(
  context: JobsContext<T>,
  options: { readonly timeoutMs?: number | undefined },
): Promise<void> {
  checkKeys('drain', options, ['timeoutMs']);
  const timeoutMs = zeroIfNegative(options.timeoutMs);
  if (timeoutMs !== undefined) checkMs('timeoutMs', timeoutMs);
  const [first, last] = context.sessions?.ofProcess() ?? [0, 0];
  await context.change([DRAIN, first, last]);
  const timeout = new AbortController();
  const cancelTimeout =
    timeoutMs === undefined
      ? () => {}
      : wakeAfter(Math.min(timeoutMs, TIMER_MS_MAX), () => timeout.abort());
  try {
    const isDrained = (): true | undefined => {
      context.refresh();
      return !context.table().hasWorkers(first, last) || undefined;
    };
    await context.durably(() => context.until(isDrained, timeout.signal));
  } catch (error) {
    if (!timeout.signal.aborted) throw withUnknownOutcome(error);
    await flagEndingThreads(context, first, last).catch(rethrowAsUnknown);
  } finally {
    cancelTimeout();
  }
}

/** Flags the live threads in the range that still run jobs as TERMINATING. */
async function flagEndingThreads<T>(
  context: JobsContext<T>,
  first: number,
  last: number,
): Promise<void> {
  const threads = workingThreads(context, false)
    .filter((thread) => thread >= first && thread <= last)
    .filter((thread) => !context.table().hasFlag(thread, ThreadFlag.CRASHED));
  if (threads.length === 0) return;
  await context.durably(() => context.change([FLAG_THREADS, threads, ThreadFlag.TERMINATING]));
}

/** Returns the threads to which the log assigns jobs: either the dead threads or the live threads. */
function workingThreads<T>({ table, sessions }: JobsContext<T>, isDead: boolean): number[] {
  const workers = table()
    .workers()
    .filter((worker) => sessions.isDead(worker) === isDead);
  return [...new Set(workers.map(incarnationOf))];
}
