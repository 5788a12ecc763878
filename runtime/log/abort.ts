/** Waiting for something that a signal may end. */

import { abortedError } from '../../common/arguments.ts';
import { withCaller } from '../../common/tango-error.ts';
import { clearTimeout, setImmediate, setTimeout, turnMs } from '../../shared-memory/real-time.ts';

/** Many callers may share a signal. It has one listener for all of them: Node warns of more than ten. */
const listeners = new WeakMap<AbortSignal, ReturnType<typeof listen>>();

/** Calls `onAbort` when the signal is raised, unless the function that is returned was called before. */
export function whenAborted(signal: AbortSignal | undefined, onAbort: () => void): () => void {
  if (signal === undefined) return () => {};
  const listener = listeners.get(signal) ?? listen(signal);
  const { callbacks } = listener;
  // The same function may be passed twice.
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
 * Settles as `result` does, or rejects with ERR_ABORTED as soon as the signal is raised; the operation
 * itself then continues, and its result is ignored.
 */
export async function unlessAborted<T>(
  result: Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  if (signal === undefined) return result;
  let stop = (): void => {};
  const aborted = new Promise<never>((_, reject) => {
    stop = whenAborted(signal, () => reject(abortedError(signal)));
  });
  try {
    return await Promise.race([result, aborted]);
  } catch (error) {
    throw withCaller(error);
  } finally {
    stop();
  }
}

/** Calls `wake` after `ms`, unless the function that is returned has been called. Keeps no thread alive. */
export function wakeAfter(ms: number, wake: () => void): () => void {
  const timer = setTimeout(wake, ms).unref();
  return () => clearTimeout(timer);
}

/** Settles after the event loop has had a turn. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(() => {
      // What follows belongs to this turn, though it may ask for the time only at its end.
      turnMs();
      resolve();
    });
  });
}
