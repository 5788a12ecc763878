/** Support for packages whose store interface uses callbacks. */

export type Callback<T = void> = (error: Error | null, result?: T) => void;

/**
 * Starts `work` immediately and passes its outcome to `callback`, once and always asynchronously. Without a
 * callback, a failure becomes a process warning, so that it is neither lost nor fatal.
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
    (error: Error) => (callback ? callback(error) : warn(error)),
  );
}

function warn(error: Error): void {
  try {
    process.emitWarning(error);
  } catch {
    // Node does not accept an error that was created in a test runner's sandbox.
    process.emitWarning(String(error));
  }
}
