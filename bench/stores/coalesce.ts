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

/** Returns a function that collects items. The items that arrive before a microtask share one `write`. */
export function batched<T>(write: (items: T[]) => unknown): (item: T) => Promise<unknown> {
  const items: T[] = [];
  const flush = coalesce(async () => write(items.splice(0)));
  return (item) => {
    items.push(item);
    return flush();
  };
}
