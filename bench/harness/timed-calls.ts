/**
 * Loops that call a function for a given time. Every loop makes at least one call, unless `callsMax` is 0.
 */

/** The number of blocking calls per clock reading. Reading the clock can cost as much as a call. */
const CALLS_PER_CLOCK_READ = 16;

export interface CallsPlan {
  readonly ms: number;
  /** The number of calls in flight. Defaults to 1. `callForSync` ignores it. */
  readonly window?: number;
  /** The maximum number of calls. By default, only the time limits them. */
  readonly callsMax?: number;
}

/**
 * Makes calls, numbered from 0, for `ms`. Each completed call starts the next one. Resolves to the number
 * of calls once all have completed, and rejects with the first error.
 */
export async function callFor(
  { ms, window = 1, callsMax = Number.POSITIVE_INFINITY }: CallsPlan,
  call: (number: number) => unknown,
): Promise<number> {
  const endMs = performance.now() + ms;
  let calls = 0;
  const callRepeatedly = async (): Promise<void> => {
    while (calls < callsMax && (calls === 0 || performance.now() < endMs)) await call(calls++);
  };
  await Promise.all(Array.from({ length: window }, callRepeatedly));
  return calls;
}

/** The variant of `callFor` for blocking calls. */
export function callForSync(
  { ms, callsMax = Number.POSITIVE_INFINITY }: CallsPlan,
  call: (number: number) => void,
): number {
  const endMs = performance.now() + ms;
  let calls = 0;
  while (calls < callsMax && (calls === 0 || performance.now() < endMs)) {
    for (let i = 0; i < CALLS_PER_CLOCK_READ && calls < callsMax; i++) call(calls++);
  }
  return calls;
}
