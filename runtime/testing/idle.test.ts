/** An open log that is not in use rarely wakes its threads, and none of them spins. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { sleep, within } from '../../shared-memory/testing/within.ts';
import { open } from '../open.ts';
import type { Tango } from '../tango.ts';
import { AttachedWorker } from './attached-worker.ts';

const QUIET_MS = IS_LONG ? 1500 : 500;
/** The delay before each measurement, so that leftover work can finish. */
const SETTLE_MS = IS_LONG ? 300 : 100;
const TRIES = 30;
/** The idle process wakes about 10 times per second. With housekeeping at full rate, it wakes 190 times. */
const WAKE_UPS_PER_S_MAX = 30;
/** A thread that spins has no wake-ups, but uses at least this fraction of a core. */
const SPINNING_SHARE = 0.05;
const DEADLINE_MS = 20_000;
const LOAD_ENTRIES = IS_LONG ? 10_000 : 1000;

const idle = suite('idle');

let tango: Tango;
let workers: AttachedWorker[];

idle.before(async () => {
  tango = await open({ logBytes: 16 << 20, holeFillMs: 100, link: 'mailbox' });
  workers = await Promise.all([0, 1].map(() => AttachedWorker.start(tango.handle)));
});

idle.after(async () => {
  for (const worker of workers) await worker.terminate();
  await within(DEADLINE_MS, 'the close', tango.close());
});

/** Measures the wake-ups of all threads, and their CPU time as a fraction of one core. */
async function measure(): Promise<{ wakeUpsPerS: number; share: number }> {
  const startMs = performance.now();
  const cpuBefore = process.cpuUsage();
  const sleepsBefore = process.resourceUsage().voluntaryContextSwitches;
  await sleep(QUIET_MS);
  const sleeps = process.resourceUsage().voluntaryContextSwitches - sleepsBefore;
  const { user, system } = process.cpuUsage(cpuBefore);
  const seconds = (performance.now() - startMs) / 1000;
  return { wakeUpsPerS: sleeps / seconds, share: (user + system) / 1e6 / seconds };
}

/**
 * Passes as soon as one measurement is quiet. V8 collects garbage in the background for some seconds after
 * a load, and longer on a busy machine, so early measurements may be noisy. A spinning thread is never
 * quiet.
 */
async function checkQuiet(when: string): Promise<void> {
  const results: string[] = [];
  for (let i = 0; i < TRIES; i++) {
    await sleep(SETTLE_MS);
    const { wakeUpsPerS, share } = await measure();
    if (wakeUpsPerS <= WAKE_UPS_PER_S_MAX && share < SPINNING_SHARE) return;
    results.push(
      `${wakeUpsPerS.toFixed(0)} wake-ups/s and ${(100 * share).toFixed(2)} % of a core`,
    );
  }
  assert.unreachable(`${when}: ${results.join(', ')}`);
}

idle('is idle while no thread makes a request', async () => {
  await checkQuiet('before the first append');
});

idle('is idle again after load from every thread has stopped', async () => {
  const payload = new Uint8Array(100);
  while (tango.log.tailSync() < LOAD_ENTRIES) {
    const own = Array.from({ length: 50 }, () => tango.log.append(payload, { streams: [1] }));
    const others = workers.map((worker) => worker.call('append', 50, 'load'));
    await within(DEADLINE_MS, 'the load', Promise.all([...own, ...others]));
    for (const worker of workers) await worker.call('appendSync', 20, 'load');
    tango.log.appendSync(payload);
  }
  await checkQuiet('after load');
  assert.is(tango.stats().busy, 0);
});

idle('is idle after a stream is read to its end and the log is trimmed', async () => {
  const cursor = tango.log.stream(1);
  await cursor.sync();
  cursor.playSync(() => {});
  await tango.log.trimPrefix(await tango.log.tail());
  await checkQuiet('after reading and trimming');
});

idle.run();
