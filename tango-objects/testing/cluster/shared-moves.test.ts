/** Tests the migration of a store that processes share, and copies of a log that other processes write. */

import { once } from 'node:events';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import { BreakingProxy } from '../../../runtime/cluster/testing/breaking-proxy.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { FaultyProxy } from '../../../runtime/cluster/testing/faulty-proxy.ts';
import type { DataEntry } from '../../../runtime/log/log-entry.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { processOf } from '../../../shared-memory/process-table.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import { idlePolls } from '../support/call-counts.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const SMALL: OpenOptions = { logBytes: 4 * 2 ** 20, actorThreads: 1 };
const WAIT_MS = 60_000;
/** Strings that occur only in the first and in the last etcd request of a migration. */
const [FIRST_STEP, LAST_STEP] = ['/copy', '"format"'];

const moves = etcdSuite('moves of a shared store');
const logs = new OpenedLogs(SMALL);
const proxies: { close(): Promise<void> }[] = [];
let cluster: EtcdCluster;
let folder: string;
let cases = 0;
let shared: OpenOptions;
let etcd: { endpoints: readonly string[]; prefix: string };

function test(name: string, body: () => Promise<void>): void {
  moves(name, () => within(WAIT_MS, name, body()));
}

moves.before(async () => {
  cluster = await EtcdCluster.start();
  folder = temporaryDirectory();
});
moves.before.each(() => {
  etcd = { endpoints: cluster.endpoints, prefix: `move${++cases}` };
  shared = { ...SMALL, directory: join(folder, etcd.prefix), processes: true };
});
moves.after.each(async () => {
  await logs.close();
  for (const proxy of proxies.splice(0)) await proxy.close();
});
moves.after(async () => {
  await cluster.stop();
});

/** Starts a process that opens a log, increments the counter, and stays alive. */
async function incrementInPeer(options: OpenOptions): Promise<Peer> {
  const peer = await logs.addPeer(Peer.inProcess()).open(options);
  await peer.run(async ({ tango }) => (await tango.counter('n')).add(1));
  return peer;
}

/** Returns etcd options whose connection breaks at a request, and a promise for that moment. */
async function breakingAt(at: string, arrives: boolean) {
  const proxy = await BreakingProxy.to(etcd.endpoints[0], [{ at, arrives }]);
  proxies.push(proxy);
  return {
    proxy,
    broken: proxy.broken(),
    to: { ...etcd, endpoints: [proxy.url], timeoutMs: 1000 },
  };
}

async function countIn(tango: Tango): Promise<number> {
  await tango.sync();
  return (await tango.counter('n')).value;
}

async function assertLocked(call: Promise<unknown>, text: RegExp): Promise<void> {
  const { code, message } = (await call.catch((error) => error)) as TangoError;
  assert.is(code, 'ERR_LOCKED', message);
  assert.match(message, text);
}

test('migrates only once the other process is gone, and releases what that process held', async () => {
  const tango = await logs.openWithThreads(shared);
  const other = await incrementInPeer(shared);
  await other.run(async ({ tango }) => void (await (await tango.lock('held')).acquire()));
  const named = new RegExp(`other processes have it open: .* pid=${other.pid}; stop those`);
  await assertLocked(tango.migrate({ etcd }), named);
  await assertLocked(open({ ...shared, etcd }), new RegExp(`pid=${process.pid},${other.pid};`));
  await (await tango.counter('n')).add(1);
  const later = await open(shared);
  await (await later.counter('n')).add(1);
  await Promise.all([later.close(), other.kill()]);

  const moved = logs.add(await tango.migrate({ etcd }));
  assert.is(await countIn(moved), 3);
  const entry = (await moved.log.read(await moved.log.append(new Uint8Array(1)))) as DataEntry;
  assert.is(processOf(entry.writer.thread), 4, 'three processes have used the store');
  await (await moved.lock('held')).acquire();
  assert.match(moved.metrics(), /^tangolog_processes 1$/m);
  assert.is(await codeOf(() => tango.counter('n')), 'ERR_CLOSED');
  assert.is(await codeOf(() => open(shared)), 'ERR_UNSUPPORTED');
});

