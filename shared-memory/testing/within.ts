/**
 * Timeouts for tests, which uvu does not provide.
 *
 *     const value = await within(1000, 'the reply of the sequencer', reply);
 *     await until('its index comes back', () => tango.stats().attached === 1);
 */
import { channel } from 'node:diagnostics_channel';
import { inspect } from 'node:util';
import { setTimeout } from '../real-time.ts';
import { LoadAwareDeadline } from './load-aware-deadline.ts';

/** A timeout is published on this diagnostics channel, to which the test runner subscribes. */
export const TIMEOUT_CHANNEL = 'tangolog.test.timeout';

/** The default timeout. It is longer than any wait of a test on an idle machine. */
const TIMEOUT_MS = 30_000;
const POLL_MS = 1;

/**
 * Settles like `promise` if that settles within `ms` milliseconds (longer on a busy machine). Otherwise it
 * rejects with an error that names `what`. The awaited work is not cancelled.
 */
export async function within<T>(ms: number, what: string, promise: PromiseLike<T>): Promise<T> {
  let timer: LoadAwareDeadline | undefined;
  // Made before the wait, so that its stack shows the caller.
  const late = new Error(`not within ${ms} ms: ${what}`);
  const deadline = new Promise<never>((_resolve, reject) => {
    timer = new LoadAwareDeadline(ms, () => {
      // Publish BEFORE rejecting, because the test then kills its child processes.
      channel(TIMEOUT_CHANNEL).publish(late);
      reject(late);
    });
  });
  try {
    return await Promise.race([promise, deadline]);
  } finally {
    timer?.end();
  }
}

/** Polls `holds()` until it returns true. Rejects on timeout, like within(). */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  let isLate = false;
  const poll = async (): Promise<void> => {
    while (!isLate && !(await holds())) await sleep(POLL_MS);
  };
  try {
    await within(TIMEOUT_MS, what, poll());
  } finally {
    isLate = true;
  }
}

/** Sleeps, so that other threads and timers can run. A test that needs a result should wait for that. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Runs time-bounded work until it has done enough. It starts with `seconds` and doubles the time until
 * `isEnough` accepts the result. `run` must throw on a wrong result, so that a retry cannot hide it.
 */
export async function forLongEnough<T>(
  seconds: number,
  run: (seconds: number) => Promise<T>,
  isEnough: (result: T) => boolean,
): Promise<T> {
  for (let time = seconds; ; time *= 2) {
    const result = await run(time);
    if (isEnough(result)) return result;
    if (time * 1000 >= TIMEOUT_MS) throw new Error(`too little in ${time} s: ${inspect(result)}`);
  }
}
