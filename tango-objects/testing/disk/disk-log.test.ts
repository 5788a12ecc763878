/** Tests on-disk logs: everything acknowledged in one run must be present in the next run. */

import { spawnSync } from 'node:child_process';
import { readdirSync, statSync } from 'node:fs';
import { extname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { DiskStats } from '../../../runtime/stats/tango-stats.ts';
import { DiskFolder } from '../../../runtime/store/files/disk-folder.ts';
import { BATCH_HEADER_BYTES } from '../../../runtime/store/format/batch.ts';
import { BatchWriter } from '../../../runtime/store/format/batch-writer.ts';
import { SegmentWriter } from '../../../runtime/store/format/segment-writer.ts';
import { openStore, type StoreFile } from '../../../runtime/store/format/store-file.ts';
import { StoreScanner } from '../../../runtime/store/format/store-scanner.ts';
import { AttachedWorker } from '../../../runtime/testing/attached-worker.ts';
import { IS_LONG, inLongRun, someOf } from '../../../shared-memory/testing/amounts.ts';
import { block } from '../../../shared-memory/testing/block.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const diskLog = logs.suite('a log on disk');

function openStoreLog(options?: OpenOptions): Promise<Tango> {
  return logs.openWithThreads({ directory: logs.directory, ...options });
}

const DEADLINE_MS = 30_000;
const bytes = (text: string): Uint8Array => Buffer.from(text);

// Tests that spawn a process come FIRST: Linux may fail to fork a process that uses much memory, and logs
// are freed late.
/**
 * A program that makes more changes than one flush covers and then exits without awaiting them or closing
 * the log.
 */
const UNCLOSED = `const { open } = await import(process.argv[1]);
  const tango = await open({ directory: process.argv[2], durability: 'later', logBytes: 2 ** 23 });
  const map = await tango.map('numbers');
  process.once('beforeExit', () => void map.set('last', 'made at the end'));
  for (let i = 0; i < 50; i++) void map.set(i, 'x'.repeat(50_000));`;

inLongRun(diskLog)('opens on a full disk, even if it has to free space', async () => {
  const first = await openStoreLog({ logBytes: 2 ** 20 });
  const map = await first.map<string, unknown>('numbers');
  await map.set('one', 1);
  await map.set('much', new Uint8Array(60_000));
  const { slots } = new LogMemory(first.handle.buffers).unit(0);
  await first.close();
  losePositions(Math.floor(slots.count * 0.6));
  // Limit the child process to the file's current size.
  const blocks = Math.ceil(statSync(join(logs.directory, 'log')).size / 1024);
  const program = `
    const { open } = await import('${new URL(`../../../index${extname(import.meta.url)}`, import.meta.url)}');
    const map = await (await open({ directory: '${logs.directory}' })).map('numbers');
    const change = map.set('more', new Uint8Array(60_000));
    console.log(map.get('one'), await change.catch(({ code }) => code));
    process.exit();`;
  const limited = `trap '' XFSZ; ulimit -f ${blocks}; exec "$0" --input-type=module -e "$1"`;
  const { stdout } = spawnSync('bash', ['-c', limited, process.execPath, program], {
    encoding: 'utf8',
    timeout: 30_000,
  });
  assert.is(stdout, '1 ERR_DISK_FULL\n');
});

diskLog(
  "persists all changes of a program that exits without close(), with durability 'later'",
  async () => {
    const { href } = new URL(`../../../index${extname(import.meta.url)}`, import.meta.url);
    const args = ['--input-type=module', '-e', UNCLOSED, href, logs.directory];
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
    assert.is(status, 0, stderr);
    const map = await (await openStoreLog()).map<number | string, string>('numbers');
    assert.is(map.size, 51);
    assert.is(map.get('last'), 'made at the end');
  },
);

diskLog('restores entries at the same positions and preserves trims', async () => {
  const first = await openStoreLog();
  assert.equal(readdirSync(logs.directory).sort(), ['lock', 'log']);
  const acknowledged = [];
  for (const text of ['-', 'a', 'b', 'c']) acknowledged.push(await first.log.append(bytes(text)));
  await first.log.trimPrefix(acknowledged[1]);
  await first.close();
  assert.equal(readdirSync(logs.directory), ['log']);
  const { log } = await openStoreLog();
  const texts = [];
  for (const position of acknowledged) {
    const entry = await log.read(position);
    texts.push(entry.kind === 'data' ? Buffer.from(entry.payload).toString() : entry.kind);
  }
  assert.equal(texts, ['trimmed', 'a', 'b', 'c']);
  assert.ok((await log.append(bytes('d'))) > acknowledged[3]);
});

inLongRun(diskLog)(
  'does not show the locks or ephemeral nodes of an earlier process, even in the first read',
  async () => {
    const tango = await openStoreLog();
    const namespace = await tango.namespace('n');
    await namespace.create('/leader', 'me', { ephemeral: true });
    const hold = await (await tango.lock('l')).acquire();
    // A backup has the same content as the store of a killed process.
    const copy = join(logs.directory, 'copy');
    await tango.backup(copy);
    const next = await openStoreLog({ directory: copy });
    assert.is((await next.namespace('n')).exists('/leader'), undefined);
    assert.is((await next.lock('l')).holder, undefined);
    assert.ok(hold.isHeld);
  },
);

for (const isSync of [true, false]) {
  inLongRun(diskLog)(`trims persist across a reopen: ${isSync ? 'sync' : 'async'}`, async () => {
    const tango = await openStoreLog();
    const { log } = tango;
    for (let i = 0; i < 10; i++) await log.append(bytes(`${i}`));
    if (isSync) {
      log.trimPrefixSync(3);
      log.trimSync(5);
    } else {
      await log.trimPrefix(3);
      await log.trim(5);
    }
    await tango.close();
    const next = await openStoreLog();
    const kinds = await Promise.all([2, 3, 4, 5, 6].map((at) => next.log.read(at)));
    assert.equal(
      kinds.map(({ kind }) => kind),
      ['trimmed', 'data', 'data', 'trimmed', 'data'],
    );
  });
}

inLongRun(diskLog)('continues when the journal thread dies while callers wait for it', async () => {
  const tango = await openStoreLog();
  const map = await tango.map<number, number>('numbers');
  const acknowledged: Promise<unknown>[] = [];
  for (let key = 0; key < 300; key++) {
    acknowledged.push(map.set(key, key));
    if (key % 100 === 50) acknowledged.push(tango.kill('journal'));
    if (key % 10 === 0) await acknowledged[key];
  }
  await Promise.all(acknowledged);
  await tango.close();
  const again = await (await openStoreLog()).map<number, number>('numbers');
  assert.is(again.size, 300);
});

inLongRun(diskLog)(
  'does not deadlock if the owner blocks while the journal thread needs a restart',
  async () => {
    const tango = await openStoreLog();
    const map = await tango.map<number, number>('numbers');
    await tango.kill('journal');
    const code = await codeOf(() => map.setSync(1, 1));
    assert.ok(code === 'ERR_ACTOR_EXITED' || code === 'none', code);
    await map.set(2, 2);
    assert.equal([...map.keys()], [1, 2]);
  },
);

inLongRun(diskLog)(
  'throws immediately if a call would wait for a journal that only the caller can restart',
  async () => {
    const tango = await openStoreLog({ durability: 'later' });
    const map = await tango.map<string, number>('numbers');
    // Start the threads, which kill() would otherwise wait for.
    await tango.actorStats();
    const killed = tango.kill('journal');
    const code = await codeOf(() => {
      for (let i = 0; ; i++) map.setSync('one', i);
    });
    assert.is(code, 'ERR_ACTOR_EXITED');
    await killed;
    await map.set('one', -1);
    assert.is(map.get('one'), -1);
  },
);

inLongRun(diskLog)('a synchronous trim throws instead of waiting for a dead journal', async () => {
  const tango = await openStoreLog({ durability: 'later' });
  await tango.kill('journal');
  const position = tango.log.appendSync(bytes('one'));
  assert.is(await codeOf(() => tango.log.trimSync(position)), 'ERR_ACTOR_EXITED');
  await tango.log.trim(position);
  assert.is((await tango.log.read(position)).kind, 'trimmed');
});

inLongRun(diskLog)(
  'close() ends a blocked call in another thread even if the journal has died',
  async () => {
    const tango = await openStoreLog();
    const worker = await AttachedWorker.start(tango.handle);
    const load = worker.call('loadSync', 8);
    await tango.kill('journal');
    await tango.close();
    assert.is((await load).code, 'ERR_CLOSED');
    await worker.terminate();
  },
);

inLongRun(diskLog)('keeps its directory when the working directory changes', async () => {
  const before = process.cwd();
  process.chdir(logs.directory);
  try {
    const tango = await openStoreLog({ directory: 'store' });
    process.chdir(before);
    await tango.kill('journal');
    await (await tango.map<string, number>('numbers')).set('one', 1);
    assert.is(tango.stats().disk?.behind, 0);
  } finally {
    process.chdir(before);
  }
});

diskLog('resolves calls in call order', async () => {
  const map = await (await openStoreLog()).map<number, number>('numbers');
  const ended: number[] = [];
  const changes: Promise<unknown>[] = [];
  for (let i = 0; i < 500; i++) {
    changes.push(map.set(i, i).then(() => ended.push(i)));
    if (i % 7 === 0) await null;
    // Use up the time slice, so that some changes are sent in a later tick.
    if (i % 37 === 0) block(2);
    // Let the disk catch up at varying moments.
    if (i % 50 === 0) await changes[i >> 1];
  }
  await Promise.all(changes);
  assert.equal(ended, [...changes.keys()]);
});

inLongRun(diskLog)('reports disk statistics', async () => {
  const tango = await openStoreLog();
  const sizeOfFile = () => statSync(join(logs.directory, 'log')).size;
  assert.is(diskStatsOf(tango).recovered?.positions, 0);
  assert.is(diskStatsOf(tango).fileBytes, sizeOfFile());
  const position = await tango.log.append(bytes('a'));
  await tango.flush();
  const { behind, syncs, bytes: written, slowestSyncMs, fileBytes } = diskStatsOf(tango);
  assert.is(behind, 0);
  assert.ok(syncs > 0 && written > 0 && slowestSyncMs > 0);
  assert.is(fileBytes, sizeOfFile());
  await tango.close();
  const again = diskStatsOf(await openStoreLog());
  assert.ok((again.recovered?.positions ?? 0) > position && again.recovered?.cutBytes === 0);
});

for (const isOnDisk of someOf([true, false], 1)) {
  diskLog(`a backup of a log ${isOnDisk ? 'on disk' : 'in memory'} opens as a store`, async () => {
    const source = logs.add(
      await open(isOnDisk ? { directory: join(logs.directory, 'source') } : {}),
    );
    const map = await source.map<number, string>('numbers');
    for (let i = 0; i < 500; i++) void map.set(i, `${i}`);
    await source.checkpoint();
    await source.log.append(bytes('after the checkpoint'));
    const copy = join(logs.directory, 'copy');
    const backup = source.backup(copy);
    for (let i = 0; i < 50; i++) void map.set(-1, `${i}`);
    const end = await backup;
    assert.is(await codeOf(() => source.backup(copy)), 'ERR_INVALID_ARGUMENT');
    const restored = await openStoreLog({ directory: copy });
    const there = await restored.map<number, string>('numbers');
    const then = await (await source.at(end)).map<number, string>('numbers');
    assert.equal([...there], [...then]);
    assert.ok(there.size >= 500);
    assert.ok((await restored.log.tail()) >= end);
    await there.set(-2, 'goes on');
  });
}

/**
 * Simulates a series of killed processes, each of which may have been granted positions that it never
 * wrote.
 */
function losePositions(count: number): void {
  const { file, shape } = openStore(new DiskFolder(logs.directory)) as StoreFile;
  const { end, threads } = new StoreScanner(file, 'log', shape).read();
  const nothing = new BatchWriter(BATCH_HEADER_BYTES);
  nothing.begin(BATCH_HEADER_BYTES);
  const head = { trimMark: end.trimMark, threads, window: count };
  new SegmentWriter(file, shape, end).write(nothing, head);
  file.close();
}

inLongRun(diskLog)('has free space regardless of how often its process was killed', async () => {
  const first = await openStoreLog({ logBytes: 2 ** 20 });
  await (await first.map<string, number>('numbers')).set('one', 1);
  const { slots } = new LogMemory(first.handle.buffers).unit(0);
  await first.close();
  for (let times = 0; times < 1 + Number(IS_LONG); times++) {
    losePositions(Math.floor(slots.count * 0.6));
    const tango = await openStoreLog();
    assert.is((await tango.map<string, number>('numbers')).get('one'), 1);
    await tango.close();
  }
});

for (const durability of someOf(['later', 'commit'] as const, 1)) {
  inLongRun(diskLog)(`close() waits for a pending flush and backup: ${durability}`, async () => {
    const tango = await openStoreLog({ durability });
    const map = await tango.map<string, number>('numbers');
    await map.set('one', 1);
    const copy = join(logs.directory, 'copy');
    const calls = [tango.flush(), tango.backup(copy)];
    await tango.close();
    await within(DEADLINE_MS, 'what was called before close()', Promise.all(calls));
    const there = await (await openStoreLog({ directory: copy })).map<string, number>('numbers');
    assert.is(there.get('one'), 1);
  });
}

diskLog('rejects unsafe trims, reconfigurations and backups', async () => {
  const tango = await openStoreLog();
  await (await tango.map<string, number>('numbers')).set('one', 1);
  const withoutObjects = () => tango.log.trimPrefixSync(tango.log.tailSync());
  assert.is(await codeOf(withoutObjects), 'ERR_UNSUPPORTED');
  const withoutSequencer = tango.log.reconfigure({ sequencer: 'none' });
  assert.is(await codeOf(() => withoutSequencer), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => tango.backup(logs.directory)), 'ERR_LOCKED');
  assert.is(await codeOf(() => tango.backup('')), 'ERR_INVALID_ARGUMENT');
});

