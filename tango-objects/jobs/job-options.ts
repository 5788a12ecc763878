/** What `add`, `work` and `drain` accept. */
import { checkInteger, checkKeys, invalid } from '../../common/arguments.ts';

export interface JobOptions {
  /** One job waits per key; by default the job gets a key of its own. */
  readonly key?: string | undefined;
  /** Milliseconds until the job is due, at least 0; default 0, or `everyMs` for a repeating job. */
  readonly delayMs?: number | undefined;
  /** -1000 … 1000; default 0. Jobs of a higher priority come first. */
  readonly priority?: number | undefined;
  /** How often it is tried again after it has failed, 0 … 1,000,000; default 10. */
  readonly retries?: number | undefined;
  /** Milliseconds before the first retry; default 1000. Doubles with each retry until it reaches an hour. */
  readonly backoffMs?: number | undefined;
  /** Repeat interval in milliseconds, at least 1; needs a `key`. */
  readonly everyMs?: number | undefined;
}

const NAMES = ['key', 'delayMs', 'priority', 'retries', 'backoffMs', 'everyMs'];
const PRIORITY_MAX = 1000;
const RETRIES_MAX = 1_000_000;
const KEY_LENGTH_MAX = 1024;

/** JobOptions after validation, with the defaults that do not depend on other options. */
export interface CheckedOptions {
  readonly key: string | undefined;
  readonly delayMs: number | undefined;
  readonly priority: number;
  readonly retries: number;
  readonly backoffMs: number;
  readonly everyMs: number | undefined;
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkJob(options: JobOptions): CheckedOptions {
  checkKeys('add', options, NAMES);
  const { key, everyMs, delayMs, priority = 0, retries = 10, backoffMs = 1000 } = options;
  if (key !== undefined) checkKey(key);
  if (everyMs !== undefined) {
    checkMs('everyMs', everyMs, 1);
    if (key === undefined) throw invalid('key', key, 'the key of a job that repeats');
  }
  if (delayMs !== undefined) checkMs('delayMs', delayMs);
  checkMs('backoffMs', backoffMs);
  checkInteger('priority', priority, -PRIORITY_MAX, PRIORITY_MAX);
  checkInteger('retries', retries, 0, RETRIES_MAX);
  return { key, priority, retries, backoffMs, everyMs, delayMs };
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkKey(key: unknown): asserts key is string {
  if (typeof key === 'string' && key !== '' && key.length <= KEY_LENGTH_MAX) return;
  throw invalid('key', key, `a string of 1 to ${KEY_LENGTH_MAX} characters`);
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkMs(name: string, ms: unknown, least = 0): void {
  if (typeof ms === 'number' && ms >= least && ms <= Number.MAX_SAFE_INTEGER) return;
  throw invalid(name, ms, `milliseconds, from ${least} on`);
}
