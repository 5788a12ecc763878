/**
 * Deadlines for tests, which uvu has none of.
 *
 *     const value = await within(1000, 'the reply of the sequencer', reply);
 *     await until('its index comes back', () => tango.stats().attached === 1);
 */
import { inspect } from 'node:util';
import { setTimeout } from '../real-time.ts';
import { Patience } from './patience.ts';

/** Nothing that a test waits for takes a quiet machine as long. */
const LATEST_MS = 30_000;
const LOOK_MS = 1;

/**
 * Settles as `promise` does if that happens within `ms` milliseconds, more on a busy machine, and else
 * rejects with an error that says `what` was awaited. The awaited work is not stopped.
 */
export async function within<T>(ms: number, what: string, promise: PromiseLike<T>): Promise<T> {
  let patience: Patience | undefined;
  // Made before the wait, so that its stack shows the caller.
  const late = new Error(`not within ${ms} ms: ${what}`);
  const deadline = new Promise<never>((_resolve, reject) => {
    patience = new Patience(ms, () => reject(late));
  });
  try {
    return await Promise.race([promise, deadline]);
  } finally {
    patience?.end();
  }
}

/** Settles once `holds()` is true: it is asked again and again. Rejects as `within` does. */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  let isLate = false;
  const look = async (): Promise<void> => {
    while (!isLate && !(await holds())) await rest(LOOK_MS);
  };
  try {
    await within(LATEST_MS, what, look());
  } finally {
    isLate = true;
  }
}

/** Lets other threads and timers have their turn. A test that needs a result waits for that instead. */
export function rest(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * For work that is given a time, where a test needs an amount: runs it for `seconds`, and then twice as long
 * each time, until `isEnough`. A result that is wrong has to make `run` throw, so that it is not tried again.
 */
export async function forLongEnough<T>(
  seconds: number,
  run: (seconds: number) => Promise<T>,
  isEnough: (result: T) => boolean,
): Promise<T> {
  for (let time = seconds; ; time *= 2) {
    const result = await run(time);
    if (isEnough(result)) return result;
    if (time * 1000 >= LATEST_MS) throw new Error(`too little in ${time} s: ${inspect(result)}`);
  }
}
