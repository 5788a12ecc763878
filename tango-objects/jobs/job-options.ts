/**
 * The options of `add`, and the table of job fields. A field is an option that is stored with the job, which
 * is every option except `key`. The table drives validation, the encoding in operations and checkpoints, the
 * sharing of equal fields between jobs, and export and import.
 */
import { checkInteger, checkKeys, invalid } from '../../common/arguments.ts';

/** The options of {@link TangoJobs.add}. */
export interface JobOptions {
  /**
   * Identifies the job, in 1 to 1,024 characters. Each key has at most one waiting job, so adding a job
   * with the same key replaces the waiting job. See {@link TangoJobs.add}.
   * @default A generated unique key.
   */
  readonly key?: string | undefined;
  /**
   * The time until the job is due, in milliseconds, at least 0. For a repeating job, the time until its
   * first run.
   * @default `0`, or `everyMs` for a repeating job.
   */
  readonly delayMs?: number | undefined;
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
   * The delay before the first retry, in milliseconds. The delay doubles with each retry, up to one hour. A
   * value above one hour is used unchanged for every retry.
   * @default `1000`
   */
  readonly backoffMs?: number | undefined;
  /**
   * Repeats the job at this interval, in milliseconds, at least 1. Requires a `key`. If several runs were
   * missed while no thread was working, the job runs only once for all of them.
   * @default The job does not repeat.
   */
  readonly everyMs?: number | undefined;
}

export type FieldName = Exclude<keyof JobOptions, 'key'>;

/** The fields of a job after validation. Only the three fields with a default are always present. */
export interface JobFields extends Pick<JobOptions, FieldName> {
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

const PRIORITY_MAX = 1000;
const RETRIES_MAX = 1_000_000;
const KEY_LENGTH_MAX = 1024;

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
    const value = options[name];
    if (value !== undefined) {
      field.check(name, value);
      checked[name] = value;
    } else if (field.default !== undefined) checked[name] = field.default;
  }
  if (checked.everyMs !== undefined && key === undefined) {
    throw invalid('key', key, 'set for a repeating job');
  }
  return checked as CheckedOptions;
}

/** Throws ERR_INVALID_ARGUMENT unless `key` is a valid job key. */
export function checkKey(key: unknown): asserts key is string {
  if (typeof key === 'string' && key !== '' && key.length <= KEY_LENGTH_MAX) return;
  throw invalid('key', key, `a string of 1 to ${KEY_LENGTH_MAX} characters`);
}

/** Throws ERR_INVALID_ARGUMENT unless `ms` is a number from `minimum` to Number.MAX_SAFE_INTEGER. */
export function checkMs(name: string, ms: unknown, minimum = 0): void {
  if (typeof ms === 'number' && ms >= minimum && ms <= Number.MAX_SAFE_INTEGER) return;
  throw invalid(name, ms, `a number of milliseconds from ${minimum} to ${Number.MAX_SAFE_INTEGER}`);
}
