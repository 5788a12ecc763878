/** Tests the log format in etcd: upgrades, data from later versions, and rejected opens. */

import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import { encodeEntries } from '../../../runtime/cluster/entry-batch.ts';
import { FIRST_BASE, FORMAT } from '../../../runtime/cluster/etcd/log-keys.ts';
import { EtcdAdmin } from '../../../runtime/cluster/testing/etcd-admin.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { openIn } from '../../../runtime/cluster/testing/etcd-logs.ts';
import { Recorder } from '../../../runtime/cluster/testing/recorder.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { abortedAtNextThread, digestsIn, setFormat, withoutMemory } from '../disk/refused-opens.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const formats = etcdSuite('formats in etcd');
const logs = new OpenedLogs();

let cluster: EtcdCluster;
let admin: EtcdAdmin;

function test(name: string, body: () => Promise<void>): void {
  formats(name, () => within(60_000, name, body()));
}

formats.before(async () => {
  cluster = await EtcdCluster.start();
  admin = new EtcdAdmin({ endpoints: cluster.endpoints });
});

formats.after.each(() => logs.close());

formats.after(async () => {
  admin.close();
  await cluster.stop();
});

async function openAt(prefix: string, options: OpenOptions = {}): Promise<Tango> {
  const etcd = { endpoints: cluster.endpoints, prefix };
  return logs.add(await open({ actorThreads: 1, ...options, etcd }));
}

async function errorOf(call: Promise<unknown>): Promise<string> {
  const error = await call.then(
    () => undefined,
    (cause: TangoError) => cause,
  );
  return `${error?.code}: ${error?.message}`;
}

async function contentsOf(prefix: string): Promise<string[]> {
  const keys = await admin.keys(`${prefix}/`);
  return Promise.all(keys.map(async (key) => `${key} ${await admin.value(key)}`));
}

/** Creates a log of an earlier format with one trim followed by one change. Resolves to its tail. */
async function makeEarlier(prefix: string, format: number): Promise<number> {
  const tango = await openAt(prefix);
  const map = await tango.map('map');
  await map.set('before', 1);
  await tango.forget(await tango.checkpoint());
  await map.set('after', 2);
  const tail = await tango.sync();
  await tango.close();
  await until('the end of its lease', async () => {
    return (await admin.keys(`${prefix}/log/live/`)).length === 0;
  });
  const meta = JSON.parse(await admin.value(`${prefix}/meta`));
  await admin.put(`${prefix}/meta`, JSON.stringify({ ...meta, format }));
  const base = JSON.parse(await admin.value(`${prefix}/log/begin`));
  base.format = format >= 3 ? format : undefined;
  await admin.delete(`${prefix}/log/begin`);
  await admin.put(`${prefix}/log/${format === 1 ? 'base' : 'begin'}`, JSON.stringify(base));
  return tail;
}

/** Checks the keys that stop a process of an earlier format which is still running. */
async function checkExcludesEarlier(prefix: string): Promise<void> {
  const keys = await admin.keys(`${prefix}/`);
  assert.not.ok(keys.includes(`${prefix}/log/base`), 'processes of format 1 end without this key');
  const base = JSON.parse(await admin.value(`${prefix}/log/begin`));
  assert.is(base.format, FORMAT, 'processes from format 2 on stop because of this field');
}

for (let format = 1; format < FORMAT; format++) {
  test(`upgrades a format ${format} log without loss once no older process is alive`, async () => {
    const old = `old-${format}`;
    const tail = await makeEarlier(old, format);
    await admin.put(`${old}/log/live/7`, '');
    const before = await contentsOf(old);
    const refusal = new RegExp(`^ERR_UNSUPPORTED: .* Stop all such processes.* format=${format}$`);
    assert.match(await errorOf(openAt(old)), refusal);
    assert.equal(await contentsOf(old), before);
    await admin.delete(`${old}/log/live/7`);

    const free = await contentsOf(old);
    assert.is(await codeOf(() => withoutMemory(() => openAt(old))), 'ERR_OUT_OF_MEMORY');
    assert.is(await codeOf(() => openAt(old, { backpointers: 8 })), 'ERR_INVALID_ARGUMENT');
    assert.equal(await contentsOf(old), free);

    const [one, other] = await Promise.all([openAt(old), openAt(old)]);
    assert.is(JSON.parse(await admin.value(`${old}/meta`)).format, FORMAT);
    await checkExcludesEarlier(old);
    assert.is(await one.sync(), tail);
    await (await one.map('map')).set('upgraded', 3);
    await one.forget(await one.checkpoint());
    await other.sync();
    assert.equal(Object.fromEntries(await other.map('map')), { before: 1, after: 2, upgraded: 3 });
    await checkExcludesEarlier(old);
  });
}

