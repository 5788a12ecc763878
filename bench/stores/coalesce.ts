/** Coalesces calls: all callers before the next microtask share one invocation of `call`. */
export function coalesce<T>(call: () => Promise<T>): () => Promise<T> {
  let next: Promise<T> | undefined;
  const begin = (): Promise<T> => {
    next = undefined;
    return call();
  };
  return () => (next ??= Promise.resolve().then(begin));
}
