/** Tracks whether a thread may still use the log, and translates internal errors for the application. */

import { TangoError, withCaller, withUnknownOutcome } from '../../common/tango-error.ts';
import type { ThreadTable } from '../../shared-memory/thread-table.ts';
import type { Completion } from './deferred.ts';
import { publish } from './events.ts';
import { memoryError } from './memory-error.ts';
import type { PendingChanges } from './pending-changes.ts';

/** checkSampled() reads shared memory in one call out of 32. */
const CHECK_MASK = 31;
const CLOSED = 'the log is closed';
const ABANDONED = 'the thread that opened the log has exited; open the log in a long-lived thread';

type Threads = Pick<ThreadTable, 'closed' | 'notice'>;
type Pending = Pick<PendingChanges, 'isStopped' | 'sawClose'>;

/** The callbacks of whenReported(), by error. */
const reportCallbacks = new WeakMap<TangoError, () => void>();

export class OpenState {
  /** The number of errors that inOrder() has not delivered yet. */
  #delayedErrors = 0;
  readonly #threads: Threads;
  readonly #isReadOnly: boolean;
  readonly #pending: Pending | undefined;
  #isClosedHere = false;
  #hasOwnerEnded = false;
  #calls = 0;

  constructor(threads: Threads, isReadOnly = false, pending?: Pending) {
    this.#pending = pending;
    this.#isReadOnly = isReadOnly;
    this.#threads = threads;
  }

  /**
   * Closes the log for this thread only. When the owner closes the log for all threads, it sets a flag in the
   * thread table instead.
   */
  close(): void {
    this.#isClosedHere = true;
    this.#threads.notice();
  }

  /** Called when the owner has closed the log, or has exited without closing it. */
  ownerEnded(): void {
    this.#hasOwnerEnded = true;
    this.close();
  }

  get isOpen(): boolean {
    return !this.#isClosedHere && !this.#threads.closed() && !this.#pending?.isStopped;
  }

  /** Throws ERR_CLOSED if the log is closed. */
  check(): void {
    if (!this.isOpen) throw this.closedError();
  }

  /** Like check(), for a call that changes the log. Throws ERR_READ_ONLY if the log is read-only. */
  checkWritable(): void {
    this.check();
    if (this.#isReadOnly) throw readOnlyError();
  }

  /** Returns the ERR_CLOSED error for a new call, or for a call that closing has failed with `cause`. */
  closedError(cause?: TangoError): TangoError {
    const isAbandoned = this.#hasOwnerEnded && !this.#threads.closed();
    this.#pending?.sawClose();
    const outcome = cause?.outcome ?? 'not-applied';
    return new TangoError('ERR_CLOSED', isAbandoned ? ABANDONED : CLOSED, { cause, outcome });
  }

  /**
   * Like check(), but it may succeed up to 31 more times after the owner has closed the log. It is for reads
   * of this thread's own views, where checking shared memory would account for a quarter of a read's
   * duration.
   */
  checkSampled(): void {
    if (this.#isClosedHere || (++this.#calls & CHECK_MASK) === 0) this.check();
  }

  /** Settles like `result`, but translates an error for the application. */
  async run<T>(result: Promise<T>): Promise<T> {
    try {
      return await result;
    } catch (error) {
      return await this.failed(error);
    }
  }

  /** Returns the result of `body`, but translates an error for the application. */
  runSync<T>(body: () => T): T {
    try {
      return body();
    } catch (error) {
      throw this.#translate(error, this.runSync);
    }
  }

  /**
   * Rejects with the translated error, after a delay that lets the stack trace include the awaiting
   * functions. To get that trace in a `new Promise`, call `resolve(failed(error))`, not `reject(error)`.
   */
  async failed(error: unknown): Promise<never> {
    // A promise that is resolved with another promise is linked to it only two microtasks later.
    await undefined;
    await undefined;
    throw this.#translate(error);
  }

  /**
   * Returns a completion that settles a promise through `resolve`. Such promises settle in the order of their
   * completions: while failed() delays an error, the results after it are delayed as much.
   */
  inOrder<T>(resolve: (value: T | Promise<T>) => void): Completion<T> {
    return {
      done: (value) => resolve(this.#delayedErrors === 0 ? value : delayed(value)),
      failed: (error) => {
        const rejection = this.failed(error);
        this.#delayedErrors++;
        rejection.catch(() => this.#delayedErrors--);
        resolve(rejection);
      },
    };
  }

  /**
   * Returns the error that the application gets for `error`, with the stack of its call. withCaller()
   * explains `entryPoint`.
   */
  #translate(error: unknown, entryPoint?: (...args: never) => unknown): unknown {
    // Actor threads exit when the log closes, so that case is reported as ERR_CLOSED.
    const isExit = error instanceof TangoError && error.code === 'ERR_ACTOR_EXITED';
    const translated =
      isExit && !this.isOpen
        ? this.closedError(error)
        : memoryError(error, 'store less in this process, or raise its memory limit');
    // An error that the application threw already has the right stack.
    if (!(translated instanceof TangoError)) return translated;
    reportCallbacks.get(translated)?.();
    if (translated.code === 'ERR_LOG_FULL') publish('full', () => ({ error: translated }));
    // An allocation can fail at any step of a call.
    const isAllocation = error instanceof RangeError;
    return withCaller(isAllocation ? withUnknownOutcome(translated) : translated, entryPoint);
  }
}

/** Runs `callback` just before a blocking call throws `error`, or an async call rejects with it. */
export function whenReported(error: TangoError, callback: () => void): void {
  reportCallbacks.set(error, callback);
}

/** Returns whether `error` reports an orderly close, as opposed to an owner that exited without closing. */
export function isClosing(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_CLOSED' && error.message === CLOSED;
}

export function closedError(): TangoError {
  return new TangoError('ERR_CLOSED', CLOSED);
}

export function readOnlyError(object?: string): TangoError {
  const text = `the log is read-only${object === undefined ? '' : `: object=${object}`}`;
  const remedy = 'to change it or to wait for changes, open it without readOnly';
  return new TangoError(
    'ERR_READ_ONLY',
    `${text}; ${remedy}`,
    object === undefined ? {} : { object },
  );
}

/** Resolves after as many microtasks as OpenState.failed() takes to reject. */
async function delayed<T>(value: T): Promise<T> {
  await undefined;
  await undefined;
  return value;
}
