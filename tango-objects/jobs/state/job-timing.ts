/**
 * The rules for a clock that is set back. A job records when its due time was set. If a clock later shows an
 * earlier time, either that clock is behind, or the clock that set the due time was ahead. Nothing reveals
 * which, so the job gets a due time for the earlier clock, and remembers its original times:
 *
 *   planned ──a clock is before `setAt`──▶ moved ──taken before the original `setAt`──▶ running
 *      ▲                                     │
 *      └──a clock is at the original `setAt`─┘
 *
 * A clock that is behind only for a while therefore starts no job early.
 *
 * The operations of formats 1 and 2 give a job no timing, and the rules that format 3 has changed apply only
 * to a job that has a timing. That is how one set of rules replays both formats.
 */
import { awaitsPlannedRun, hasBegun, type JobEntry, type Timing } from './job-entry.ts';
import { repeats } from './job-terms.ts';

/**
 * Clocks that differ by at most this much count as equal. It is part of the stored format. See "Clocks" in
 * docs/reference/jobs.md.
 */
export const CLOCK_TOLERANCE_MS = 5000;

/** Returns the job with a timing, so that the rules of format 3 apply to it. */
export function timed<T>(job: JobEntry<T>, now: number): JobEntry<T> {
  if (job.timing !== undefined) return job;
  return { ...job, timing: { setAt: Math.max(now, earliestSetAt(job)) } };
}

/** Returns a time that some clock must have shown, according to the `plannedAt` of a repeating job. */
function earliestSetAt(job: JobEntry<unknown>): number {
  const { cron, everyMs, delayMs } = job.terms;
  if (cron !== undefined && hasBegun(job)) return job.plannedAt;
  // A job from format 1 has no stored delay, so its first run may be at any time.
  if (everyMs === undefined || delayMs === undefined) return Number.NEGATIVE_INFINITY;
  return job.plannedAt - Math.max(everyMs, delayMs);
}

/**
 * Returns the timing of a job whose times are set at `now`. A repeating job retains a later `setAt`, because
 * its `plannedAt` still comes from that clock.
 */
export function timingAt({ timing, terms }: JobEntry<unknown>, now: number): Timing | undefined {
  if (timing === undefined) return undefined;
  if (!repeats(terms)) return { setAt: now };
  return { ...timing, setAt: Math.max(now, timing.setAt), original: undefined };
}

/** Returns true if `time` comes from a clock that was ahead of the clock that shows `now`. */
export function isAhead(time: number, now: number): boolean {
  return time > now + CLOCK_TOLERANCE_MS;
}

/**
 * Returns a waiting job with times for a clock that has been set back to `now`. No time becomes later.
 *
 * @param nextAt For a cron job, the first occurrence after `now`.
 */
export function movedBack<T>(
  job: JobEntry<T>,
  now: number,
  nextAt: number | undefined,
): JobEntry<T> {
  const { dueAt, plannedAt, timing } = job;
  if (timing === undefined || !isAhead(timing.setAt, now)) return job;
  const movedTo = (due: number, planned = due): JobEntry<T> => ({
    ...job,
    dueAt: Math.min(dueAt, due),
    plannedAt: Math.min(plannedAt, planned),
    timing: { ...timing, setAt: now, original: { dueAt, plannedAt, setAt: timing.setAt } },
  });
  const { everyMs, at } = job.terms;
  const waitMs = Math.max(0, dueAt - timing.setAt);
  // No occurrence precedes `at`.
  const from = everyMs === undefined || at === undefined ? now : Math.max(now, at - everyMs);
  const latestAt =
    everyMs === undefined ? now : plannedAt + Math.floor((from - plannedAt) / everyMs) * everyMs;
  if (!awaitsPlannedRun(job)) return movedTo(now + waitMs, latestAt);
  const hasPhase = everyMs !== undefined && (timing.hasRun || at !== undefined);
  const occurrence = hasPhase ? latestAt + everyMs : nextAt;
  if (occurrence === undefined) return movedTo(now + waitMs);
  // If the clock went back by about one period or less, the occurrence is the run that has just happened.
  const hasHappened = timing.hasRun && dueAt - occurrence <= 2 * waitMs;
  return movedTo(hasHappened ? dueAt : occurrence);
}

/** Undoes movedBack() if the clock has returned to the time from which it was set back. */
export function restored<T>(job: JobEntry<T>, now: number): JobEntry<T> {
  const original = job.timing?.original;
  if (original === undefined || isAhead(original.setAt, now)) return job;
  const { dueAt, plannedAt, setAt } = original;
  return { ...job, dueAt, plannedAt, timing: { ...job.timing, setAt, original: undefined } };
}
