/** The options of `transact`, and the validation of its arguments. */

import { types } from 'node:util';
import { stackOf, TangoError, withUnknownOutcome } from '../../../common/tango-error.ts';
import { isOwnPromise } from '../base/signatures.ts';
import {
  abortedError,
  checkDurability,
  checkInteger,
  checkKeys,
  checkSignal,
  type Durability,
  invalid,
  isPlain,
} from '../records/log.ts';

/** The options of {@link Tango.transact} and {@link Tango.transactSync}. See docs/guides/transactions.md. */
export interface TransactOptions {
  /**
   * How many times the transaction is retried after a conflict, from 0 to 1,000,000. If the last attempt
   * also conflicts, the call fails with `ERR_CONFLICT`.
   * @default `100`
   */
  readonly retries?: number | undefined;
  /**
   * Whether changes are forbidden. If true, a change in the transaction throws `ERR_INVALID_ARGUMENT`.
   * @default `false`
   */
  readonly readOnly?: boolean | undefined;
  /**
   * Whether the transaction reads this thread's state without first catching up with the log. It still sees
   * one consistent snapshot, but may miss recent changes from other threads and processes. With etcd, this
   * saves a read-only transaction a round trip. A retry after a conflict sees the changes that caused the
   * conflict.
   * @default `false`
   */
  readonly stale?: boolean | undefined;
  /**
   * Cancels the transaction with `ERR_ABORTED`. The signal is checked before each attempt, so an attempt
   * that has started may still commit.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether the call waits until the transaction is durable on disk. It overrides the settings of the
   * objects and the log, and has no effect in memory or with etcd. See {@link Durability}.
   * @default The call waits if an object that it changes is set to `'commit'`, or if a nested transaction
   *   asks for `'commit'`. A transaction without changes waits if an object that it read is set to
   *   `'commit'`.
   */
  readonly durability?: Durability | undefined;
}

export interface CheckedTransact {
  readonly retries: number;
  readonly readOnly: boolean;
  readonly stale: boolean;
  readonly signal: AbortSignal | undefined;
  readonly durability: Durability | undefined;
}

/** The default of `retries` (docs/guides/transactions.md). */
const RETRIES = 100;
/** Enough for `rows.map((row) => ({ row, done: save(row) }))`. */
const RESULT_DEPTH_MAX = 2;
const KEYS = ['retries', 'readOnly', 'stale', 'signal', 'durability'];
const NO_OPTIONS = {
  retries: RETRIES,
  readOnly: false,
  stale: false,
  signal: undefined,
  durability: undefined,
};

/** Validates the arguments and applies defaults. Throws ERR_INVALID_ARGUMENT or ERR_ASYNC_TRANSACTION. */
export function checkTransact(body: unknown, options?: TransactOptions): CheckedTransact {
  if (typeof body !== 'function') throw invalid('body', body, 'a function');
  // Reject functions that do not run to completion when called: 'AsyncFunction', 'GeneratorFunction' …
  const kind = (body as { [Symbol.toStringTag]?: unknown })[Symbol.toStringTag];
  if (typeof kind === 'string' && kind.endsWith('Function'))
    throw asyncBodyError('the function was not run, so nothing was changed');
  if (options === undefined) return NO_OPTIONS;
  checkKeys('transact', options, KEYS);
  const { retries = RETRIES, readOnly = false, stale = false } = options;
  if (typeof readOnly !== 'boolean') throw invalid('readOnly', readOnly, 'a boolean');
  if (typeof stale !== 'boolean') throw invalid('stale', stale, 'a boolean');
  checkInteger('retries', retries, 0, 1_000_000);
  const durability = checkDurability(options.durability);
  return { retries, readOnly, stale, signal: checkSignal(options.signal), durability };
}

/**
 * Throws ERR_ABORTED if the signal is aborted, and ERR_CONFLICT if the retries are used up.
 * @param trimmed How many of the `attempts` so far ended because of a trim rather than a conflict.
 */
export function checkMayAttempt(
  { retries, signal }: CheckedTransact,
  attempts: number,
  trimmed: number,
): void {
  if (signal?.aborted) throw abortedError(signal);
  if (attempts <= retries) return;
  const text =
    trimmed === 0
      ? `the transaction conflicted with other changes on every attempt: attempts=${attempts}`
      : `values were trimmed while the transaction read them: attempts=${attempts}, trimmed=${trimmed}`;
  throw new TangoError('ERR_CONFLICT', `${text}; read fewer keys, or increase the option retries`);
}

/**
 * Throws if `result` is a promise, or contains the promise of an async function of the application. Code that
 * continues later has no snapshot, and its changes take effect on their own.
 */
export function checkResult<T>(result: T): T {
  const promises = isThenable(result) ? [result] : foreignPromisesIn(result, RESULT_DEPTH_MAX);
  if (promises === undefined) return result;
  const effect =
    'the transaction was rolled back, but changes that follow an await take effect outside it';
  const error = withUnknownOutcome(asyncBodyError(effect));
  // Warn if the rest of the function fails, since no caller sees that error.
  for (const promise of promises.filter(types.isPromise)) {
    promise.catch((cause) => {
      if (error.cause !== undefined) return;
      error.cause = cause;
      process.emitWarning(`${error.message}; it failed later: ${cause}`, {
        code: error.code,
        detail: stackOf(cause),
      });
    });
  }
  throw error;
}

/** Searches arrays and plain objects, and appends to `found`. Returns undefined if there are no promises. */
function foreignPromisesIn(
  container: unknown,
  depth: number,
  found?: unknown[],
): unknown[] | undefined {
  if (depth === 0 || !(Array.isArray(container) || isPlain(container))) return found;
  let promises = found;
  for (const value of Array.isArray(container) ? container : Object.values(container)) {
    if (typeof value !== 'object') continue;
    if (!isThenable(value)) promises = foreignPromisesIn(value, depth - 1, promises);
    else if (!isOwnPromise(value)) (promises ??= []).push(value);
  }
  return promises;
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function';
}

function asyncBodyError(effect: string): TangoError {
  const text =
    `a transaction function must not be async or return promises: ${effect}; use Sync ` +
    'methods such as setSync() in it, and await other work before or after the transaction';
  return new TangoError('ERR_ASYNC_TRANSACTION', text);
}

/** The return type of a transaction with an async function. Neither `await` nor then() compiles on it. */
export interface AsyncBodyRefused {
  then(because: 'the body of a transaction must not await: do so before or after it'): never;
}

/**
 * The type of a transaction function that returns a promise. It is `never` if T is `any` or `never`.
 */
export type AsyncBody<T> = 0 extends 1 & T
  ? never
  : [T] extends [never]
    ? never
    : T extends PromiseLike<unknown>
      ? () => T
      : never;
