/** A log that is kept on disk: what one life has told is there in the next one. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { BATCH_HEADER_BYTES, BatchWriter } from '../../../runtime/journal/batch.ts';
import { DiskFolder } from '../../../runtime/journal/disk-folder.ts';
import { JournalReader } from '../../../runtime/journal/journal-reader.ts';
import { JournalWriter } from '../../../runtime/journal/journal-writer.ts';
import { openStore, type StoreFile } from '../../../runtime/journal/store-file.ts';
import type { DiskStats } from '../../../runtime/stats/tango-stats.ts';
import { AttachedWorker } from '../../../runtime/testing/attached-worker.ts';
import { IS_LONG, inLongRun, someOf } from '../../../shared-memory/testing/amounts.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { codeOf } from '../support/opened-logs.ts';

const keptLog = suite('a log that is kept');
const opened: Tango[] = [];
let directory = '';

keptLog.before.each(() => {
  directory = mkdtempSync(join(tmpdir(), 'tangolog-kept-'));
});

keptLog.after.each(async () => {
  for (const tango of opened.splice(0)) await tango.close();
  rmSync(directory, { recursive: true });
});

async function openIt(options: Parameters<typeof open>[0] = {}): Promise<Tango> {
  const tango = await open({ directory, ...options });
  opened.push(tango);
  return tango;
}

const DEADLINE_MS = 30_000;
const bytes = (text: string): Uint8Array => Buffer.from(text);

// FIRST those that start a process: Linux refuses that to one with much memory, and logs are freed late.
/** Changes more than the disk takes at once, waits for none of it there, and has nothing else to do. */
const UNCLOSED = `const { open } = await import(process.argv[1]);
  const tango = await open({ directory: process.argv[2], durability: 'later', logBytes: 2 ** 23 });
  const map = await tango.map('numbers');
  process.once('beforeExit', () => void map.set('last', 'made at the end'));
  for (let i = 0; i < 50; i++) void map.set(i, 'x'.repeat(50_000));`;