test('a rejected open creates no log, and an abort after the creation has no effect', async () => {
  assert.is(await codeOf(() => withoutMemory(() => openAt('new'))), 'ERR_OUT_OF_MEMORY');
  const controller = new AbortController();
  const opening = openAt('new', { signal: controller.signal });
  controller.abort();
  assert.is(await codeOf(() => opening), 'ERR_ABORTED');
  assert.equal(await admin.keys('new/'), []);
  assert.is(await codeOf(() => openAt('new', { signal: abortedAtNextThread() })), 'none');
  assert.is(await codeOf(() => openAt('new', { signal: abortedAtNextThread() })), 'ERR_ABORTED');
});

test('a store is unchanged by a rejected migration, and migrates to the current format', async () => {
  const directory = temporaryDirectory();
  const tango = await open({ directory, logBytes: 2 ** 20 });
  await (await tango.map('map')).set('key', 1);
  await tango.close();
  setFormat(directory, 1);
  const before = digestsIn(directory);
  await admin.put('used/key', 'x');
  const larger = { directory, logBytes: 2 ** 21 };
  assert.is(await codeOf(() => openAt('used', larger)), 'ERR_INVALID_ARGUMENT');
  assert.equal(digestsIn(directory), before);
  assert.is((await (await openAt('moved', larger)).map('map')).get('key'), 1);
  assert.is(JSON.parse(await admin.value('moved/meta')).format, FORMAT);
});

async function appendEntry(prefix: string, kind: number, payload: Uint8Array): Promise<void> {
  const log = await openIn({ endpoints: cluster.endpoints, prefix });
  await log.follow(new Recorder(0));
  const entry = { kind: kind as EntryKind, writer: 1, sequence: 1, streams: [], payload };
  await log.append(1, encodeEntries([entry]), {});
  await log.close();
}

const LATER: Readonly<Record<string, (prefix: string) => Promise<void>>> = {
  'kind of entry': (prefix) => appendEntry(prefix, 3, new Uint8Array(4)),
  'system entry': (prefix) => appendEntry(prefix, 2, new Uint8Array(4)),
  'value in etcd.*type=begin, format': (prefix) =>
    admin.put(`${prefix}/log/begin`, JSON.stringify({ ...FIRST_BASE, format: FORMAT + 1 })),
  'value in etcd.*type=begin, field': (prefix) =>
    admin.put(`${prefix}/log/begin`, JSON.stringify({ ...FIRST_BASE, shard: 1 })),
  'value in etcd.*type=live': (prefix) =>
    admin.put(`${prefix}/log/live/9`, '{"upTo":1,"living":[],"paused":true}'),
};

for (const [i, [what, write]] of Object.entries(LATER).entries()) {
  test(`an unknown ${what} stops the log in running processes and rejects new opens`, async () => {
    const prefix = `later-${i}`;
    const tango = await openAt(prefix);
    await write(prefix);
    const expected = new RegExp(`^ERR_UNSUPPORTED: unknown ${what}`);
    await until('the end of the log', async () => {
      return (await codeOf(() => tango.sync())) !== 'none';
    });
    assert.match(await errorOf(tango.sync()), expected);
    assert.match(await errorOf(tango.log.append(new Uint8Array(1))), expected);
    assert.match(await errorOf(openAt(prefix)), expected);
  });
}

formats.run();
