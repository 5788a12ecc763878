/** Times the first calls of a thread, before V8 has optimized any of their code. */

import { performance } from 'node:perf_hooks';
import { open } from '../../index.ts';
import { openPairs, pairsIn } from '../stores/pairs.ts';
import type { TransactionLocation } from './clients/transaction-client.ts';
import { TENTH_OF_SECOND_MS } from './measure-load.ts';

export interface FirstCallsTask {
  /** The store to connect to. If undefined, the thread opens its own log, as a new program would. */
  readonly location: TransactionLocation | undefined;
  readonly operation: 'set' | 'transaction';
  readonly keys: number;
  /** The thread makes at least `calls` calls and runs for at least `ms`. */
  readonly calls: number;
  readonly ms: number;
}

export interface FirstCalls {
  /** When each of the first `calls` calls completed, in milliseconds since the first call started. */
  readonly endedMs: Float64Array;
  /** The number of calls that completed in each tenth of a second. */
  readonly tenths: number[];
}

export async function makeFirstCalls(task: FirstCallsTask): Promise<FirstCalls> {
  const { location, operation, keys, calls, ms } = task;
  await using store = await (location ? openPairs(location) : pairsIn(await open()));
  const endedMs = new Float64Array(calls);
  const tenths: number[] = new Array(Math.ceil(ms / TENTH_OF_SECOND_MS)).fill(0);
  const isTransaction = operation === 'transaction';
  const begunMs = performance.now();
  for (let call = 0, now = 0; call < calls || now < ms; call++) {
    const key = call % keys;
    if (isTransaction) store.transact(() => store.set(key, (store.get(key) ?? 0) + 1));
    else store.set(key, call);
    now = performance.now() - begunMs;
    if (call < calls) endedMs[call] = now;
    if (now < ms) tenths[Math.floor(now / TENTH_OF_SECOND_MS)]++;
  }
  return { endedMs, tenths };
}
