/**
 * The options of `add`, and the table of job fields. A field is an option that is stored with the job, which
 * is every option except `key`. The table drives validation, the encoding in operations and checkpoints, the
 * sharing of equal fields between jobs, and export and import.
 */

import { types } from 'node:util';
import { checkDefined, checkInteger, checkKeys, invalid } from '../../../common/arguments.ts';
import { timeOf } from '../../../common/dates.ts';
import { isTemporal } from '../../../runtime/objects/values/value-class.ts';
import { checkCron, checkTimeZone } from './job-cron.ts';
import type { JobListOptions } from './job-types.ts';

/** The options of {@link TangoJobs.add}. */
export interface JobOptions {
  /**
   * Identifies the job, in 1 to 1,024 characters. Each key has at most one waiting job, so adding a job
   * with the same key replaces the waiting job. See {@link TangoJobs.add}.
   * @default A generated unique key.
   */
  readonly key?: string | undefined;
  /**
   * The time until the job is due, in milliseconds. A negative number counts as 0. For a repeating job, the
   * time until its first run.
   * @default `0`, or `everyMs` for a repeating job.
   */
  readonly delayMs?: number | undefined;
  /**
   * The time at which the job is due: a `Date`, a `Temporal.Instant` or a `Temporal.ZonedDateTime`, rounded
   * up to a millisecond. A job whose time has passed is due at once. Excludes `delayMs` and `cron`. With
   * `everyMs`, the job runs at this time and after each interval from it. To postpone a waiting job that
   * does not repeat, delete it first, because {@link TangoJobs.add} retains the earlier due time.
   * @default The job is due after `delayMs`. A repeating job with an unchanged interval retains its schedule.
   * @example
   * ```js
   * const mail = await tango.jobs('mail');
   * await mail.add({ to: 'ann' }, { at: new Date('2040-01-31T09:00:00Z') });
   * ```
   */
  readonly at?: Date | { readonly epochNanoseconds: bigint } | undefined;
  /**
   * An integer from -1000 to 1000. Among the due jobs, the highest priority runs first, so jobs with a low
   * priority can starve.
   * @default `0`
   */
  readonly priority?: number | undefined;
  /**
   * How many times the job is retried after a failed attempt, from 0 to 1,000,000. Even with 0, an
   * interrupted job runs again after an orderly stop, such as `close()`, or after a crash that another job
   * may have caused.
   * @default `10`
   * @example
   * ```js
   * const mail = await tango.jobs('mail');
   * await mail.add({ to: 'ann' }, { retries: 3, backoffMs: 5000 });
   * ```
   */
  readonly retries?: number | undefined;
  /**
   * The delay before the first retry, in milliseconds. The delay doubles with each retry, up to
   * `backoffMsMax`. The retry of a repeating job is never later than its next run.
   * @default `1000`
   */
  readonly backoffMs?: number | undefined;
  /**
   * Repeats the job at this interval, in milliseconds, at least 1. Requires a `key`. If several runs were
   * missed while no thread was working, the job runs only once for all of them.
   * @default The job does not repeat.
   */
  readonly everyMs?: number | undefined;
  /**
   * Repeats the job on a cron schedule: five fields (minute, hour, day, month, weekday), six fields with the
   * second first, or a name such as `@daily`. Requires a `key`, and excludes `everyMs`, `delayMs` and `at`.
   * Missed runs are handled as for `everyMs`. Adding the same schedule again retains the next run.
   *
   * When daylight saving time skips 02:30, that run starts at 03:30. When 02:30 occurs twice, the job runs
   * the first time. A schedule that matches every hour runs in every hour that passes.
   * @default The job does not repeat.
   * @example
   * ```js
   * const reports = await tango.jobs('reports');
   * await reports.add({}, { key: 'nightly', cron: '0 3 * * *', timeZone: 'Europe/Berlin' });
   * ```
   */
  readonly cron?: string | undefined;
  /**
   * The IANA time zone of `cron`, such as `'America/New_York'`, or a fixed offset, such as `'+05:30'`.
   * The zone of the machine is never used. Ambiguous abbreviations, such as `'BST'`, are rejected.
   * @default `'UTC'`
   */
  readonly timeZone?: string | undefined;
  /**
   * Names a group, in 1 to 1,024 characters. The jobs of a group run one at a time, in the order in which
   * they were added, over all threads and processes. A job that waits for its delay or for a retry holds
   * back the later jobs of its group, whatever their priority. A job that has failed permanently does not.
   * A repeating job has no place in the order: it runs when it is due and no job of its group has begun.
   * @default The job belongs to no group.
   */
  readonly group?: string | undefined;
  /**
   * How long a finished job and the value that its function returned are retained, in milliseconds, at
   * least 1. A job that has failed permanently is removed after the same time.
   * @default A finished job is removed at once, and a failed job stays.
   */
  readonly keepMs?: number | undefined;
  /**
   * The time limit of each attempt, in milliseconds, at least 1. When it passes, `job.signal` is aborted and
   * the attempt counts as failed.
   * @default No limit.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The longest delay before a retry, in milliseconds.
   * @default One hour, or `backoffMs` if that is longer.
   */
  readonly backoffMsMax?: number | undefined;
  /**
   * The largest fraction, from 0 to 1, by which the delay before a retry is shortened at random. With 0.25,
   * a delay of 8 seconds becomes 6 to 8 seconds.
   * @default `0`
   */
  readonly jitter?: number | undefined;
}

