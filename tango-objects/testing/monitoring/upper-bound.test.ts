/** Tests the upper bound that `memory.used` reports until a thread's first measurement finishes. */
import * as assert from 'uvu/assert';
import { pause } from '../../../runtime/log/procedure.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const VALUE = 'x'.repeat(10_000);

const logs = new OpenedLogs({ logBytes: 2 ** 24, actorThreads: 1, compaction: false });
const upperBound = logs.suite('upper bound of memory.used');

/** Adds `count` values of 10 kB under new keys. */
async function add(tango: Tango, count: number, isInLog = false): Promise<void> {
  const map = await (isInLog ? tango.map('map', { values: 'log' }) : tango.map('map'));
  for (let i = 0; i < count; i++) await map.set(map.size, VALUE);
}

/** Writes a checkpoint, and runs `change` between the checkpoint's mark and its record. */
async function duringCheckpoint(tango: Tango, change: () => Promise<void>): Promise<void> {
  const { offers } = viewsOf(tango).checkpointer;
  const collect = offers.collect.bind(offers);
  let [isMarked, isChanged] = [false, false];
  offers.collect = function* (mark) {
    isMarked = true;
    while (!isChanged) yield* pause(1);
    return yield* collect(mark);
  };
  const checkpoint = tango.checkpoint();
  try {
    await until('the mark', () => isMarked);
    await change();
  } finally {
    isChanged = true;
    await checkpoint;
  }
}

/** Returns the size that a new client reports if each of its measurements is cancelled. */
async function boundOf(tango: Tango): Promise<number> {
  const client = await logs.attach(tango);
  const { checkpointer } = viewsOf(client);
  let hasStarted = false;
  checkpointer.measure = function* () {
    hasStarted = true;
    yield* pause(0);
    return undefined;
  };
  client.metrics();
  await until('the start of a measurement', () => hasStarted);
  return client.stats().memory.used;
}

/** Checks that the bound includes all the data, and does not count the checkpoint twice. */
async function checkBound(tango: Tango): Promise<void> {
  const bound = await boundOf(tango);
  const { checkpointer, run } = viewsOf(tango);
  const measured = (await run(checkpointer.measure(() => false)))?.dataBytes;
  assert.ok(measured);
  assert.ok(bound >= measured, `too low: bound=${bound}, measured=${measured}`);
  assert.ok(bound < 1.5 * measured, `too high: bound=${bound}, measured=${measured}`);
}

for (const isInLog of [false, true]) {
  const kind = isInLog ? 'values in the log' : 'values in memory';

  upperBound(`includes the changes during a checkpoint: ${kind}`, async () => {
    const tango = await logs.open();
    await add(tango, 100, isInLog);
    await duringCheckpoint(tango, () => add(tango, 100, isInLog));
    await checkBound(tango);
  });

  upperBound(`includes each change after a checkpoint: ${kind}`, async () => {
    const tango = await logs.open();
    await add(tango, 200, isInLog);
    await tango.forget(await tango.checkpoint());
    // The changes span one step of the log's byte count.
    for (let i = 0; i < 8; i++) {
      await checkBound(tango);
      await add(tango, 1, isInLog);
    }
  });

  upperBound(`holds after a restart, with entries of uneven sizes: ${kind}`, async () => {
    const options = { directory: logs.directory, durability: 'later' } as const;
    const first = await logs.openWithThreads(options);
    await add(first, 210, isInLog);
    for (let i = 0; i < 500; i++) await first.log.append(Uint8Array.of(0));
    await duringCheckpoint(first, () => add(first, 20, isInLog));
    await add(first, 20, isInLog);
    await first.close();
    await checkBound(await logs.openWithThreads(options));
  });
}

upperBound.run();
