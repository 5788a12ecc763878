/** A thread of the `waits` experiment. Executes each request and returns how long it had to wait. */
import { workerData } from 'node:worker_threads';
import { attach, type Tango, type TangoHandle, type TangoMap } from '../../../index.ts';
import { serveRequests } from '../../harness/request-thread.ts';

/**
 * A request to repeat one call for `ms`. If `ms` is infinite, the calls continue until the thread is
 * killed. The result is in milliseconds.
 */
export interface WaitRequest {
  /**
   * `transact` and `transactSync` make transfers between accounts; the result is the longest time between
   * two commits. `setSync` and `set` only write; the result is the duration of the first `get` afterwards.
   */
  readonly by: 'transact' | 'transactSync' | 'setSync' | 'set';
  readonly ms: number;
}

export const ACCOUNTS = 'accounts';
/** Few enough that threads conflict occasionally. */
const ACCOUNTS_COUNT = 1000;
/** These strides share no factor with `ACCOUNTS_COUNT`, so each of them visits every account. */
const [FROM_STEP, TO_STEP] = [7, 13];

class WaitTimer {
  readonly #tango: Tango;
  readonly #accounts: TangoMap<number, number>;
  #operations = 0;

  constructor(tango: Tango, accounts: TangoMap<number, number>) {
    this.#tango = tango;
    this.#accounts = accounts;
  }

  async run({ by, ms }: WaitRequest): Promise<number> {
    const endMs = performance.now() + ms;
    const transfer = (): void => this.#transfer();
    switch (by) {
      case 'transact':
        return await longestCallUntil(endMs, () => this.#tango.transact(transfer));
      case 'transactSync':
        return longestCallUntilSync(endMs, () => this.#tango.transactSync(transfer));
      case 'setSync':
        longestCallUntilSync(endMs, () => this.#accounts.setSync(this.#nextAccount(), 0));
        return this.#timeGet();
      case 'set':
        await longestCallUntil(endMs, () => this.#accounts.set(this.#nextAccount(), 0));
        return this.#timeGet();
    }
  }

  #nextAccount(): number {
    return this.#operations++ % ACCOUNTS_COUNT;
  }

  #transfer(): void {
    const from = (this.#operations * FROM_STEP) % ACCOUNTS_COUNT;
    const to = (this.#operations++ * TO_STEP + 1) % ACCOUNTS_COUNT;
    this.#accounts.setSync(from, (this.#accounts.get(from) ?? 0) - 1);
    this.#accounts.setSync(to, (this.#accounts.get(to) ?? 0) + 1);
  }

  #timeGet(): number {
    const startMs = performance.now();
    this.#accounts.get(0);
    return performance.now() - startMs;
  }
}

/** Repeats `call` until the time `endMs`, and resolves to the longest duration in milliseconds. */
async function longestCallUntil(endMs: number, call: () => Promise<unknown>): Promise<number> {
  let longestMs = 0;
  for (let lastMs = performance.now(); lastMs < endMs || longestMs === 0; ) {
    await call();
    const nowMs = performance.now();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
  }
  return longestMs;
}

/** The blocking variant of `longestCallUntil`. An await between calls would let the thread do other work. */
function longestCallUntilSync(endMs: number, call: () => unknown): number {
  let longestMs = 0;
  for (let lastMs = performance.now(); lastMs < endMs || longestMs === 0; ) {
    call();
    const nowMs = performance.now();
    longestMs = Math.max(longestMs, nowMs - lastMs);
    lastMs = nowMs;
  }
  return longestMs;
}

void serveRequests<WaitRequest>(async () => {
  const tango = await attach(workerData as TangoHandle);
  const timer = new WaitTimer(tango, await tango.map(ACCOUNTS));
  return {
    run: (request) => timer.run(request),
    [Symbol.asyncDispose]: () => tango.close(),
  };
});
