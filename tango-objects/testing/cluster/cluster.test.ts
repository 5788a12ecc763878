/**
 * Tests the public behaviour of processes that share a log in etcd. Separate owners in one process stand in
 * for them.
 */

import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { EtcdAdmin } from '../../../runtime/cluster/testing/etcd-admin.ts';
import {
  EtcdCluster,
  etcdSuite,
  restoreCluster,
  saveCluster,
} from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { freeze, unfreeze } from '../../../shared-memory/testing/freeze.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const SMALL: OpenOptions = { logBytes: 4 * 2 ** 20, actorThreads: 1 };
const SESSION_MS = 2000;

const test = etcdSuite('a log in etcd');

let etcd: EtcdCluster;
let prefixes = 0;
const logs = new OpenedLogs(SMALL);

function newEtcdOptions() {
  return { endpoints: etcd.endpoints, prefix: `test${++prefixes}`, timeoutMs: 3000 };
}

async function openTwo(options: OpenOptions = {}): Promise<[Tango, Tango]> {
  const all = { ...options, etcd: newEtcdOptions() };
  return [await logs.openWithThreads(all), await logs.openWithThreads(all)];
}

test.before(async () => {
  etcd = await EtcdCluster.start();
});
test.after.each(() => logs.close());
test.after(() => etcd.stop());

test('objects and transactions work across processes and threads', async () => {
  const [one, other] = await openTwo();
  const [here, there] = [await one.map<string, number>('m'), await other.map<string, number>('m')];
  const thread = await logs.attach(other);
  const third = await thread.map<string, number>('m');
  const count = (tango: Tango, map: typeof here): Promise<unknown> =>
    tango.transact(() => map.setSync('n', (map.get('n') ?? 0) + 1));
  await Promise.all(
    Array.from({ length: 10 }, () => [
      count(one, here),
      count(other, there),
      count(thread, third),
    ]).flat(),
  );
  assert.is(await one.transact(() => here.get('n')), 30);
  assert.is(await thread.sync(), await one.sync());
  assert.is(other.stats().cluster?.processes, 2);
  third.setSync('n', 0);
  await one.sync();
  assert.is(here.get('n'), 0);
});

test('a read does not wait for a change in flight', async () => {
  const [one] = await openTwo();
  const map = await one.map('m');
  await map.set('x', 1);
  const change = map.set('x', 2);
  assert.is(map.get('x'), 1);
  await change;
  assert.is(map.get('x'), 2);
});

inLongRun(test)('a lock is released when its process closes the log', async () => {
  const [one, other] = await openTwo({ sessionTimeoutMs: SESSION_MS });
  const [lock, same] = [await one.lock('l'), await other.lock('l')];
  const { token } = await lock.acquire();
  assert.is(await same.tryAcquire(), undefined);
  const next = same.acquire();
  await one.close();
  assert.ok((await next).token > token);
});

test('loses nothing when the gateway is killed and replaced', async () => {
  const [one, other] = await openTwo();
  const map = await one.map<number, number>('m');
  let acknowledged = 0;
  let isOver = false;
  const writing = (async () => {
    for (let i = 0; !isOver; i++) {
      const code = await codeOf(() => map.set(i, i));
      if (code === 'none') acknowledged++;
      else assert.ok(['ERR_ACTOR_EXITED', 'ERR_TIMEOUT'].includes(code), code);
    }
  })();
  for (let i = 0; i < 3; i++) {
    const before = acknowledged;
    await until('changes succeed', () => acknowledged > before + 5);
    await one.kill('gateway');
  }
  const before = acknowledged;
  await until('changes succeed', () => acknowledged > before + 5);
  isOver = true;
  await writing;
  const same = await other.map<number, number>('m');
  await Promise.all([one.sync(), other.sync()]);
  assert.equal([...same], [...map]);
  assert.ok(same.size >= acknowledged);
});

inLongRun(test)(
  'a gateway that starts after etcd was restored from a backup rejects the diverged log',
  async () => {
    const [one] = await openTwo();
    const map = await one.map('m');
    await saveCluster(etcd);
    await map.set('a', 'lost');
    await restoreCluster(etcd, () => one.kill('gateway'));
    await until('the log has stopped', async () => {
      const code = await codeOf(() => map.set('a', 'later'));
      assert.ok(['ERR_CLUSTER', 'ERR_ACTOR_EXITED', 'ERR_TIMEOUT'].includes(code), code);
      return code === 'ERR_CLUSTER';
    });
    assert.is(await codeOf(() => one.sync()), 'ERR_CLUSTER');
  },
);

inLongRun(test)(
  'a new gateway does not execute requests that were sent to its dead predecessor',
  async () => {
    const [one] = await openTwo();
    const acknowledged: string[] = [];
    let isOver = false;
    const write = async (writer: number): Promise<void> => {
      for (let i = 0; !isOver; i++) {
        const text = `${writer}.${i}`;
        const code = await codeOf(() => one.log.append(Buffer.from(text)));
        if (code === 'none') acknowledged.push(text);
      }
    };
    const writers = Array.from({ length: 32 }, (_, writer) => write(writer));
    const waitForProgress = (): Promise<void> => {
      const before = acknowledged.length;
      return until('appends succeed', () => acknowledged.length > before + 100);
    };
    for (let i = 0; i < 3; i++) {
      await waitForProgress();
      // Requests now wait for the next gateway, and their memory is reused before that gateway starts.
      const stalled = one.stall('gateway', 60_000);
      let [seen, idlePolls] = [0, 0];
      await until('appends have stopped', () => {
        idlePolls = seen === acknowledged.length ? idlePolls + 1 : 0;
        seen = acknowledged.length;
        return idlePolls > 50;
      });
      await one.kill('gateway');
      await stalled;
    }
    await waitForProgress();
    isOver = true;
    await Promise.all(writers);
    const found = new Map<string, number>();
    const tail = await one.sync();
    for (let position = 0; position < tail; position++) {
      const entry = await one.log.read(position);
      if (entry.kind !== 'data') continue;
      const text = Buffer.from(entry.payload).toString();
      found.set(text, (found.get(text) ?? 0) + 1);
    }
    assert.equal(
      [...found].filter(([, times]) => times > 1),
      [],
    );
    assert.equal(
      acknowledged.filter((text) => !found.has(text)),
      [],
    );
  },
);

