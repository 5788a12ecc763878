/**
 * Tests that single-process guarantees still hold when several processes share the log, one guarantee per
 * test.
 */

import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { Random } from '../../../actors/simulation/random.ts';
import type { ClusterLog } from '../../../runtime/cluster/cluster-log.ts';
import { MemoryCluster } from '../../../runtime/cluster/testing/memory-cluster.ts';
import { DEFAULT_TIMES } from '../../../runtime/log/client-options.ts';
import { openInThread } from '../../../runtime/testing/in-thread-log.ts';
import { firstIncarnation } from '../../../shared-memory/process-table.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { sleep, until, within } from '../../../shared-memory/testing/within.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import { attach, Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const SHAPE = { logBytes: 2 ** 20, entryBytesMax: 4096, backpointers: 4 };

const logs = new OpenedLogs();
const rules = logs.suite('processes that share a log');

async function join(log: ClusterLog): Promise<Tango> {
  return logs.add(await openInThread(Tango, { ...SHAPE, spareUnits: 0 }, log));
}

async function processes(
  count: number,
  delayMsMax: number,
): Promise<{ tango: Tango; map: TangoMap<number, string> }[]> {
  const cluster = new MemoryCluster({ random: new Random(1), shape: SHAPE, delayMsMax });
  const all = [];
  for (let i = 0; i < count; i++) {
    const tango = await join(await cluster.open());
    all.push({ tango, map: await tango.map<number, string>('m') });
  }
  return all;
}

rules('a transaction does not fail because of a stale view of an acknowledged change', async () => {
  const [one, other] = await processes(2, 20);
  for (let i = 0; i < 20; i++) {
    await one.map.set(0, `${i}`);
    await other.tango.transact(() => {
      const found = other.map.get(0);
      if (found !== `${i}`) throw new Error(`found=${found} expected=${i}`);
    });
  }
});

inLongRun(rules)('checkpoints of several processes do not fill the log', async () => {
  const all = await processes(3, 0);
  const checkpoints = (): number =>
    all.reduce((sum, { tango }) => sum + tango.stats().thread.checkpoints, 0);
  let isOver = false;
  // The state takes more than a quarter of the log, so the log cannot hold a checkpoint from every process
  // at once.
  const writing = all.map(async ({ map }, first) => {
    for (let i = first; !isOver; i++) await map.set(i % 75, 'x'.repeat(4000));
  });
  await until('four checkpoints', () => checkpoints() >= 4);
  isOver = true;
  await Promise.all(writing);
  await Promise.all(all.map(({ tango }) => tango.sync()));
  for (const { map } of all) assert.equal([...map], [...all[0].map]);
});

rules('asks a slow cluster only once and uses its late reply', async () => {
  const cluster = new MemoryCluster({ random: new Random(1), shape: SHAPE });
  const log = await cluster.open();
  const tango = await join(log);
  const sync = log.sync.bind(log);
  let asked = 0;
  log.sync = async () => {
    asked++;
    // Longer than a thread waits before it repeats a request to its gateway.
    await sleep(3 * DEFAULT_TIMES.requestMs);
    return sync();
  };
  await within(10_000, 'a late answer', tango.sync());
  assert.is(asked, 1);
});

inLongRun(rules)(
  'a change succeeds even if it arrives after more data than memory holds',
  async () => {
    const cluster = new MemoryCluster({ random: new Random(1), shape: SHAPE, delayMsMax: 0 });
    const [log, slow] = [await cluster.open(), await cluster.open()];
    const [one, other] = [await join(log), await join(slow)];
    const [map, same] = [await one.map('m'), await other.map('m')];
    const append = slow.append.bind(slow);
    let goOn = (): void => {};
    const waits = new Promise<void>((done) => {
      goOn = done;
    });
    slow.append = async (...batch) => {
      await waits;
      return append(...batch);
    };
    const late = same.set('late', 1);
    for (let i = 0; i < 500; i++) await map.set(i % 20, 'x'.repeat(3000));
    goOn();
    await within(20_000, 'the late change', late);
    await one.sync();
    assert.is(map.get('late'), 1);
  },
);

inLongRun(rules)(
  'a process that was disconnected resumes from a checkpoint that it has not received yet',
  async () => {
    const cluster = new MemoryCluster({ random: new Random(1), shape: SHAPE });
    const [log, cut] = [await cluster.open(), await cluster.open()];
    const [one, other] = [await join(log), await join(cut)];
    const [map, same] = [await one.map('m'), await other.map('m')];
    const { sequencer } = new LogMemory(other.handle.buffers);
    for (let i = 1; i <= 20; i++) {
      cut.cutOff();
      for (let k = 0; k < 20; k++) await map.set(k, i);
      await one.forget(await one.checkpoint());
      cut.reconnect();
      await until('the trim has arrived', () => sequencer.trimMark() >= 20 * i);
      assert.is(await other.transact(() => same.get(0)), i);
    }
  },
);

rules('throws rather than give a thread an incarnation number of another process', async () => {
  const [{ tango }] = await processes(1, 0);
  const { threads } = new LogMemory(tango.handle.buffers);
  threads.setLastIncarnation(firstIncarnation(2) - 2);
  assert.is(await codeOf(() => attach(tango.handle)), 'ERR_TOO_MANY_THREADS');
});

rules.run();