inLongRun(diskLog)(
  'can be reopened with larger sizes, and rejects options that do not fit its entries',
  async () => {
    const first = await openStoreLog({ logBytes: 2 ** 20, entryBytesMax: 1000 });
    const position = await first.log.append(bytes('small'));
    const entries = Array.from({ length: 300 }, () => first.log.append(new Uint8Array(900)));
    const filling = (await Promise.all(entries)).sort((a, b) => a - b);
    // Spread the trims over several segments, some far from their entry and some right after it.
    const trimmed = filling.filter((_, i) => i % 7 === 0);
    await Promise.all(trimmed.map((at) => first.log.trim(at)));
    const last = await first.log.append(bytes('trimmed'));
    await first.log.trim(last);
    await first.close();
    for (const options of [{ entryBytesMax: 999 }, { backpointers: 8 }]) {
      const code = await codeOf(() => openStoreLog(options));
      assert.is(code, 'ERR_INVALID_ARGUMENT');
    }
    const larger = await openStoreLog({ logBytes: 2 ** 23, entryBytesMax: 100_000 });
    await larger.log.append(new Uint8Array(100_000));
    await larger.close();
    const { log } = await openStoreLog();
    const entry = await log.read(position);
    assert.is(entry.kind === 'data' && Buffer.from(entry.payload).toString(), 'small');
    const kinds = await Promise.all(
      [...filling, last].map(async (at) => (await log.read(at)).kind),
    );
    const expected = [...filling, last].map((at) => trimmed.includes(at) || at === last);
    assert.equal(
      kinds.map((kind) => kind === 'trimmed'),
      expected,
    );
    assert.is(await codeOf(() => log.append(new Uint8Array(100_001))), 'ERR_ENTRY_TOO_LARGE');
  },
);

function diskStatsOf(tango: Tango): DiskStats {
  return tango.stats().disk as DiskStats;
}

diskLog.run();
