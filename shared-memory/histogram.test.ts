import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { newHistogram, recordMs } from './histogram.ts';
import { within } from './testing/within.ts';

const histogram = suite('histogram');

histogram('counts every time, also one that is too short for the clock', () => {
  const times = newHistogram();
  for (const ms of [0, -1, Number.NaN, 1e-7, 0.0012344]) recordMs(times, ms);
  assert.equal([times.count, times.min, times.max], [5, 1, 1234]);
});

histogram('keeps what a thread has recorded before it was killed', async () => {
  const times = newHistogram();
  const program = `
    const { parentPort, workerData } = require('node:worker_threads');
    workerData.record(1000);
    parentPort.postMessage('recorded');
    for (;;) workerData.record(7);`;
  const worker = new Worker(program, { eval: true, workerData: times });
  await within(20_000, 'the first time', once(worker, 'message'));
  await worker.terminate();
  assert.is(times.max, 1000);
});

histogram.run();
