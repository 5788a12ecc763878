/** A test worker that runs jobs, counts the starts of its handlers, and ends when the log is closed. */
import { parentPort, workerData } from 'node:worker_threads';
import { attach, type TangoHandle } from 'tangolog';
import { blockUntilNotified, increment } from '../../../shared-memory/testing/block.ts';

export interface RatesConfig {
  readonly handle: TangoHandle;
  readonly concurrency: number;
  /** The number of starts in each period. */
  readonly starts: Int32Array;
  /** Replaces the clock. `period[0]` is the current period, and handlers block while it is 0. */
  readonly clock: {
    readonly period: Int32Array;
    readonly firstMs: number;
    readonly stepMs: number;
  };
}

async function main({ handle, concurrency, starts, clock }: RatesConfig): Promise<void> {
  const period = (): number => clock.period[0];
  Date.now = () => clock.firstMs + period() * clock.stepMs;
  const jobs = await (await attach(handle)).jobs('jobs');
  const handler = (): void => {
    increment(starts, period());
    blockUntilNotified(clock.period.buffer as SharedArrayBuffer);
  };
  parentPort?.postMessage('ready');
  await jobs.work(handler, { concurrency });
}

void main(workerData as RatesConfig);
