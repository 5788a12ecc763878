/** Tests how many handlers worker threads start under a rate limit. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { increment, unblock } from '../../../shared-memory/testing/block.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import type { RatesConfig } from './job-rates-worker.ts';

const WORKER = new URL(`./job-rates-worker${extname(import.meta.url)}`, import.meta.url);
const TIMEOUT_MS = 60_000;

const test = withCaseFilter(suite('job rates'));
const logs = new OpenedLogs({ logBytes: 2 ** 26, actorThreads: 1, link: 'direct' });
const workers: Worker[] = [];

test.after.each(async () => {
  await Promise.all(workers.splice(0).map((worker) => worker.terminate()));
  await logs.close();
});

async function startWorkers(count: number, config: RatesConfig): Promise<void> {
  for (let i = 0; i < count; i++) workers.push(new Worker(WORKER, { workerData: config }));
  const ready = Promise.all(workers.map((worker) => once(worker, 'message')));
  await within(TIMEOUT_MS, 'the start of the workers', ready);
}

function sharedCounts(length: number): Int32Array {
  return new Int32Array(new SharedArrayBuffer(length * Int32Array.BYTES_PER_ELEMENT));
}

test('threads together start `max` handlers per period, also if their takes were earlier', async () => {
  const [threads, concurrency, perMs, periods] = [2, 3, 600_000, 4];
  const max = threads * concurrency;
  const tango = await logs.openWithThreads();
  const jobs = await tango.jobs('jobs');
  await jobs.limit({ max, perMs });
  await Promise.all(Array.from({ length: 2 * periods * max }, (_, i) => jobs.add(i)));
  const starts = sharedCounts(periods);
  const clock = { period: sharedCounts(1), firstMs: Date.now(), stepMs: perMs + 1000 };
  await startWorkers(threads, { handle: tango.handle, concurrency, starts, clock });
  // Each thread blocks in its first handler, so the other jobs that it has taken start in the next period.
  await until('a handler in each thread', () => starts[0] >= threads);
  for (let period = 1; period < periods; period++) {
    if (period === 1) unblock(clock.period.buffer as SharedArrayBuffer);
    else increment(clock.period, 0);
    await until(`the jobs of period ${period}`, () => starts[period] >= max);
  }
  assert.equal([...starts], [threads, max, max, max]);
});

test.run();
