/** What `transact` accepts. */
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
  /** Conflicts before ERR_CONFLICT, 0 … 1,000,000; default 100. */
  readonly retries?: number | undefined;
  /** The body changes nothing: a change in it fails with ERR_INVALID_ARGUMENT. */
  readonly readOnly?: boolean | undefined;
  /** Reads the view as it is, without checking the log for news. */
  readonly stale?: boolean | undefined;
  /** Checked before every attempt. */
  readonly signal?: AbortSignal | undefined;
  /** Whether the result waits for the disk; default: if any object that the body changes does. */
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

/** Throws ERR_INVALID_ARGUMENT, ERR_ASYNC_TRANSACTION. */
export function checkTransact(body: unknown, options?: TransactOptions): CheckedTransact {
  if (typeof body !== 'function') throw invalid('body', body, 'a function');
  // Functions that do not run to their end when they are called: 'AsyncFunction', 'GeneratorFunction' …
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

/** Refuses a promise: a body that continued later would do so without its snapshot. */
export function checkResult<T>(result: T): T {
  if (result === undefined || result === null) return result;
  const { then } = result as { then?: unknown };
  if (typeof then !== 'function') return result;
  const error = asyncBody();
  // What it still does is no part of the transaction, and its failure would otherwise go unnoticed.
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

/** The type of a transaction whose body is async: neither `await` nor then() compiles. */
export interface AsyncBodyRefused {
  then(because: 'the body of a transaction must not await: do so before or after it'): never;
}

/** The body, if it returns a promise: not for `any`, nor for a body that only throws. */
export type AsyncBody<T> = 0 extends 1 & T
  ? never
  : [T] extends [never]
    ? never
    : T extends PromiseLike<unknown>
      ? () => T
      : never;
