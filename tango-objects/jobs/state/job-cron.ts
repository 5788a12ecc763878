/**
 * Cron schedules. The `croner` package parses expressions and matches wall-clock times. This file maps those
 * times to instants, so that a change of a zone's offset neither skips nor doubles a run. Only writing
 * threads call these functions: apply() must not depend on a library version or the time zone database.
 */
import type * as Croner from 'croner';
import { requirePackage } from '../../../actors/start-thread.ts';
import { invalid } from '../../../common/arguments.ts';
import { timeOf, withBuiltInDate } from '../../../common/dates.ts';
import { isKnownZone, offsetAt } from '../../../common/time-zones.ts';

export const DEFAULT_TIME_ZONE = 'UTC';

const SECOND_MS = 1000;
const DAY_MS = 86_400_000;
const EXPRESSION_LENGTH_MAX = 1024;
/** A name such as `@daily`, or five or six fields. With a seventh field, the year, a schedule would end. */
const EXPRESSION = /^\s*(@[a-z]+|[^\s:]+(\s+[^\s:]+){4,5})\s*$/i;
/** How many expressions are cached: `tangolog bench structures`, row "add a cron job". */
const CACHED_MAX = 64;

/**
 * The names that Intl accepts although they are not IANA zones, and that are ambiguous or obscure. For
 * example, Intl reads BST as Bangladesh and AST as Alaska.
 */
const MISLEADING_ZONE =
  /^(ACT|AET|AGT|ART|AST|BET|BST|CNT|CST|CTT|ECT|IET|IST|MIT|NET|NST|PLT|PNT|PRT|SST|VST)$/i;

interface Pattern {
  readonly matchesEveryHour: boolean;
  /** Returns the first match after `time` on a clock that is always `offset` ms ahead of UTC, or Infinity. */
  next(time: number, offset: number): number;
}

const patterns = new Map<string, Pattern>();

/** Throws ERR_INVALID_ARGUMENT unless `value` is a cron expression that matches some date. */
export function checkCron(name: string, value: unknown): void {
  const expected = "a cron expression with 5 or 6 fields, such as '0 3 * * *'";
  if (
    typeof value !== 'string' ||
    value.length > EXPRESSION_LENGTH_MAX ||
    !EXPRESSION.test(value)
  ) {
    throw invalid(name, value, expected);
  }
  // Load the package outside the `try`, so that a broken installation is not reported as a bad expression.
  croner();
  let first: number;
  try {
    first = patternOf(value).next(0, 0);
  } catch (error) {
    throw invalid(name, value, `${expected} (${(error as Error).message})`);
  }
  if (!Number.isFinite(first))
    throw invalid(name, value, 'a cron expression that matches some date');
}

/** Throws ERR_INVALID_ARGUMENT unless `value` names a time zone. */
export function checkTimeZone(name: string, value: unknown): void {
  if (typeof value !== 'string' || !isKnownZone(value))
    throw invalid(
      name,
      value,
      "an IANA time zone, such as 'Europe/Berlin', or an offset, such as '+01:00'",
    );
}

/**
 * Throws ERR_INVALID_ARGUMENT for an abbreviation that may not mean what the caller expects. Only a new job
 * is checked: stored and imported jobs retain their zones.
 */
export function checkUnambiguous(timeZone: string | undefined): void {
  if (timeZone === undefined || !isMisleadingZone(timeZone)) return;
  const expected = "an IANA time zone, such as 'Europe/London', not an ambiguous abbreviation";
  throw invalid('timeZone', timeZone, expected);
}

export function isMisleadingZone(timeZone: string): boolean {
  return MISLEADING_ZONE.test(timeZone);
}

/** Returns the first time later than `after` at which the schedule runs. */
export function nextOccurrence(cron: string, timeZone: string | undefined, after: number): number {
  const pattern = patternOf(cron);
  for (let from = Math.floor(after / SECOND_MS) * SECOND_MS; ;) {
    const time = nextNearby(pattern, timeZone ?? DEFAULT_TIME_ZONE, from);
    if (time <= from + DAY_MS) return time;
    if (!Number.isFinite(time))
      throw invalid('cron', cron, 'an expression that matches a future date');
    // The offset may differ by then, so search again from shortly before the estimate.
    from = Math.max(from + DAY_MS, time - 2 * DAY_MS);
  }
}

/** Returns the next run. The result is exact if it is within a day of `from`, and otherwise an estimate. */
function nextNearby(pattern: Pattern, zone: string, from: number): number {
  const [before, after] = [offsetAt(zone, from - DAY_MS), offsetAt(zone, from + DAY_MS)];
  if (before === after) return pattern.next(from, before);
  const change = changeBetween(zone, from - DAY_MS, from + DAY_MS);
  // Skipped and repeated wall-clock times use the old offset, unless the schedule matches every hour.
  const shift = pattern.matchesEveryHour ? 0 : after - before;
  const oldEnd = change + Math.max(0, shift);
  const newStart = change + Math.max(0, -shift);
  const withOld = pattern.next(from, before);
  const withNew = pattern.next(Math.max(from, newStart - SECOND_MS), after);
  return withOld < oldEnd ? Math.min(withOld, withNew) : withNew;
}

/** Returns the first second at which the offset differs from the offset at `start`. */
function changeBetween(zone: string, start: number, end: number): number {
  const offset = offsetAt(zone, start);
  let [low, high] = [start, end];
  while (high - low > SECOND_MS) {
    const middle = low + Math.floor((high - low) / 2 / SECOND_MS) * SECOND_MS;
    if (offsetAt(zone, middle) === offset) low = middle;
    else high = middle;
  }
  return high;
}

function patternOf(expression: string): Pattern {
  if (patterns.size > CACHED_MAX) patterns.clear();
  return patterns.getOrInsertComputed(expression, () => {
    const { Cron, CronPattern } = croner();
    // Without a callback, a Cron starts no timer. `sloppyRanges` accepts the common form '5/15'.
    const options = { utcOffset: 0, sloppyRanges: true };
    const cron = withBuiltInDate(() => new Cron(expression.trim(), options));
    return {
      matchesEveryHour: new CronPattern(expression.trim(), undefined, options).hour.every(Boolean),
      next: (time, offset) => {
        const next = withBuiltInDate((BuiltIn) => cron.nextRun(new BuiltIn(time + offset)));
        return next === null ? Number.POSITIVE_INFINITY : timeOf(next) - offset;
      },
    };
  });
}

/** Loads the package on first use, so that threads without cron jobs do not pay for it. */
function croner(): typeof Croner {
  return withBuiltInDate(() => requirePackage('croner', 'dist/croner.cjs') as typeof Croner);
}