/** The limits of a whole queue, over all threads and processes. */
export interface JobLimit {
  /**
   * The maximum number of jobs that run at once, at least 1.
   * @default No limit.
   */
  readonly concurrency?: number | undefined;
  /**
   * The maximum number of attempts that start in any period of `perMs`, from 1 to 100,000.
   * @default No limit.
   */
  readonly max?: number | undefined;
  /** The period of `max`, in milliseconds, at least 1. Set both options or neither. */
  readonly perMs?: number | undefined;
}

export type FieldName = Exclude<keyof JobOptions, 'key'>;

/** The fields of a job after validation. Only the three fields with a default are always present. */
export interface JobFields extends Pick<JobOptions, Exclude<FieldName, 'at'>> {
  /** In milliseconds since 1970. */
  readonly at?: number | undefined;
  readonly priority: number;
  readonly retries: number;
  readonly backoffMs: number;
}

export interface CheckedOptions extends JobFields {
  readonly key: string | undefined;
}

/** Fields are primitives, so that Object.is() can compare them and jobs can share them. */
type FieldValue = number | string | boolean | undefined;

interface JobField<Value extends FieldValue> {
  /** The value that is stored if the option is omitted. */
  readonly default: undefined extends Value ? undefined : Value;
  /** Throws ERR_INVALID_ARGUMENT if a value other than undefined is invalid. */
  check(name: string, value: unknown): void;
}

/** docs/reference/api/jobs.md states these four limits. */
const PRIORITY_MAX = 1000;
const RETRIES_MAX = 1_000_000;
const KEY_LENGTH_MAX = 1024;
/** The state holds the time of each start that counts against a rate limit. */
const RATE_MAX = 100_000;

/**
 * The order of the rows is part of the stored format, so a new field goes at the end. Its `default` is
 * undefined, and the code that reads the field supplies any fallback value. A job that omits the option then
 * spends no memory or bytes on it, and is encoded exactly as before.
 */
const JOB_FIELDS: { readonly [Name in FieldName]: JobField<JobFields[Name]> } = {
  priority: {
    default: 0,
    check: (name, value) => checkInteger(name, value, -PRIORITY_MAX, PRIORITY_MAX),
  },
  retries: { default: 10, check: (name, value) => checkInteger(name, value, 0, RETRIES_MAX) },
  backoffMs: { default: 1000, check: checkMs },
  everyMs: { default: undefined, check: (name, value) => checkMs(name, value, 1) },
  delayMs: { default: undefined, check: checkMs },
  group: { default: undefined, check: checkName },
  keepMs: { default: undefined, check: (name, value) => checkMs(name, value, 1) },
  timeoutMs: { default: undefined, check: (name, value) => checkMs(name, value, 1) },
  backoffMsMax: { default: undefined, check: checkMs },
  jitter: { default: undefined, check: checkFraction },
  cron: { default: undefined, check: checkCron },
  timeZone: { default: undefined, check: checkTimeZone },
  at: { default: undefined, check: checkTime },
};

/** The fields in the order of the table, which is their order in checkpoints and exports. */
export const FIELD_NAMES = Object.keys(JOB_FIELDS) as readonly FieldName[];

/** The fields in their order in a SUBMIT operation, where `delayMs` comes first. */
export const SUBMIT_FIELDS: readonly FieldName[] = [
  'delayMs',
  ...FIELD_NAMES.filter((name) => name !== 'delayMs'),
];

const OPTION_NAMES = ['key', ...SUBMIT_FIELDS];

