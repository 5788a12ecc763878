/** Tests how many handlers worker threads start: behind a producer, and under a rate limit. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { increment, unblock } from '../../../shared-memory/testing/block.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { LogLocations } from '../contract/places.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import type { RatesConfig } from './job-rates-worker.ts';

const WORKER = new URL(`./job-rates-worker${extname(import.meta.url)}`, import.meta.url);
const TIMEOUT_MS = 60_000;
/** The workers have to start STARTS handlers before the producer has added this many jobs for each start. */
const [STARTS, ADDS_PER_START_MAX] = [3000, 25];

const test = withCaseFilter(suite('job rates'));
const logs = new OpenedLogs({ logBytes: 2 ** 26, actorThreads: 1, link: 'direct' });
const places = new LogLocations();
const workers: Worker[] = [];

test.after.each(async () => {
  await Promise.all(workers.splice(0).map((worker) => worker.terminate()));
  await logs.close();
});
test.after(() => places.close());

async function startWorkers(count: number, config: RatesConfig): Promise<void> {
  for (let i = 0; i < count; i++) workers.push(new Worker(WORKER, { workerData: config }));
  const ready = Promise.all(workers.map((worker) => once(worker, 'message')));
  await within(TIMEOUT_MS, 'the start of the workers', ready);
}

function sharedCounts(length: number): Int32Array {
  return new Int32Array(new SharedArrayBuffer(length * Int32Array.BYTES_PER_ELEMENT));
}

for (const place of ['in memory', 'on disk']) {
  for (const [threads, concurrency] of [
    [1, 1],
    [1, 8],
    [2, 1],
  ]) {
    const isShort = place === 'in memory' && threads * concurrency === 1;
    const name = `work() runs behind a producer ${place}: threads=${threads}, concurrency=${concurrency}`;
    (isShort ? test : inLongRun(test))(name, async () => {
      const durability = place === 'in memory' ? {} : ({ durability: 'later' } as const);
      const tango = await logs.openWithThreads({ ...(await places.newLog(place)), ...durability });
      const [jobs, starts] = [await tango.jobs('jobs'), sharedCounts(1)];
      await startWorkers(threads, { handle: tango.handle, concurrency, starts });
      let adds = 0;
      while (starts[0] < STARTS && adds < STARTS * ADDS_PER_START_MAX) await jobs.add(adds++);
      assert.ok(starts[0] >= STARTS, `starts=${starts[0]}, adds=${adds}`);
    });
  }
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