inLongRun(test)('calls time out when neither the gateway nor etcd is available', async () => {
  const [one] = await openTwo();
  const append = (): Promise<unknown> => one.log.append(Buffer.from('x'));
  await append();
  const [member] = etcd.members;
  await freeze(member.pid);
  try {
    await one.kill('gateway');
    const asking = [() => one.sync(), () => one.log.trimPrefix(1), () => one.transact(() => 0)];
    const acknowledged = Promise.all([...asking, append].map(codeOf));
    const [sync, trim, transact, change] = await within(
      60_000,
      'the results of the calls',
      acknowledged,
    );
    assert.equal([sync, trim, transact], ['ERR_TIMEOUT', 'ERR_TIMEOUT', 'ERR_TIMEOUT']);
    assert.ok(['ERR_ACTOR_EXITED', 'ERR_TIMEOUT'].includes(change), change);
    // No replacement gateway starts while this thread blocks.
    await one.kill('gateway');
    assert.is(await codeOf(() => one.transactSync(() => 0)), 'ERR_TIMEOUT');
  } finally {
    unfreeze(member.pid);
  }
  await until('appends succeed again', async () => (await codeOf(append)) === 'none');
});

inLongRun(test)('rejects changes but serves reads after the log is deleted from etcd', async () => {
  const admin = new EtcdAdmin({ endpoints: etcd.endpoints });
  const [one] = await openTwo();
  const map = await one.map('m');
  await map.set('x', 1);
  await admin.deleteAll(`test${prefixes}/`);
  await until(
    'the deletion is detected',
    async () => (await codeOf(() => map.set('x', 2))) === 'ERR_CLUSTER',
  );
  assert.is(map.get('x'), 1);
  assert.is(await codeOf(() => one.sync()), 'ERR_CLUSTER');
  admin.close();
});

test('a running log migrates to etcd together with concurrent changes', async () => {
  const own = await logs.openWithThreads({});
  const map = await own.map<number, number>('m');
  await map.set(-1, -1);
  const thread = await attach(own.handle);
  const same = await thread.map<number, number>('m');
  let acknowledged = 0;
  const writing = (async () => {
    while ((await codeOf(() => same.set(acknowledged, acknowledged))) === 'none') acknowledged++;
  })();
  const position = own.log.tailSync();
  const moved = await own.migrate({ etcd: newEtcdOptions() });
  logs.add(moved);
  await writing;
  assert.is(await codeOf(() => map.set(1, 1)), 'ERR_CLOSED');
  const there = await moved.map<number, number>('m');
  assert.is(there.size, acknowledged + 1);
  assert.is((await moved.at(position)).position, position);
  await thread.close();
});

inLongRun(test)(
  'a store migrates to etcd only once, and a backup brings it back to disk',
  async () => {
    const folder = temporaryDirectory();
    const directory = join(folder, 'store');
    const own = await open({ ...SMALL, directory });
    await (await own.map('m')).set('x', 1);
    await own.close();
    const options = { directory, etcd: newEtcdOptions() };
    for (const value of [1, 2]) {
      const tango = await open({ ...SMALL, ...options });
      const map = await tango.map<string, number>('m');
      assert.is(map.get('x'), value);
      await map.set('x', value + 1);
      if (value === 2) await tango.backup(join(folder, 'back'));
      await tango.close();
    }
    assert.is(await codeOf(() => open({ directory })), 'ERR_UNSUPPORTED');
    const back = await logs.openWithThreads({ directory: join(folder, 'back') });
    assert.is((await back.map('m')).get('x'), 3);
  },
);

inLongRun(test)('a failed migration changes nothing', async () => {
  const [one] = await openTwo();
  await one.sync();
  const taken = { endpoints: etcd.endpoints, prefix: `test${prefixes}` };
  const own = await logs.openWithThreads({});
  const map = await own.map('m');
  assert.is(await codeOf(() => own.migrate({ etcd: taken })), 'ERR_INVALID_ARGUMENT');
  await map.set('x', 1);
  assert.is(await codeOf(() => one.migrate({ etcd: newEtcdOptions() })), 'ERR_UNSUPPORTED');
});

test('rejects invalid and unsupported options', async () => {
  const taken = newEtcdOptions();
  await logs.openWithThreads({ etcd: taken });
  const wrong: [OpenOptions, string][] = [
    [{ etcd: taken, logBytes: 2 * 2 ** 20 }, 'ERR_INVALID_ARGUMENT'],
    [{ etcd: { ...newEtcdOptions(), prefix: '' } }, 'ERR_INVALID_ARGUMENT'],
    [{ etcd: newEtcdOptions(), entryBytesMax: 2 ** 21, logBytes: 2 ** 24 }, 'ERR_INVALID_ARGUMENT'],
    [{ etcd: newEtcdOptions(), sequencer: false }, 'ERR_UNSUPPORTED'],
  ];
  for (const [options, code] of wrong) {
    assert.is(await codeOf(() => open({ ...SMALL, ...options })), code, JSON.stringify(options));
  }
});

test.run();
