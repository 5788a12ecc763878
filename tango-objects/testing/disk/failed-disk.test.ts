/** After a failed sync, every kind of change gets ERR_DISK_FAILED, in every thread and process. */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { SharedFileClient } from '../../../runtime/store/processes/shared-file-client.ts';
import { IS_LONG, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { countCalls } from '../support/call-counts.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { viewsOf } from '../support/opened-logs.ts';

const DEADLINE_MS = 30_000;
const FAILED = 'ERR_DISK_FAILED';
const BYTES = new Uint8Array(8);
/** A value that needs several entries. */
const LARGE = 'x'.repeat(20_000);

type Durability = 'commit' | 'later';
type Calls = Record<string, () => unknown>;

const failedDisk = withCaseFilter(suite('a disk that has failed'));
const opened: Tango[] = [];
let folder = '';

failedDisk.before.each(() => {
  folder = temporaryDirectory();
});

failedDisk.after.each(async () => {
  for (const tango of opened.splice(0).reverse()) await codeOf(() => tango.close());
});

async function openStore(
  processes: boolean,
  durability: Durability = 'commit',
  options?: OpenOptions,
): Promise<Tango> {
  const sizes = { logBytes: 2 ** 21, entryBytesMax: 4096, ...options };
  opened.push(await open({ directory: join(folder, 'store'), processes, durability, ...sizes }));
  return opened[opened.length - 1];
}

/**
 * Makes changes until one is synced by this thread, and fails that sync. As on some systems, no other call
 * reports the failure.
 */
async function failOneSync(tango: Tango): Promise<void> {
  const counter = await tango.counter('failing');
  const { fdatasyncSync } = fs;
  const restore = (): void => {
    fs.fdatasyncSync = fdatasyncSync;
    syncBuiltinESMExports();
  };
  let code = 'none';
  fs.fdatasyncSync = () => {
    restore();
    throw Object.assign(new Error('EIO: injected'), { code: 'EIO', syscall: 'fdatasync' });
  };
  syncBuiltinESMExports();
  try {
    const change = () => tango.transactSync(() => counter.addSync(), { durability: 'commit' });
    while (fs.fdatasyncSync !== fdatasyncSync) code = await codeOf(change);
  } finally {
    restore();
  }
  // In a shared store, another thread's sync may have made the change durable before this one began.
  if (!tango.stats().processes) assert.is(code, FAILED);
  const { sequencer } = new LogMemory(tango.handle.buffers);
  await until('the log rejects changes', () => sequencer.rejectReason() !== 0);
}

/** Prepares one change of each kind to objects. */
async function changesOf(tango: Tango): Promise<Calls> {
  const [map, sorted, set, list, queue, counter, register, jobs, lock, held, names, ledgers] =
    await Promise.all([
      tango.map('map'),
      tango.sortedMap('sorted'),
      tango.set('set'),
      tango.list('list'),
      tango.queue('queue'),
      tango.counter('counter'),
      tango.register('register'),
      tango.jobs('jobs'),
      tango.lock('lock'),
      tango.lock('held'),
      tango.namespace('names'),
      tango.ledgers('ledgers'),
    ]);
  const inLog = await tango.map('in log', { values: 'log' });
  const [ledger, hold] = await Promise.all([
    ledgers.create(),
    held.acquire(),
    map.set(0, 0),
    queue.push(1, 2, 3),
    jobs.add(1, { key: 'job', delayMs: 3_600_000 }),
  ]);
  const transfer = (value: unknown) => () => {
    map.setSync(1, value);
    counter.addSync();
  };
  return {
    'map.set': () => map.set(1, 1),
    'map.setSync': () => map.setSync(1, 1),
    'map.set, large': () => map.set(1, LARGE),
    'map.setSync, large': () => map.setSync(1, LARGE),
    'map.set, in the log': () => inLog.set(1, LARGE),
    'map.update': () => map.update(1, () => 2),
    'map.updateSync, large': () => map.updateSync(1, () => LARGE),
    'map.setIfAbsent': () => map.setIfAbsent(2, 2),
    'map.touch': () => map.touch(0, 1000),
    'map.delete': () => map.delete(0),
    'map.clear': () => map.clear(),
    'sortedMap.set': () => sorted.set(1, 1),
    'set.add': () => set.add(1),
    'list.push': () => list.push(1),
    'list.appendSync': () => list.appendSync(1),
    'queue.push': () => queue.push(1),
    'queue.shift': () => queue.shift(),
    'queue.take': () => queue.take(),
    'counter.add': () => counter.add(),
    'counter.increase': () => counter.increase(),
    'counter.nextSync': () => counter.nextSync(),
    'register.set': () => register.set(1),
    'register.compareAndSet': () => register.compareAndSet(undefined, 1),
    'jobs.add': () => jobs.add(1),
    'jobs.addSync, large': () => jobs.addSync(LARGE),
    'jobs.runNow': () => jobs.runNow('job'),
    'jobs.pause': () => jobs.pause(),
    'lock.acquire': () => lock.acquire(),
    'lock.tryAcquireSync': () => lock.tryAcquireSync(),
    'hold.release': () => hold.release(),
    'namespace.create': () => names.create('/a'),
    'namespace.create, ephemeral': () => names.create('/b', 1, { ephemeral: true }),
    'ledgers.append': () => ledgers.append(ledger, BYTES),
    transact: () => tango.transact(transfer(1)),
    transactSync: () => tango.transactSync(transfer(1)),
    'transact, large': () => tango.transact(transfer(LARGE)),
    'transact, later': () => tango.transact(transfer(1), { durability: 'later' }),
    'a new object': () => tango.map('new'),
    drop: () => tango.drop('set'),
    rename: () => tango.rename('list', 'renamed'),
    upgrade: () => tango.upgrade({ step1: () => {} }),
  };
}

/** Prepares one change of each kind to the log itself. */
async function logChangesOf(tango: Tango): Promise<Calls> {
  const { log } = tango;
  const position = await log.append(BYTES);
  const checkpoint = await tango.checkpoint();
  return {
    'log.append': () => log.append(BYTES),
    'log.appendSync': () => log.appendSync(BYTES),
    'log.appendMany': () => log.appendMany([BYTES, BYTES]),
    'log.appendManySync': () => log.appendManySync([BYTES, BYTES]),
    'log.trim': () => log.trim(position),
    'log.trimSync': () => log.trimSync(position),
    'log.trimPrefix': () => log.trimPrefix(position + 1),
    checkpoint: () => tango.checkpoint(),
    forget: () => tango.forget(checkpoint),
    flush: () => tango.flush(),
  };
}

/** Prepares calls that wait for a change by another caller, and would then make a change. */
async function waitsOf(tango: Tango): Promise<Calls> {
  const [queue, lock, jobs, idle] = [
    await tango.queue('empty'),
    await tango.lock('contended'),
    await tango.jobs('unserved'),
    await tango.jobs('idle'),
  ];
  await Promise.all([lock.acquire(), jobs.add(1, { key: 'job', keepMs: DEADLINE_MS })]);
  return {
    'a waiting queue.take': () => queue.take(),
    'a waiting lock.acquire': () => lock.acquire(),
    'a waiting jobs.result': () => jobs.result('job'),
    'a waiting jobs.work': () => idle.work(() => {}),
    until: () => tango.until(() => undefined),
    'a feed': async () => {
      for await (const _change of tango.changes());
    },
  };
}

function outcomeOf(name: string, call: () => unknown): Promise<string> {
  return within(DEADLINE_MS, name, codeOf(call)).then(
    (code) => (code === FAILED ? '' : `${name}: ${code}`),
    (error) => `${name}: ${error}`,
  );
}

for (const processes of [false, true]) {
  for (const durability of ['commit', 'later'] as const) {
    if (!IS_LONG && (!processes || durability === 'commit')) continue;
    failedDisk(
      `rejects every change: processes=${processes}, durability=${durability}`,
      async () => {
        const tango = await openStore(processes, durability);
        const changes = { ...(await changesOf(tango)), ...(await logChangesOf(tango)) };
        const waits = Object.entries(await waitsOf(tango)).map((wait) => outcomeOf(...wait));
        await failOneSync(tango);
        const outcomes = await Promise.all(waits);
        for (const change of Object.entries(changes)) outcomes.push(await outcomeOf(...change));
        assert.equal(outcomes.filter(Boolean), []);
        assert.is((await tango.map('map')).get(0), 0, 'reads still work');
        await tango.backup(join(folder, 'rescued'));
      },
    );
  }
}

/** Repeats `change` until the log is full. */
async function fill(change: (i: number) => unknown): Promise<void> {
  let code = 'none';
  for (let i = 0; code === 'none'; i++) code = await codeOf(() => change(i));
  assert.is(code, 'ERR_LOG_FULL');
}

for (const processes of [false, true]) {
  failedDisk(`rejected changes do not count as data: processes=${processes}`, async () => {
    const tango = await openStore(processes, 'later');
    const map = await tango.map('map');
    const { usage } = new LogMemory(tango.handle.buffers);
    await failOneSync(tango);
    const before = usage.data().bytes;
    const codes = new Set<string>();
    // These values are larger than the space that the file has allocated, and together exceed the limit.
    for (let i = 0; i < 20; i++) codes.add(await codeOf(() => map.set(i, LARGE.repeat(15))));
    assert.equal([[...codes], usage.data().bytes], [[FAILED], before]);
  });

  failedDisk(`a store at its data limit reports the disk: processes=${processes}`, async () => {
    const tango = await openStore(processes, 'later');
    const [map] = await Promise.all([tango.map('map'), tango.counter('failing')]);
    await fill((i) => map.set(i, LARGE));
    await failOneSync(tango);
    assert.is(await codeOf(() => map.set(-1, LARGE)), FAILED);
    assert.is(await codeOf(() => map.setSync(-1, LARGE)), FAILED);
    assert.is(await codeOf(() => tango.transact(() => map.setSync(-1, LARGE))), FAILED);
  });
}

failedDisk('a store at its data limit reports the failed sync of another process', async () => {
  const tango = await openStore(true, 'later');
  const map = await tango.map('map');
  await fill((i) => map.set(i, LARGE));
  await tango.flush();
  // The maintainer may notice the failure below first, so check that a rejected change searches for one.
  const searches = await countCalls(viewsOf(tango).client.sharedStore!, 'detectFailure', () =>
    codeOf(() => map.set(-1, LARGE)),
  );
  assert.ok(searches > 0);
  const { sharedStore } = viewsOf(await openStore(true)).client;
  await tango.sync();
  await tango.flush();
  const failure = Object.assign(new Error('EIO: injected'), { code: 'EIO', syscall: 'fdatasync' });
  (sharedStore as SharedFileClient).failure(failure, 'the latest changes may be lost');
  assert.is(await codeOf(() => map.set(-1, LARGE)), FAILED);
});

failedDisk('a log at its size limit reports the disk', async () => {
  const tango = await openStore(true, 'later', { compaction: false });
  const [map, entry] = [await tango.map('map'), new Uint8Array(4000)];
  await tango.counter('failing');
  for (let i = 0; i < 40; i++) await map.set(i, LARGE);
  await fill(() => tango.log.append(entry));
  await failOneSync(tango);
  assert.is(await codeOf(() => tango.log.append(entry)), FAILED);
  assert.is(await codeOf(() => tango.log.appendManySync([entry, entry])), FAILED);
  assert.is(await codeOf(() => map.set(-1, LARGE.repeat(10))), FAILED);
});

inLongRun(failedDisk)('a journal that starts again does not accept changes again', async () => {
  const tango = await openStore(false);
  const map = await tango.map('map');
  await failOneSync(tango);
  await tango.kill('journal');
  assert.is(await codeOf(() => tango.flush()), FAILED);
  assert.is(await codeOf(() => map.set(1, 1)), FAILED);
});

inLongRun(failedDisk)(
  'the other processes and their new threads learn of a failed sync',
  async () => {
    const [failing, other] = [await openStore(true), await openStore(true)];
    await other.map('map');
    await failOneSync(failing);
    opened.push(await attach(other.handle));
    const map = await opened[2].map('map');
    assert.is(await codeOf(() => map.setSync(1, 1)), FAILED);
    const later = await openStore(true);
    assert.is(await codeOf(async () => (await later.map('map')).set(2, 2)), 'none');
  },
);

failedDisk.run();
