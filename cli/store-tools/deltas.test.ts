/** The store tools, and a move to etcd, for a store with interim checkpoints. SEED=n chooses the changes. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { ETCD_VERSION, EtcdCluster } from '../../runtime/cluster/testing/etcd-cluster.ts';
import { onlyIf, SEED, someOf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import {
  deltasOf,
  InterimStore,
  itemsOf,
} from '../../tango-objects/testing/interims/interim-store.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';
import { backUpStore } from './backup-store.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';
import { inspectStore } from './inspect-store.ts';
import { findCheckpoints } from './recover/found-checkpoints.ts';
import { findInterims } from './recover/found-interims.ts';
import { recoverStore } from './recover/recover-store.ts';
import { describeRecovery } from './recover/recovery-report.ts';
import {
  BLOCK_BYTES,
  blockOf,
  garbled,
  logOf,
  recoverFile,
  zeroed,
} from './recover/testing/damaged-stores.ts';
import { verifyStore } from './verify-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite(`stores with deltas, SEED=${SEED}`);

/** Returns a store with two deltas. Its history begins at the full checkpoint. */
async function withDeltas(): Promise<InterimStore> {
  const store = await InterimStore.filled(logs);
  await store.tango.vacuum();
  await deltasOf(store.tango);
  for (const count of [800, 100, 2]) await store.change(count);
  equal(await deltasOf(store.tango), 2);
  return store;
}

async function closedFile(store: InterimStore): Promise<Buffer> {
  await store.tango.close();
  return readFileSync(join(logs.directory, 'log'));
}

async function exported(): Promise<string> {
  let text = '';
  const { damage } = await exportStore(logs.directory, async (more) => void (text += more));
  deepEqual(damage?.doubts ?? [], []);
  return text;
}

test('verify, inspect, export, import and backup have the changes that are in deltas', async () => {
  const store = await withDeltas();
  const [imported, backup, live] = [0, 1, 2].map(() => join(temporaryDirectory(), 'store'));
  await store.tango.backup(live);
  await store.tango.close();
  const { size } = store.model;
  ok((await verifyStore(logs.directory)).includes(`${size.toLocaleString('en')} elements`));
  equal((await inspectStore(logs.directory)).objects[0].elements, size);
  await importStore(imported, Readable.from([Buffer.from(await exported())]));
  await backUpStore(logs.directory, backup);
  for (const directory of [imported, backup, live])
    await store.check(await store.open({ directory }));
  const reader = await store.open({ readOnly: true });
  await store.check(reader);
  equal(await deltasOf(reader), 2);
});

test('recover drops a damaged delta and says so, and an export is complete', async () => {
  const store = await withDeltas();
  const file = await closedFile(store);
  const text = await exported();
  writeFileSync(join(logs.directory, 'log'), garbled(file, file.lastIndexOf('splice 1')).bytes);
  await rejects(verifyStore(logs.directory), { code: 'ERR_CORRUPT' });
  const directory = join(temporaryDirectory(), 'rescued');
  const report = await recoverStore(logs.directory, directory);
  match(describeRecovery(report, ''), /dropped a damaged interim checkpoint.*nothing is missing$/s);
  equal(readFileSync(join(directory, 'log')).indexOf('splice 1'), -1);
  await store.check(await store.open({ directory }));
  deepEqual((await exported()).split('\n').slice(1), text.split('\n').slice(1));
});

test('recover loses nothing, whichever block of a delta is damaged', async () => {
  const store = await withDeltas();
  const file = await closedFile(store);
  const log = logOf(file);
  const interims = findInterims(log);
  const damaged = log.batches.flatMap((batch) => {
    const entries = log.entriesOf(batch);
    if (!entries.some(({ position, streams }) => interims.has(position) && streams.length === 0))
      return [];
    ok(
      entries.every(({ position }) => interims.has(position)),
      'a delta has batches of its own',
    );
    const { offset, header } = batch;
    // The header of the batch, and that of its first entry.
    const files = [garbled(file, offset + 8), garbled(file, offset + 56)];
    const end = offset + header.bytes - BLOCK_BYTES;
    for (let at = blockOf(offset) + BLOCK_BYTES; at <= end; at += BLOCK_BYTES)
      files.push(zeroed(file, at));
    return files;
  });
  ok(damaged.length > 10, `${damaged.length}`);
  for (const one of [damaged[0], damaged[1], ...someOf(damaged, 2)]) {
    const { directory, report } = await recoverFile(one, temporaryDirectory());
    ok(report.complete && report.interimCheckpointLost, describeRecovery(report, ''));
    await store.check(await store.open({ directory }));
    await logs.close();
  }
});

test('recover does not mistake a delta for the state of a checkpoint whose index is lost', async () => {
  const store = await withDeltas();
  const file = await closedFile(store);
  const log = logOf(file);
  const [{ position }] = findCheckpoints(log);
  const at = file.indexOf(log.entryAt(position)!.bytes);
  const { report } = await recoverFile(garbled(file, at), temporaryDirectory());
  const found = report.objects.map(({ name }) => /^lost\+found-at-(\d+)/.exec(name)?.[1] ?? []);
  deepEqual([found.flat().filter((part) => Number(part) > position), report.complete], [[], false]);
});

onlyIf(ETCD_VERSION !== undefined, test)('a store with deltas moves to etcd', async () => {
  const cluster = await EtcdCluster.start();
  try {
    const store = await withDeltas();
    const etcd = { endpoints: cluster.endpoints, prefix: 'deltas' };
    const moved = logs.add(await store.tango.migrate({ etcd }));
    await store.check(moved);
    const item = { group: 1, text: 'in etcd' };
    store.model.set(-1, item);
    await (await itemsOf(moved)).set(-1, item);
    await moved.checkpoint();
    await store.check(await logs.openWithThreads({ etcd }));
  } finally {
    await logs.close().finally(() => cluster.stop());
  }
});

test.run();
