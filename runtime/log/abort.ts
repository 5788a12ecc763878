/** Helpers for waits that an AbortSignal can cancel. */

import { abortedError } from '../../common/arguments.ts';
import { withCaller, withUnknownOutcome } from '../../common/tango-error.ts';
import { clearTimeout, setTimeout } from '../../shared-memory/real-time.ts';
import { inNextSlice } from './tick-slices.ts';

/** One listener per signal, shared by all callers, because Node warns about more than ten listeners. */
const listeners = new WeakMap<AbortSignal, ReturnType<typeof listen>>();

/**
 * Calls `onAbort` when the signal is aborted, but never if it is aborted already. Returns a function that
 * cancels the subscription.
 */
export function whenAborted(signal: AbortSignal | undefined, onAbort: () => void): () => void {
  if (signal === undefined) return () => {};
  const listener = listeners.get(signal) ?? listen(signal);
  const { callbacks } = listener;
  // Wrap the callback, so that the set holds two elements if the same function is passed twice.
  const call = (): void => onAbort();
  callbacks.add(call);
  return () => {
    callbacks.delete(call);
    if (callbacks.size > 0 || listeners.get(signal) !== listener) return;
    listeners.delete(signal);
    signal.removeEventListener('abort', listener.onAbort);
  };
}

function listen(signal: AbortSignal) {
  const callbacks = new Set<() => void>();
  const onAbort = (): void => {
    for (const call of callbacks) call();
  };
  signal.addEventListener('abort', onAbort, { once: true });
  const listener = { callbacks, onAbort };
  listeners.set(signal, listener);
  return listener;
}

/**
 * Settles like `result`, or rejects with ERR_ABORTED as soon as the signal is aborted. The operation itself
 * is not cancelled, and its result is ignored. A signal that is aborted already has no effect, so the caller
 * must check for that first.
 *
 * @param isChange Whether the operation is a change, whose outcome is then unknown after an abort.
 */
export async function unlessAborted<T>(
  result: Promise<T>,
  signal: AbortSignal | undefined,
  isChange = false,
): Promise<T> {
  if (signal === undefined) return result;
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const stop = whenAborted(signal, () => {
    const error = abortedError(signal);
    reject(isChange ? withUnknownOutcome(error) : error);
  });
  try {
    return await Promise.race([result, aborted]);
  } catch (error) {
    throw withCaller(error);
  } finally {
    stop();
  }
}

/** Calls `wake` after `ms`, without keeping the thread alive. Returns a function that cancels the timer. */
export function wakeAfter(ms: number, wake: () => void): () => void {
  const timer = setTimeout(wake, ms).unref();
  return () => clearTimeout(timer);
}

/** Yields to the event loop, and resolves in its next tick, with a new time slice. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise(inNextSlice);
}
