/**
 * Repairs the schedules of a queue on which this thread works. It moves the jobs and the rate limit after the
 * clock was set back (job-timing.ts), and resumes the cron jobs that a thread could not schedule.
 */

import type { JobEntry } from '../state/job-entry.ts';
import { type Operation, RESCHEDULE, REWIND_STARTS } from '../state/job-operation.ts';
import type { JobTable } from '../state/job-table.ts';
import { isAhead } from '../state/job-timing.ts';
import { rateOpensAt } from '../state/queue-state.ts';
import type { Clock } from './job-deadline.ts';
import { nextAtOf, occurrenceAfter } from './job-endings.ts';
import type { JobsContext } from './jobs-context.ts';

/**
 * The maximum number of operations in flight. Timers and I/O can run between the batches, as
 * docs/guides/performance.md promises for a loop of changes.
 */
const BATCH_SIZE = 256;
/**
 * The minimum time between two repairs. It limits the writes if the clocks of two machines disagree. See
 * "Clocks" in docs/reference/jobs.md.
 */
const REPAIR_INTERVAL_MS = 1000;

export class JobRescheduler<T> {
  readonly #context: JobsContext<T>;
  readonly #clock: Clock;
  /** The jobs that this thread cannot schedule either, and has reported. */
  readonly #reported = new WeakSet<JobEntry<T>>();
  /** The earliest time for the next repair, by the monotonic clock. Infinity during a repair. */
  #readyAtMs = 0;

  constructor(context: JobsContext<T>, clock: Clock) {
    this.#clock = clock;
    this.#context = context;
  }

  /** Returns the time at which an idle worker must call check() again, or Infinity. */
  nextCheckAt(now: number): number {
    return this.#context.table().hasUnscheduled ? now + REPAIR_INTERVAL_MS : Infinity;
  }

  /** Starts a repair if the view needs one. Otherwise costs O(1). */
  check(now: number): void {
    const table = this.#context.table();
    const isNeeded =
      isAhead(table.latestSetAt, now) || table.hasUnscheduled || isRateAhead(table, now);
    if (!isNeeded || this.#clock.now() < this.#readyAtMs) return;
    this.#readyAtMs = Number.POSITIVE_INFINITY;
    const delayNext = (): void => {
      this.#readyAtMs = this.#clock.now() + REPAIR_INTERVAL_MS;
    };
    // If a write fails, a later check repeats it. work() learns of a permanent error from its own calls.
    Promise.resolve()
      .then(() => this.#repair())
      .then(delayNext, delayNext);
  }

  async #repair(): Promise<void> {
    const { change, now, refresh } = this.#context;
    for (let isFull = true; isFull;) {
      refresh();
      const batch: Operation<T>[] = [];
      for (const operation of this.#operations(now())) {
        if (batch.push(operation) === BATCH_SIZE) break;
      }
      // A crash may lose these changes, because the next check would repeat them.
      await Promise.all(batch.map((operation) => change(operation, 'later')));
      isFull = batch.length === BATCH_SIZE;
    }
  }

  *#operations(now: number): Iterable<Operation<T>> {
    const table = this.#context.table();
    yield* movingOperations(table, now);
    // The cause may pass, as a shortage of file descriptors does. Each repair tries each schedule once.
    const reasons = new Map<string, string>();
    for (const job of table.unscheduled()) {
      const { setAt } = job.timing!;
      const schedule = `${job.terms.timeZone} ${job.terms.cron}`;
      const nextAt = reasons.get(schedule) ?? nextAtOf(job, setAt);
      if (typeof nextAt === 'string') {
        reasons.set(schedule, nextAt);
        this.#report(job, nextAt);
      } else yield [RESCHEDULE, job.key, setAt, now, nextAt];
    }
  }

  #report(job: JobEntry<T>, reason: string): void {
    if (this.#reported.has(job)) return;
    this.#reported.add(job);
    const names = `object=${this.#context.name()}, key=${JSON.stringify(job.key)}`;
    process.emitWarning(`a repeating job has stopped: ${names}`, {
      type: 'TangoWarning',
      code: 'TANGO_JOB_UNSCHEDULED',
      detail: reason,
    });
  }
}

/** Yields the operations that adapt a table to a clock that was set back to `now`. */
export function* movingOperations<T>(table: JobTable<T>, now: number): Iterable<Operation<T>> {
  if (isRateAhead(table, now)) yield [REWIND_STARTS, now];
  for (const job of table.latestSet()) {
    const { setAt } = job.timing!;
    if (!isAhead(setAt, now)) break;
    const nextAt = occurrenceAfter(job.terms, now);
    if (typeof nextAt !== 'string') yield [RESCHEDULE, job.key, setAt, now, nextAt];
  }
}

/** Returns true if a start in the future closes the queue for longer than the period of its limit. */
function isRateAhead<T>({ queue }: JobTable<T>, now: number): boolean {
  return isAhead(rateOpensAt(queue) - (queue.limit.perMs ?? 0), now);
}
