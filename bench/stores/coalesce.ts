/**
 * Returns a function that schedules `call` as a microtask. All calls that are made before the microtask
 * runs share one invocation of `call` and its result.
 */
export function coalesce<T>(call: () => Promise<T>): () => Promise<T> {
  let next: Promise<T> | undefined;
  const begin = (): Promise<T> => {
    next = undefined;
    return call();
  };
  return () => (next ??= Promise.resolve().then(begin));
}
