import fs, { writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { sequencerActor } from '../../actors/actor-ids.ts';
import type { HostedActors } from '../../actors/actor-thread.ts';
import { allocateLog, LogMemory } from '../../actors/log-memory.ts';
import { firstProjection } from '../../actors/projection.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { openFilesIn } from '../../shared-memory/testing/open-files.ts';
import { DEFAULT_TIMES } from '../log/client-options.ts';
import { open } from '../open.ts';
import { checkOpenOptions, type OpenOptions } from '../options/open-options.ts';
import { DiskStore } from './disk-store.ts';
import { DiskFolder } from './files/disk-folder.ts';
import { STORE_NAME } from './files/file-system.ts';
import { Absent, BATCH_HEADER_BYTES, RUN_BYTES } from './format/batch.ts';
import { BatchWriter } from './format/batch-writer.ts';
import { SegmentWriter } from './format/segment-writer.ts';
import { openStore, type StoreFile } from './format/store-file.ts';
import { StoreScanner } from './format/store-scanner.ts';
import { journalOn } from './journal/journal.ts';

const MIB = 1024 * 1024;
const diskStore = suite('disk store');

let directory = '';

diskStore.before.each(() => {
  directory = temporaryDirectory();
});

/** Opens the store and closes it without running a journal, as after a crash. Returns the log's memory. */
async function fill(options: OpenOptions): Promise<LogMemory> {
  const store = await DiskStore.open(directory);
  const units = { storageUnits: 1, replicas: 1, spareUnits: 0 };
  const checked = checkOpenOptions(store.optionsFor({ directory, ...units, ...options }));
  const memory = new LogMemory(allocateLog(checked));
  memory.layoutStore.propose(firstProjection(1, 1, sequencerActor(0)));
  await store.fill(memory, checked);
  const { sequencer } = memory;
  assert.is(sequencer.grantLimit(), sequencer.tail(), 'nothing is granted before the commit');
  store.commit(memory);
  await store.close();
  return memory;
}

for (const [name, options] of Object.entries<OpenOptions>({
  'as it is': {},
  'with larger entries, in less memory': { logBytes: MIB, entryBytesMax: 8192 },
})) {
  diskStore(`no position is granted again after a crash: ${name}`, async () => {
    const { sequencer } = await fill({ logBytes: 8 * MIB, entryBytesMax: 4096 });
    assert.is(sequencer.tail(), 0, 'a new log begins at the beginning');
    assert.ok(sequencer.grantLimit() > 0);
    const after = await fill(options);
    assert.ok(after.sequencer.tail() >= sequencer.grantLimit());
  });
}

diskStore('opens if the disk is too full for the name in its lock file', async () => {
  const before = fs.writeFileSync;
  fs.writeFileSync = () => {
    throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
  };
  syncBuiltinESMExports();
  try {
    const store = await DiskStore.open(directory);
    const error = await DiskStore.open(directory).catch((cause) => cause);
    await store.close();
    assert.is(error.code, 'ERR_LOCKED');
  } finally {
    fs.writeFileSync = before;
    syncBuiltinESMExports();
  }
  await (await DiskStore.open(directory)).close();
});

diskStore(
  'a new journal extends the grant limit if its predecessor died right after a batch',
  async () => {
    const memory = await fill({ logBytes: 8 * MIB, entryBytesMax: 4096 });
    const limit = memory.sequencer.grantLimit();
    const { file, shape } = openStore(new DiskFolder(directory)) as StoreFile;
    const { end, window } = new StoreScanner(file, STORE_NAME, shape).read();
    const batch = new BatchWriter(BATCH_HEADER_BYTES + RUN_BYTES);
    batch.begin(BATCH_HEADER_BYTES + RUN_BYTES);
    for (let at = end.mark; at < limit; at++) batch.addAbsent(Absent.JUNK);
    new SegmentWriter(file, shape, end).write(batch, { trimMark: 0, threads: 0, window });
    file.close();
    const journal = startJournal(memory);
    assert.is(memory.sequencer.grantLimit(), limit + window);
    journal.finish?.();
  },
);

diskStore('a position granted while the log is closing is not granted again', async () => {
  for (const isWithin of [false, true]) {
    const memory = await fill({ logBytes: 8 * MIB, entryBytesMax: 4096 });
    const journal = startJournal(memory);
    if (isWithin) memory.sequencer.tryLock(7);
    const tail = memory.sequencer.tail();
    journal.finish?.();
    const after = await fill({});
    assert.is(after.sequencer.tail() > tail, isWithin, 'granted positions are not granted again');
  }
});

function startJournal(memory: LogMemory): HostedActors {
  const thread = memory.threads.claim(0, 1);
  const flight = new Flight(memory.threads, thread);
  const file = fs.statSync(join(directory, STORE_NAME), { bigint: true });
  // fill() has closed the owner's descriptor.
  const { id, segmentBytes } = memory.sharedFile;
  const descriptor = fs.openSync(join(directory, STORE_NAME), 'r+');
  memory.sharedFile.open(descriptor, id, segmentBytes);
  const journal = journalOn({ thread, times: DEFAULT_TIMES, memory, flight }, { directory, file });
  const now = (): number => performance.now();
  journal.specs[0].actor.start?.({
    self: 0,
    now,
    random: () => 0,
    send() {},
    after() {},
    when() {},
  });
  const finish = (): void => {
    journal.finish?.();
    fs.closeSync(descriptor);
  };
  return { ...journal, finish };
}

inLongRun(diskStore)('explicit sizes are merged with the sizes recorded in the store', async () => {
  const units = { storageUnits: 3, replicas: 3, spareUnits: 0 };
  for (const options of [{ ...units, logBytes: MIB, entryBytesMax: 4096 }, { replicas: 3 }]) {
    const tango = await open({ directory, ...options });
    assert.is(tango.stats().log.units.length, 3);
    await tango.close();
  }
});

inLongRun(diskStore)('a store remembers a larger number of storage units', async () => {
  await fill({ logBytes: MIB, entryBytesMax: 4096 });
  for (const options of [{ storageUnits: 3 }, {}]) {
    const tango = await open({ directory, ...options });
    assert.is(tango.stats().log.units.length, 3);
    await tango.close();
  }
});

diskStore('a failed open leaves no file open', async () => {
  await fill({ logBytes: MIB, entryBytesMax: 4096 });
  const before = openFilesIn(directory);
  const store = await DiskStore.open(directory);
  assert.throws(() => store.optionsFor({ backpointers: 8 }), /backpointers/);
  await store.close();
  writeFileSync(join(directory, 'log'), new Uint8Array(100), { flag: 'r+' });
  const error = await DiskStore.open(directory).catch((cause) => cause);
  assert.is(error.code, 'ERR_CORRUPT');
  assert.equal(openFilesIn(directory), before);
});

diskStore.run();
