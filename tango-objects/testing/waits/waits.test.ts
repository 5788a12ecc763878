/**
 * Tests two rules for each reason why a change may wait, while the disk is stopped: a read of another key
 * returns, and close() stores the change.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Random } from '../../../actors/simulation/random.ts';
import { MemoryCluster } from '../../../runtime/cluster/testing/memory-cluster.ts';
import { openInThread } from '../../../runtime/testing/in-thread-log.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { outcomeOf, SlowStore, shortenDrain } from './slow-store.ts';
import { ROWS, VALUE, WAITS, type Wait } from './wait-rows.ts';

const ARCHITECTURE = new URL('../../../../docs/internals/architecture.md', import.meta.url);

const logs = new OpenedLogs();
const test = logs.suite('what makes a change wait');

test('each row of the table has a test', () => {
  const section = readFileSync(ARCHITECTURE, 'utf8').split('## What makes a change wait')[1];
  const cells = section.split('\n## ')[0].match(/(?<=^\| )[^|*]+(?= \|.*` \|$)/gm) ?? [];
  const names = cells.map((cell) => cell.replace(/\[(.+)\]\(.+\)/, '$1'));
  deepEqual(names, Object.keys(ROWS));
  deepEqual(Object.values(ROWS).flat().sort(), [...Object.keys(WAITS), 'etcd'].sort());
});

async function checkRules(wait: Wait, isAttached: boolean, closer: 'writer' | 'owner') {
  const store = new SlowStore(logs, wait.options);
  const { change = ({ map }, key) => map.set(key, VALUE), isWaiting } = wait;
  try {
    await (wait.open?.(store) ?? store.open(isAttached));
    await wait.prepare?.(store);
    if (!wait.keepsDisk) await store.stopDisk();
    await wait.begin?.(store);
    const outcomes = [outcomeOf(change(store, 'first'))];
    if (isWaiting) await until('the change waits', () => isWaiting(store));
    equal(
      store.read(() => store.map.get('other')),
      1,
    );
    ok(isWaiting?.(store) ?? true, 'the change still waits');
    outcomes.push(outcomeOf(change(store, 'second')));
    await store.closeAndRelease(store[closer]);
    const codes = await Promise.all(outcomes);
    if (closer === 'writer') deepEqual(codes, ['none', 'none']);
  } catch (error) {
    await store.discard();
    throw error;
  }
  await store.reopen();
  deepEqual(store.map.getMany(['first', 'second']), [VALUE, VALUE]);
}

for (const [name, wait] of Object.entries(WAITS))
  test(`${name}: reads continue, and close() stores the change`, () =>
    checkRules(wait, false, 'writer'));

for (const name of ['batching', 'backpressure', 'file growth', 'waiting entries', 'durability'])
  for (const closer of ['writer', 'owner'] as const)
    test(`${name} in an attached thread: close() of the ${closer} stores the change`, () =>
      checkRules(WAITS[name], true, closer));

test('etcd: reads continue, and close() stores the change', async () => {
  const shape = { logBytes: 2 ** 20, entryBytesMax: 4096, backpointers: 4 };
  const cluster = new MemoryCluster({ random: new Random(1), shape, timeoutMs: 30_000 });
  const join = async () =>
    logs.add(await openInThread(Tango, { ...shape, spareUnits: 0 }, await cluster.open()));
  const tango = await join();
  const map = await tango.map('map');
  const { delay } = cluster;
  const resumed = until('the drain', shortenDrain(tango));
  cluster.delay = () => resumed.then(() => delay.call(cluster));
  const outcome = outcomeOf(map.set('key', 1));
  equal(map.get('other'), undefined);
  await tango.close();
  deepEqual([await outcome, (await (await join()).map('map')).get('key')], ['none', 1]);
});

test.run();
