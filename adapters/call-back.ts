/** For packages whose stores answer by callback. */

export type Callback<T = void> = (error: Error | null, result?: T) => void;

/**
 * Starts `work` at once, and calls back once with its outcome, never before this function has returned.
 * Without a callback a failure is a warning: it should neither be lost nor end the service.
 */
export function callBack<T>(callback: Callback<T> | undefined, work: () => T | Promise<T>): void {
  let outcome: Promise<T>;
  try {
    outcome = Promise.resolve(work());
  } catch (error) {
    outcome = Promise.reject(error);
  }
  outcome.then(
    (result) => callback?.(null, result),
    (error: Error) => (callback ? callback(error) : process.emitWarning(error)),
  );
}
