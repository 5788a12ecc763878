/** Reports a failed attempt as a diagnostics event or, if the event has no subscriber, as a warning. */
import { hasSubscribers } from 'node:diagnostics_channel';
import { publish } from '../../../runtime/log/events.ts';
import type { JobEntry } from '../state/job-entry.ts';
import { errorText, stackText } from '../state/job-failure.ts';
import type { JobsContext } from './jobs-context.ts';

/** A queue warns about this many different errors in each period (docs/reference/jobs.md). */
const [WARNINGS_MAX, PERIOD_MS] = [10, 60_000];

type Queue = Pick<JobsContext<unknown>, 'name' | 'now'>;

const periods = new WeakMap<Queue, { readonly startedAt: number; readonly errors: Set<string> }>();

/** Only the thread whose change ended the attempt calls this. */
export function reportFailure(
  queue: Queue,
  { key, attempt }: Pick<JobEntry<unknown>, 'key' | 'attempt'>,
  retriesLeft: number,
  error: unknown,
): void {
  const object = queue.name();
  if (hasSubscribers('tangolog:job-failed'))
    return publish('job-failed', () => ({ object, key, attempt, retriesLeft, error }));
  const errors = recentErrorsOf(queue);
  if (errors.size === WARNINGS_MAX) return;
  const text = errorText(error);
  if (errors.has(text)) return;
  errors.add(text);
  const job = `object=${object}, key=${JSON.stringify(key)}, attempt=${attempt}`;
  const remedy = 'subscribe to the diagnostics channel tangolog:job-failed to handle every failure';
  process.emitWarning(`a job has failed: ${job}, retriesLeft=${retriesLeft}; ${remedy}`, {
    type: 'TangoWarning',
    code: 'TANGO_JOB_FAILED',
    detail: stackText(error) ?? text,
  });
}

/** Returns the errors that the queue has warned about in the current period. */
function recentErrorsOf(queue: Queue): Set<string> {
  const now = queue.now();
  let period = periods.get(queue);
  // The clock may have been set back.
  if (period === undefined || Math.abs(now - period.startedAt) >= PERIOD_MS) {
    period = { startedAt: now, errors: new Set() };
    periods.set(queue, period);
  }
  return period.errors;
}
