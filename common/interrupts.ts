/** Graceful shutdown of commands on a signal. */

export const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Calls `run`, and aborts `stop` when one of the signals arrives. If the same signal arrives again, it has
 * its default effect and kills the process.
 */
export async function interruptible<T>(
  signals: readonly NodeJS.Signals[],
  run: (stop: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const onSignal = (): void => stop.abort();
  for (const signal of signals) process.once(signal, onSignal);
  try {
    return await run(stop.signal);
  } finally {
    for (const signal of signals) process.off(signal, onSignal);
  }
}