/** Validates the options of `add` and fills in the defaults. Throws ERR_INVALID_ARGUMENT. */
export function checkJob(options: JobOptions): CheckedOptions {
  checkKeys('add', options, OPTION_NAMES);
  const { key } = options;
  if (key !== undefined) checkKey(key);
  const checked: Partial<Record<keyof JobOptions, FieldValue>> = { key };
  for (const name of FIELD_NAMES) {
    const field = JOB_FIELDS[name];
    const value = name === 'delayMs' ? zeroIfNegative(options[name]) : options[name];
    if (value !== undefined) {
      field.check(name, value);
      checked[name] = typeof value === 'object' ? msOf(value) : value;
    } else if (field.default !== undefined) checked[name] = field.default;
  }
  const { everyMs, cron, timeZone, at, delayMs } = checked;
  if (at !== undefined && (delayMs ?? cron) !== undefined) {
    const name = cron === undefined ? 'delayMs' : 'cron';
    throw invalid(name, checked[name], 'omitted if at is set');
  }
  if ((everyMs ?? cron) !== undefined && key === undefined) {
    throw invalid('key', key, 'set for a repeating job');
  }
  if (cron !== undefined) {
    for (const name of ['everyMs', 'delayMs'] as const) {
      if (checked[name] !== undefined) throw invalid(name, checked[name], 'omitted if cron is set');
    }
  } else if (timeZone !== undefined)
    throw invalid('timeZone', timeZone, 'omitted unless cron is set');
  return checked as CheckedOptions;
}

/** Validates the options of `limit`. Throws ERR_INVALID_ARGUMENT. */
export function checkLimit(limit: JobLimit): JobLimit {
  checkKeys('limit', limit, ['concurrency', 'max', 'perMs']);
  const { concurrency, max, perMs } = limit;
  if (concurrency !== undefined)
    checkInteger('concurrency', concurrency, 1, Number.MAX_SAFE_INTEGER);
  if (max !== undefined || perMs !== undefined) {
    checkInteger('max', max, 1, RATE_MAX);
    checkMs('perMs', perMs, 1);
  }
  return { concurrency, max, perMs };
}

/** Throws ERR_INVALID_ARGUMENT unless `key` is a valid job key. */
export function checkKey(key: unknown): asserts key is string {
  checkName('key', key);
}

function checkName(name: string, value: unknown): void {
  if (typeof value === 'string' && value !== '' && value.length <= KEY_LENGTH_MAX) return;
  throw invalid(name, value, `a string of 1 to ${KEY_LENGTH_MAX} characters`);
}

function checkTime(name: string, value: unknown): void {
  if (typeof value === 'object' && value !== null && !Number.isNaN(msOf(value))) return;
  throw invalid(name, value, 'a valid Date, a Temporal.Instant or a Temporal.ZonedDateTime');
}

/** Returns the milliseconds since 1970, rounded up so that no job runs early, or NaN for any other object. */
function msOf(time: object): number {
  if (types.isDate(time)) return timeOf(time);
  if (!isTemporal(time, 'Instant', 'ZonedDateTime')) return Number.NaN;
  const { epochNanoseconds, epochMilliseconds } = time as Temporal.Instant;
  return epochMilliseconds + Number(epochNanoseconds % 1_000_000n !== 0n);
}

function checkFraction(name: string, value: unknown): void {
  if (typeof value === 'number' && value >= 0 && value <= 1) return;
  throw invalid(name, value, 'a number from 0 to 1');
}

/** A duration that was computed from a deadline is negative once the deadline has passed. */
export function zeroIfNegative<T>(ms: T): T | 0 {
  return typeof ms === 'number' && ms < 0 ? 0 : ms;
}

/** Throws ERR_INVALID_ARGUMENT unless `ms` is a number from `minimum` to Number.MAX_SAFE_INTEGER. */
export function checkMs(name: string, ms: unknown, minimum = 0): void {
  if (typeof ms === 'number' && ms >= minimum && ms <= Number.MAX_SAFE_INTEGER) return;
  throw invalid(name, ms, `a number of milliseconds from ${minimum} to ${Number.MAX_SAFE_INTEGER}`);
}

/** The jobs of a state that list() returns. */
export interface JobPage {
  readonly group?: string | undefined;
  readonly offset?: number;
  readonly limit?: number;
}

/** Validates the options of `jobs.list()`. Throws ERR_INVALID_ARGUMENT. */
export function checkListPage(options: JobListOptions): JobPage {
  checkKeys('list', options, ['group', 'offset', 'limit']);
  checkDefined(options, 'group', 'to list the jobs of all groups');
  const { group, offset, limit = Infinity } = options;
  if (group !== undefined) checkName('group', group);
  // The offset may come from the query of a URL.
  const skipped = typeof offset === 'string' && /^\d+$/.test(offset) ? Number(offset) : offset;
  return {
    group,
    offset: checkInteger('offset', skipped ?? 0, 0, Number.MAX_SAFE_INTEGER),
    limit: limit === Infinity ? limit : checkInteger('limit', limit, 0, Number.MAX_SAFE_INTEGER),
  };
}
