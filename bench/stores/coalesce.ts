/**
 * Returns a function that schedules `call` as a microtask. All callers until that microtask runs share its
 * one invocation.
 */
export function coalesce<T>(call: () => Promise<T>): () => Promise<T> {
  let next: Promise<T> | undefined;
  const begin = (): Promise<T> => {
    next = undefined;
    return call();
  };
  return () => (next ??= Promise.resolve().then(begin));
}
