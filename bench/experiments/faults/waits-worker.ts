/** A thread of the `waits` experiment. Executes each request and returns how long it had to wait. */
import { threadId, workerData } from 'node:worker_threads';
import { attach, type TangoHandle } from '../../../index.ts';
import { keysOf } from '../../harness/random.ts';
import { serveRequests } from '../../harness/threads.ts';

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

/** The wait in milliseconds, and the number of calls that completed. */
export interface Wait {
  readonly ms: number;
  readonly calls: number;
}

void serveRequests<WaitRequest, Wait>(async () => {
  const tango = await attach(workerData as TangoHandle);
  const accounts = await tango.map<number, number>(ACCOUNTS);
  // Each thread has its own seed. Threads that visit the accounts in the same order would conflict in step.
  const nextAccount = keysOf('uniform', ACCOUNTS_COUNT, threadId);
  const transfer = (from: number, to: number) => (): void => {
    accounts.setSync(from, (accounts.get(from) ?? 0) - 1);
    accounts.setSync(to, (accounts.get(to) ?? 0) + 1);
  };
  const callsBy = {
    transact: () => tango.transact(transfer(nextAccount(), nextAccount())),
    transactSync: () => tango.transactSync(transfer(nextAccount(), nextAccount())),
    setSync: () => accounts.setSync(nextAccount(), 0),
    set: () => accounts.set(nextAccount(), 0),
  };
  const run = async ({ by, ms }: WaitRequest): Promise<Wait> => {
    const isBlocking = by.endsWith('Sync');
    let [calls, longestMs, lastMs] = [0, 0, performance.now()];
    for (const endMs = lastMs + ms; lastMs < endMs || calls === 0; calls++) {
      const pending = callsBy[by]();
      // An await between blocking calls would let the thread do other work.
      if (!isBlocking) await pending;
      const nowMs = performance.now();
      longestMs = Math.max(longestMs, nowMs - lastMs);
      lastMs = nowMs;
    }
    if (by.startsWith('transact')) return { ms: longestMs, calls };
    accounts.get(0);
    return { ms: performance.now() - lastMs, calls };
  };
  return { run, [Symbol.asyncDispose]: () => tango.close() };
});