inLongRun(test)('several processes that start together migrate a closed store once', async () => {
  const first = await open(shared);
  await (await first.counter('n')).add(1);
  await first.close();
  await Promise.all([1, 2, 3].map(() => incrementInPeer({ ...shared, etcd })));
  assert.is(await countIn(await logs.openWithThreads({ ...shared, etcd })), 4);
  assert.is(await codeOf(() => open(shared)), 'ERR_UNSUPPORTED');
});

inLongRun(test)(
  'keeps processes out during a migration, and admits them after it fails',
  async () => {
    const tango = await logs.openWithThreads(shared);
    const { broken, to } = await breakingAt(FIRST_STEP, false);
    const outcome = codeOf(() => tango.migrate({ etcd: to }));
    await broken;
    await Promise.all(
      [open(shared), open({ ...shared, processes: false }), tango.migrate({ etcd })].map((call) =>
        assertLocked(call, /being migrated to etcd/),
      ),
    );
    assert.match(await outcome, /^ERR_(TIMEOUT|CLUSTER)$/);
    await (await tango.counter('n')).add(1);
    await incrementInPeer(shared);
    assert.is(await countIn(tango), 2);
  },
);

inLongRun(test)('accepts no change during the last step, and does not block', async () => {
  const tango = await logs.openWithThreads(shared);
  const counter = await tango.counter('n');
  await counter.add(1);
  const { proxy, broken, to } = await breakingAt(LAST_STEP, true);
  const moving = tango.migrate({ etcd: to });
  await broken;
  assert.throws(() => counter.addSync(1), /this thread is blocked while it migrates the log/);
  const change = codeOf(() => counter.add(1));
  assert.is(counter.value, 1);
  const waiting = logs.openWithThreads({ ...shared, etcd });
  proxy.restore();
  logs.add(await moving);
  assert.is(await change, 'ERR_CLOSED');
  assert.is(await countIn(await waiting), 1);
});

for (const [when, at, arrives, code] of [
  ['at the start', FIRST_STEP, true, 'none'],
  ['before the last step', LAST_STEP, false, 'ERR_UNSUPPORTED'],
] as const) {
  inLongRun(test)(`survives the death of the migrating process ${when}`, async () => {
    const { broken, to } = await breakingAt(at, arrives);
    const peer = await incrementInPeer(shared);
    peer.start(({ tango }, etcd) => tango.migrate({ etcd }), to);
    await broken;
    await peer.kill();
    assert.is(await codeOf(async () => (await open(shared)).close()), code);
    const opening = [1, 2].map(() => logs.openWithThreads({ ...shared, etcd }));
    for (const tango of await Promise.all(opening)) assert.is(await countIn(tango), 1);
  });
}

inLongRun(test)(
  'a job that runs during the migration runs again, and loses no attempt',
  async () => {
    const tango = await logs.openWithThreads(shared);
    const jobs = await tango.jobs<number>('jobs');
    await jobs.add(1, { retries: 0 });
    const working = codeOf(() =>
      jobs.work(async ({ signal }) => void (await once(signal, 'abort'))),
    );
    await until('the job runs', () => jobs.stats().running === 1);
    const moved = logs.add(await tango.migrate({ etcd }));
    await working;
    const next = await moved.jobs<number>('jobs');
    await until('the job is released', () => next.stats().running === 0);
    assert.equal([next.stats().waiting, next.stats().failed], [1, 0]);
  },
);

inLongRun(test)(
  'a backup and an export in etcd include what another process has written',
  async () => {
    const proxy = await FaultyProxy.to(etcd.endpoints[0]);
    proxies.push(proxy);
    const behind = await logs.openWithThreads({ etcd: { ...etcd, endpoints: [proxy.url] } });
    const map = await (await logs.openWithThreads({ etcd })).map('m');
    await behind.counter('opened');
    proxy.cut();
    await map.set('key', 'acknowledged');
    const directory = join(folder, 'backup');
    const exported = async (): Promise<string> => {
      let text = '';
      for await (const line of behind.export()) text += line;
      return text;
    };
    const copies = Promise.all([exported(), behind.backup(directory)]);
    // A copy that does not wait for etcd is complete by then.
    await Promise.race([copies, idlePolls(behind, 3)]);
    proxy.restore();
    assert.match((await copies)[0], 'acknowledged');
    const copy = await logs.openWithThreads({ directory });
    assert.is((await copy.map('m')).get('key'), 'acknowledged');
  },
);

moves.run();
