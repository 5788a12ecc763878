/** Tests the size limit of a log in etcd: raising it, removing it, and its effect on migration. */

import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { EtcdAdmin } from '../../../runtime/cluster/testing/etcd-admin.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { FaultyProxy } from '../../../runtime/cluster/testing/faulty-proxy.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { digestsIn, withoutMemory } from '../disk/refused-opens.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const MIB = 2 ** 20;

const limits = etcdSuite('limits in etcd');
const logs = new OpenedLogs();

let cluster: EtcdCluster;
let admin: EtcdAdmin;
let folder: string;

function test(name: string, body: () => Promise<void>): void {
  limits(name, () => within(180_000, name, body()));
}

limits.before(async () => {
  folder = temporaryDirectory();
  cluster = await EtcdCluster.start();
  admin = new EtcdAdmin({ endpoints: cluster.endpoints });
});

limits.after.each(() => logs.close());

limits.after(async () => {
  admin.close();
  await cluster.stop();
});

function at(prefix: string) {
  return { endpoints: cluster.endpoints, prefix };
}

async function openWith(options: OpenOptions): Promise<Tango> {
  return logs.add(await open({ actorThreads: 1, ...options }));
}

function openAt(prefix: string, options: OpenOptions = {}): Promise<Tango> {
  return openWith({ ...options, etcd: at(prefix) });
}

function limitIn(tango: Tango): number {
  return new LogMemory(tango.handle.buffers).usage.limit();
}

/** Appends about `bytes`, and resolves to the code of the error, or 'none'. */
function appendBytes({ log }: Tango, bytes: number): Promise<string> {
  const payload = new Uint8Array(60_000);
  return codeOf(async () => {
    for (let done = 0; done < bytes; done += payload.length) await log.append(payload);
  });
}

test('a larger logBytes raises the limit in running processes, and Infinity removes it', async () => {
  const running = await openAt('raised', { logBytes: MIB, compaction: false });
  assert.is(await appendBytes(running, 2 * MIB), 'ERR_LOG_FULL');

  await openAt('raised', { logBytes: 4 * MIB, compaction: false });
  await until('the new limit', () => limitIn(running) === 4 * MIB);
  assert.is(await appendBytes(running, 2 * MIB), 'none');
  assert.is(await appendBytes(running, 2 * MIB), 'ERR_LOG_FULL');
  assert.is(limitIn(await openAt('raised', { compaction: false })), 4 * MIB);
  assert.is(await codeOf(() => openAt('raised', { logBytes: MIB })), 'ERR_INVALID_ARGUMENT');

  await openAt('raised', { logBytes: Infinity, compaction: false });
  await until('the end of the limit', () => limitIn(running) === Infinity);
  assert.is(await appendBytes(running, 2 * MIB), 'none');
});

test('a disconnected process learns the new limit when it reconnects', async () => {
  const link = await FaultyProxy.to(cluster.endpoints[0]);
  const away = await openWith({ logBytes: MIB, etcd: { endpoints: [link.url], prefix: 'away' } });
  link.cut();
  await openAt('away', { logBytes: 2 * MIB });
  assert.is(limitIn(away), MIB);
  link.restore();
  await until('the new limit', () => limitIn(away) === 2 * MIB);
  await away.close();
  await link.close();
});

test('in a log without a limit, logBytes applies to one process only', async () => {
  await openAt('own', { logBytes: MIB });
  const free = await openAt('own', { logBytes: Infinity });
  const meta = await admin.value('own/meta');
  const limited = await openAt('own', { logBytes: 2 * MIB });
  await limited.sync();
  assert.equal([limitIn(free), limitIn(limited)], [Infinity, 2 * MIB]);
  assert.is(await admin.value('own/meta'), meta);
});

test('a rejected open does not raise the limit', async () => {
  await openAt('refused', { logBytes: MIB });
  const meta = await admin.value('refused/meta');
  const larger = (more: OpenOptions = {}) => openAt('refused', { logBytes: 2 * MIB, ...more });
  assert.is(await codeOf(() => larger({ backpointers: 8 })), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => withoutMemory(larger)), 'ERR_OUT_OF_MEMORY');
  const controller = new AbortController();
  const opening = larger({ signal: controller.signal });
  controller.abort();
  assert.is(await codeOf(() => opening), 'ERR_ABORTED');
  assert.is(await admin.value('refused/meta'), meta);
});

test("a migration keeps the store's limit unless a larger limit is given", async () => {
  const cases = [
    { stored: undefined, given: undefined, own: Infinity, shared: Infinity },
    { stored: undefined, given: 2 * MIB, own: 2 * MIB, shared: Infinity },
    { stored: 2 * MIB, given: undefined, own: 2 * MIB, shared: 2 * MIB },
    { stored: 2 * MIB, given: 4 * MIB, own: 4 * MIB, shared: 4 * MIB },
  ];
  for (const [i, { stored, given, own, shared }] of cases.entries()) {
    const [prefix, directory] = [`moved-${i}`, join(folder, `moved-${i}`)];
    await (await openWith({ directory, logBytes: stored })).close();
    const moved = await openAt(prefix, { directory, logBytes: given });
    assert.equal([limitIn(moved), limitIn(await openAt(prefix))], [own, shared], prefix);
    await logs.close();
  }
});

test("rejects a migration with a logBytes below the store's limit", async () => {
  const directory = join(folder, 'smaller');
  await (await openWith({ directory, logBytes: 2 * MIB })).close();
  const before = digestsIn(directory);
  const code = await codeOf(() => openAt('smaller', { directory, logBytes: MIB }));
  assert.is(code, 'ERR_INVALID_ARGUMENT');
  assert.equal(await admin.keys('smaller/'), []);
  assert.equal(digestsIn(directory), before);
});

async function assertStays(tango: Tango, prefix: string, excess: RegExp): Promise<void> {
  const error = await tango.migrate({ etcd: at(prefix) }).catch((cause) => cause);
  assert.is(error.code, 'ERR_LOG_FULL');
  assert.match(error.message, excess);
  assert.equal(await admin.keys(`${prefix}/`), []);
  await tango.log.append(new Uint8Array(1));
}

test('rejects the migration of a store with more bytes than memory can hold', async () => {
  const tango = await openWith({ directory: join(folder, 'bytes'), compaction: false });
  const position = await tango.log.append(new Uint8Array(1));
  // Add to the byte count without writing the data.
  new LogMemory(tango.handle.buffers).usage.add(2048 * MIB, position);
  await assertStays(tango, 'bytes', /too large to move to etcd.*bytes=/);
});

if (IS_LONG) {
  test('rejects the migration of a store with more positions than memory can hold', async () => {
    const directory = join(folder, 'positions');
    const tango = await openWith({ directory, durability: 'later', compaction: false });
    const payload = new Uint8Array(1);
    for (let i = 0; i < 2 ** 23; i++) tango.log.appendSync(payload);
    await assertStays(tango, 'positions', /too large to move to etcd.*positions=/);
  });
}

limits.run();
