/** The options of `transact`, and the validation of its arguments. */
import { types } from 'node:util';
import { TangoError } from '../../../common/tango-error.ts';
import {
  checkDurability,
  checkInteger,
  checkKeys,
  checkSignal,
  type Durability,
  invalid,
} from '../records/log.ts';

export interface TransactOptions {
  /**
   * How often the transaction is retried after a conflict before it fails with ERR_CONFLICT, 0 to
   * 1,000,000.
   * @default 100
   */
  readonly retries?: number | undefined;
  /**
   * If true, any change inside the transaction throws ERR_INVALID_ARGUMENT.
   * @default false
   */
  readonly readOnly?: boolean | undefined;
  /**
   * If true, the transaction reads this thread's views as they are, without first catching up with the log.
   * @default false
   */
  readonly stale?: boolean | undefined;
  /** Cancels the transaction with ERR_ABORTED. The signal is checked before each attempt. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Whether the result waits until the changes are on disk. By default it waits if any object that the
   * transaction changes is configured to wait.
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

const RETRIES = 100;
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
  if (typeof kind === 'string' && kind.endsWith('Function')) throw asyncBody();
  if (options === undefined) return NO_OPTIONS;
  checkKeys('transact', options, KEYS);
  const { retries = RETRIES, readOnly = false, stale = false } = options;
  if (typeof readOnly !== 'boolean') throw invalid('readOnly', readOnly, 'a boolean');
  if (typeof stale !== 'boolean') throw invalid('stale', stale, 'a boolean');
  checkInteger('retries', retries, 0, 1_000_000);
  const durability = checkDurability(options.durability);
  return { retries, readOnly, stale, signal: checkSignal(options.signal), durability };
}

/** Throws if `result` is a promise: a transaction function that continued later would have no snapshot. */
export function checkResult<T>(result: T): T {
  if (result === undefined || result === null) return result;
  const { then } = result as { then?: unknown };
  if (typeof then !== 'function') return result;
  const error = asyncBody();
  // The rest of the function is not part of the transaction. Warn if it fails, or that would go unnoticed.
  if (types.isPromise(result)) {
    result.catch((cause) => {
      error.cause ??= cause;
      process.emitWarning(`${error.message}; it failed later: ${cause}`, { code: error.code });
    });
  }
  throw error;
}

function asyncBody(): TangoError {
  const text =
    'the body of a transaction must not await, nor return a promise: await what it needs before the ' +
    'transaction, and what follows from it afterwards; nothing is changed';
  return new TangoError('ERR_ASYNC_TRANSACTION', text);
}

/** The return type of a transaction with an async function. Neither `await` nor then() compiles on it. */
export interface AsyncBodyRefused {
  then(because: 'the body of a transaction must not await: do so before or after it'): never;
}

/**
 * The type of a transaction function that returns a promise. Excludes `any` and functions that only throw.
 */
export type AsyncBody<T> = 0 extends 1 & T
  ? never
  : [T] extends [never]
    ? never
    : T extends PromiseLike<unknown>
      ? () => T
      : never;