inLongRun(keptLog)('opens on a full disk, even if it has to make room', async () => {
  const first = await openIt({ logBytes: 2 ** 20 });
  const map = await first.map<string, unknown>('numbers');
  await map.set('one', 1);
  await map.set('much', new Uint8Array(60_000));
  const { slots } = new LogMemory(first.handle.buffers).unit(0);
  await first.close();
  losePositions(Math.floor(slots.count * 0.6));
  // For this program the file must not grow any more.
  const blocks = Math.ceil(statSync(join(directory, 'log')).size / 1024);
  const program = `
    const { open } = await import('${new URL(`../../../index${extname(import.meta.url)}`, import.meta.url)}');
    const map = await (await open({ directory: '${directory}' })).map('numbers');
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

keptLog("has all that a program changed that just ends, with durability 'later'", async () => {
  const { href } = new URL(`../../../index${extname(import.meta.url)}`, import.meta.url);
  const args = ['--input-type=module', '-e', UNCLOSED, href, directory];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.is(status, 0, stderr);
  const map = await (await openIt()).map<number | string, string>('numbers');
  assert.is(map.size, 51);
  assert.is(map.get('last'), 'made at the end');
});

keptLog('has its entries at the same positions, and no more than it had', async () => {
  const first = await openIt();
  assert.equal(readdirSync(directory).sort(), ['lock', 'log']);
  const told = [];
  for (const text of ['-', 'a', 'b', 'c']) told.push(await first.log.append(bytes(text)));
  await first.log.trimPrefix(told[1]);
  await first.close();
  assert.equal(readdirSync(directory), ['log']);
  const { log } = await openIt();
  const texts = [];
  for (const position of told) {
    const entry = await log.read(position);
    texts.push(entry.kind === 'data' ? Buffer.from(entry.payload).toString() : entry.kind);
  }
  assert.equal(texts, ['trimmed', 'a', 'b', 'c']);
  assert.ok((await log.append(bytes('d'))) > told[3]);
});

inLongRun(keptLog)('shows in its first reads nothing that an earlier process held', async () => {
  const tango = await openIt();
  const namespace = await tango.namespace('n');
  await namespace.create('/leader', 'me', { ephemeral: true });
  const hold = await (await tango.lock('l')).acquire();
  // What a process that is killed leaves is the same.
  const copy = join(directory, 'copy');
  await tango.backup(copy);
  const next = await openIt({ directory: copy });
  assert.is((await next.namespace('n')).exists('/leader'), undefined);
  assert.is((await next.lock('l')).holder, undefined);
  assert.ok(hold.isHeld);
});

for (const isSync of [true, false]) {
  inLongRun(keptLog)(`stays trimmed: ${isSync ? 'blocking' : 'promises'}`, async () => {
    const tango = await openIt();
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
    const next = await openIt();
    const kinds = await Promise.all([2, 3, 4, 5, 6].map((at) => next.log.read(at)));
    assert.equal(
      kinds.map(({ kind }) => kind),
      ['trimmed', 'data', 'data', 'trimmed', 'data'],
    );
  });
}

inLongRun(keptLog)('does not lose what objects need', async () => {
  const tango = await openIt();
  const map = await tango.map<string, number>('numbers');
  await map.set('one', 1);
  const code = await codeOf(() => tango.log.trimPrefixSync(tango.log.tailSync()));
  assert.is(code, 'ERR_UNSUPPORTED');
  await tango.close();
  const again = await (await openIt()).map<string, number>('numbers');
  assert.is(again.get('one'), 1);
});

inLongRun(keptLog)('goes on when its thread dies while others wait for it', async () => {
  const tango = await openIt();
  const map = await tango.map<number, number>('numbers');
  const told: Promise<unknown>[] = [];
  for (let key = 0; key < 300; key++) {
    told.push(map.set(key, key));
    if (key % 100 === 50) told.push(tango.kill('journal'));
    if (key % 10 === 0) await told[key];
  }
  await Promise.all(told);
  await tango.close();
  const again = await (await openIt()).map<number, number>('numbers');
  assert.is(again.size, 300);
});

inLongRun(keptLog)(
  'does not block for ever if its thread can only start once the owner does not block',
  async () => {
    const tango = await openIt();
    const map = await tango.map<number, number>('numbers');
    await tango.kill('journal');
    const code = await codeOf(() => map.setSync(1, 1));
    assert.ok(code === 'ERR_ACTOR_EXITED' || code === 'none', code);
    await map.set(2, 2);
    assert.equal([...map.keys()], [1, 2]);
  },
);

inLongRun(keptLog)(
  'refuses at once what waits for a journal that waits for the caller',
  async () => {
    const tango = await openIt({ durability: 'later' });
    const map = await tango.map<string, number>('numbers');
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

inLongRun(keptLog)('does not let a blocking trim wait for the journal in vain', async () => {
  const tango = await openIt({ durability: 'later' });
  await tango.kill('journal');
  const position = tango.log.appendSync(bytes('one'));
  assert.is(await codeOf(() => tango.log.trimSync(position)), 'ERR_ACTOR_EXITED');
  await tango.log.trim(position);
  assert.is((await tango.log.read(position)).kind, 'trimmed');
});

inLongRun(keptLog)('ends for a thread that blocks, though its journal has died', async () => {
  const tango = await openIt();
  const worker = await AttachedWorker.start(tango.handle);
  const load = worker.call('loadSync', 8);
  await tango.kill('journal');
  await tango.close();
  assert.is((await load).code, 'ERR_CLOSED');
  await worker.terminate();
});

inLongRun(keptLog)('may be closed while a backup begins, and waits for it', async () => {
  const tango = await openIt();
  const ended = codeOf(() => tango.backup(join(directory, 'copy')));
  await tango.close();
  assert.is(await ended, 'none');
  assert.equal(readdirSync(join(directory, 'copy')), ['log']);
});

inLongRun(keptLog)('stays where it was opened, wherever the process goes', async () => {
  const before = process.cwd();
  process.chdir(directory);
  try {
    const tango = await openIt({ directory: 'store' });
    process.chdir(before);
    await tango.kill('journal');
    await (await tango.map<string, number>('numbers')).set('one', 1);
    assert.is(tango.stats().disk?.behind, 0);
  } finally {
    process.chdir(before);
  }
});

keptLog('tells results in the order of the calls', async () => {
  const map = await (await openIt()).map<number, number>('numbers');
  const ended: number[] = [];
  const changes: Promise<unknown>[] = [];
  for (let i = 0; i < 500; i++) {
    changes.push(map.set(i, i).then(() => ended.push(i)));
    if (i % 7 === 0) await null;
    // The disk catches up at any moment.
    if (i % 50 === 0) await changes[i >> 1];
  }
  await Promise.all(changes);
  assert.equal(ended, [...changes.keys()]);
});

inLongRun(keptLog)('says how the disk does', async () => {
  const tango = await openIt();
  const sizeOfFile = () => statSync(join(directory, 'log')).size;
  assert.is(told(tango).recovered?.positions, 0);
  assert.is(told(tango).fileBytes, sizeOfFile());
  const position = await tango.log.append(bytes('a'));
  await tango.flush();
  const { behind, syncs, bytes: written, slowestSyncMs, fileBytes } = told(tango);
  assert.is(behind, 0);
  assert.ok(syncs > 0 && written > 0 && slowestSyncMs > 0);
  assert.is(fileBytes, sizeOfFile());
  await tango.close();
  const again = told(await openIt());
  assert.ok((again.recovered?.positions ?? 0) > position && again.recovered?.cutBytes === 0);
});

for (const isKept of someOf([true, false], 1)) {
  keptLog(`a backup of a log ${isKept ? 'on disk' : 'in memory'} opens as a store`, async () => {
    const source = await open(isKept ? { directory: join(directory, 'source') } : {});
    opened.push(source);
    const map = await source.map<number, string>('numbers');
    for (let i = 0; i < 500; i++) void map.set(i, `${i}`);
    await source.checkpoint();
    await source.log.append(bytes('after the checkpoint'));
    const copy = join(directory, 'copy');
    const underWay = source.backup(copy);
    for (let i = 0; i < 50; i++) void map.set(-1, `${i}`);
    const end = await underWay;
    assert.is(await codeOf(() => source.backup(copy)), 'ERR_INVALID_ARGUMENT');
    const restored = await openIt({ directory: copy });
    const there = await restored.map<number, string>('numbers');
    const then = await (await source.at(end)).map<number, string>('numbers');
    assert.equal([...there], [...then]);
    assert.ok(there.size >= 500);
    assert.ok((await restored.log.tail()) >= end);
    await there.set(-2, 'goes on');
  });
}

/** As if many processes had been killed, one after the other: each may have been granted positions. */
function losePositions(count: number): void {
  const { file, shape } = openStore(new DiskFolder(directory)) as StoreFile;
  const { end, threads } = new JournalReader(file, 'log', shape).read();
  const nothing = new BatchWriter(BATCH_HEADER_BYTES);
  nothing.begin(BATCH_HEADER_BYTES);
  const head = { trimMark: end.trimMark, threads, window: count };
  new JournalWriter(file, shape, end).write(nothing, head);
  file.close();
}

inLongRun(keptLog)('has room, however often its process was killed', async () => {
  const first = await openIt({ logBytes: 2 ** 20 });
  await (await first.map<string, number>('numbers')).set('one', 1);
  const { slots } = new LogMemory(first.handle.buffers).unit(0);
  await first.close();
  for (let times = 0; times < 1 + Number(IS_LONG); times++) {
    losePositions(Math.floor(slots.count * 0.6));
    const tango = await openIt();
    assert.is((await tango.map<string, number>('numbers')).get('one'), 1);
    await tango.close();
  }
});

for (const durability of someOf(['later', 'commit'] as const, 1)) {
  inLongRun(keptLog)(`is closed once it is flushed and copied: ${durability}`, async () => {
    const tango = await openIt({ durability });
    const map = await tango.map<string, number>('numbers');
    await map.set('one', 1);
    const copy = join(directory, 'copy');
    const calls = [tango.flush(), tango.backup(copy)];
    await tango.close();
    await within(DEADLINE_MS, 'what was called before close()', Promise.all(calls));
    const there = await (await openIt({ directory: copy })).map<string, number>('numbers');
    assert.is(there.get('one'), 1);
  });
}

keptLog('refuses what would end badly', async () => {
  const tango = await openIt();
  await (await tango.map<string, number>('numbers')).set('one', 1);
  const withoutObjects = () => tango.log.trimPrefixSync(tango.log.tailSync());
  assert.is(await codeOf(withoutObjects), 'ERR_UNSUPPORTED');
  const withoutSequencer = tango.log.reconfigure({ sequencer: 'none' });
  assert.is(await codeOf(() => withoutSequencer), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => tango.backup(directory)), 'ERR_LOCKED');
  assert.is(await codeOf(() => tango.backup('')), 'ERR_INVALID_ARGUMENT');
});

inLongRun(keptLog)('grows with its options, and refuses what its entries do not fit', async () => {
  const first = await openIt({ logBytes: 2 ** 20, entryBytesMax: 1000 });
  const position = await first.log.append(bytes('small'));
  const entries = Array.from({ length: 300 }, () => first.log.append(new Uint8Array(900)));
  const filling = (await Promise.all(entries)).sort((a, b) => a - b);
  // In several segments, some long after their entry and some right behind it.
  const trimmed = filling.filter((_, i) => i % 7 === 0);
  await Promise.all(trimmed.map((at) => first.log.trim(at)));
  const last = await first.log.append(bytes('trimmed'));
  await first.log.trim(last);
  await first.close();
  for (const options of [{ entryBytesMax: 999 }, { backpointers: 8 }]) {
    const code = await codeOf(() => openIt(options));
    assert.is(code, 'ERR_INVALID_ARGUMENT');
  }
  const larger = await openIt({ logBytes: 2 ** 23, entryBytesMax: 100_000 });
  await larger.log.append(new Uint8Array(100_000));
  await larger.close();
  const { log } = await openIt();
  const entry = await log.read(position);
  assert.is(entry.kind === 'data' && Buffer.from(entry.payload).toString(), 'small');
  const kinds = await Promise.all([...filling, last].map(async (at) => (await log.read(at)).kind));
  const expected = [...filling, last].map((at) => trimmed.includes(at) || at === last);
  assert.equal(
    kinds.map((kind) => kind === 'trimmed'),
    expected,
  );
  assert.is(await codeOf(() => log.append(new Uint8Array(100_001))), 'ERR_ENTRY_TOO_LARGE');
});

function told(tango: Tango): DiskStats {
  return tango.stats().disk as DiskStats;
}

keptLog.run();
