/**
 * Goes through the blocks of a store, and makes each of them zeroed, stale or unreadable. Every reader must
 * then return all the data or a clear error. The code that reads the file gets every block in the long run,
 * in memory. The public calls, which take longer, get a selection. BLOCKS=1000 gives them every block too.
 */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { TangoError } from '../../common/tango-error.ts';
import { smallLog } from '../../runtime/simulation/small-log.ts';
import { type OpenFile, STORE_NAME } from '../../runtime/store/files/file-system.ts';
import { NUMBER } from '../../runtime/store/format/batch.ts';
import { Mark, writeMark } from '../../runtime/store/format/header-marks.ts';
import type { StoreFile } from '../../runtime/store/format/store-file.ts';
import { StoreScanner } from '../../runtime/store/format/store-scanner.ts';
import { readHeader } from '../../runtime/store/format/store-shape.ts';
import { StoreMember } from '../../runtime/store/processes/store-member.ts';
import { SimulatedMachine } from '../../runtime/store/processes/testing/simulation/simulated-machine.ts';
import { copyStore } from '../../runtime/store/store-copy.ts';
import { SimulatedDisk } from '../../runtime/store/testing/simulated-disk.ts';
import { amount, inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { WORD_BYTES } from '../../shared-memory/words.ts';
import { withCaseFilter } from '../../tango-objects/testing/support/case-filter.ts';
import { backUpStore } from './backup-store.ts';
import { exportStore } from './export-store.ts';
import {
  BLOCK_BYTES,
  DAMAGES,
  type Damage,
  damageBlock,
  damagedBlock,
  failReadOf,
  makeUsedStore,
  nextImage,
  openSmall,
  type StoreImage,
  type UsedStore,
  untilMarked,
} from './testing/damaged-store.ts';
import { verifyStore } from './verify-store.ts';

/** How many blocks the public calls get, besides the block with the last change. */
const BLOCKS = amount('BLOCKS', { short: 0, long: 1 });
const REPORTED = 'reported';

const damagedBlocks = withCaseFilter(suite('damaged blocks'));
const stores = new Map<boolean, Promise<UsedStore>>();
let folder = '';
let directories = 0;

damagedBlocks.before(() => {
  folder = temporaryDirectory();
});

function newDirectory(bytes?: Buffer): string {
  const directory = join(folder, `${directories++}`);
  mkdirSync(directory);
  if (bytes !== undefined) writeFileSync(join(directory, STORE_NAME), bytes);
  return directory;
}

function usedStore(processes: boolean): Promise<UsedStore> {
  const store = stores.get(processes) ?? makeUsedStore(newDirectory(), processes);
  stores.set(processes, store);
  return store;
}

/** Returns a file that uses `bytes` in place. It cannot grow beyond them. */
function fileOn(bytes: Buffer, size = bytes.length, unreadableAt = Infinity): OpenFile {
  return {
    size: () => size,
    read: (into, at) => {
      failReadOf(unreadableAt, at, into.length);
      return at < size ? bytes.copy(into, 0, at, size) : 0;
    },
    write: (from, at) => {
      bytes.set(from, at);
      size = Math.max(size, at + from.length);
      return from.length;
    },
    truncate: (to) => void (size = to),
    sync() {},
    close() {},
  };
}

function storeOn(file: OpenFile): StoreFile {
  return { file, shape: readHeader(file, STORE_NAME).shape };
}

/** Returns the end of the store, and a checksum of its untrimmed entries. */
function digestOf({ file, shape }: StoreFile): string {
  let [start, checksum] = [0, 0];
  const { end } = new StoreScanner(file, STORE_NAME, shape).scan({
    begin: (trimMark) => void (start = trimMark),
    entry: (position, from, at, bytes) => {
      if (position >= start) checksum = crc32(from.subarray(at, at + bytes), checksum);
    },
    absent() {},
    trimmed() {},
  });
  return `${end.mark} ${checksum}`;
}

const FILE_READERS: Record<string, (store: StoreFile) => unknown> = {
  recovery: ({ file, shape }) => new StoreScanner(file, STORE_NAME, shape).scan().end.number,
  verification: digestOf,
  copying: (store) => digestOf(copyStore(store, fileOn(Buffer.alloc(2 * store.file.size()), 0))),
  joining: (store) => {
    const sizes = { storageUnits: 1, replicas: 1, actorThreads: 1, attachMax: 1 };
    const { memory } = smallLog({ ...sizes, isKept: true, isShared: true });
    const machine = new SimulatedMachine(new SimulatedDisk(), new Random(1), {
      trace() {},
      mark() {},
    });
    const writeLock = machine.locks.accessOf(machine.newThread('owner'), store, 1);
    writeLock.addWriter();
    let nowMs = 0;
    const member = new StoreMember({ store, memory, writeLock, now: () => (nowMs += 1000) });
    while (!member.tryJoin(() => 1));
    return member.cursor.last.number;
  },
};

/** Checks that each reader finds in every damaged file what it finds in `bytes`, or reports the damage. */
function checkFiles(bytes: Buffer, damaged: [what: string, file: () => OpenFile][]): void {
  for (const [name, read] of Object.entries(FILE_READERS)) {
    const expected = read(storeOn(fileOn(Buffer.from(bytes))));
    let reported = 0;
    for (const [what, file] of damaged) {
      try {
        assert.is(read(storeOn(file())), expected, `all the data or an error: ${name}, ${what}`);
      } catch (error) {
        if (!['ERR_CORRUPT', 'EIO'].includes((error as TangoError).code)) throw error;
        reported++;
      }
    }
    assert.ok(reported > 0, name);
  }
}

function damagedFile(image: StoreImage, at: number, damage: Damage): OpenFile {
  const bytes = Buffer.from(image.bytes);
  bytes.set(damagedBlock(image, at, damage), at);
  return fileOn(bytes, bytes.length, damage === 'unreadable' ? at : Infinity);
}

function offsetsOf({ bytes }: StoreImage): number[] {
  return Array.from({ length: Math.floor(bytes.length / BLOCK_BYTES) }, (_, i) => i * BLOCK_BYTES);
}

/** Returns the offset of the block in which the last change of `store` begins. */
function lastChangeIn({ bytes }: StoreImage, { entries }: UsedStore): number {
  const newest = Math.max(...entries.map(([, value]) => Number.parseInt(value, 10)));
  const at = bytes.indexOf(`${newest};xxx`);
  return at - (at % BLOCK_BYTES);
}

async function entriesOf(directory: string, processes: boolean): Promise<string> {
  await using tango = await openSmall(directory, processes);
  return JSON.stringify([...(await tango.map('orders')).entries()]);
}

/** The public calls. The only one that writes to the store is the last. */
const CALLS: Record<string, (directory: string, processes: boolean) => Promise<string>> = {
  verify: (directory) => verifyStore(directory),
  export: async (directory) => {
    let text = '';
    const { missing, damage } = await exportStore(directory, async (lines) => void (text += lines));
    // Skip the store's sizes, which are lost with its first block.
    text = text.slice(text.indexOf('\n'));
    // The command fails if an object is missing or in doubt.
    return missing.length > 0 || damage?.doubts.length ? REPORTED : text;
  },
  backup: async (directory) => {
    const to = newDirectory();
    await backUpStore(directory, to);
    return entriesOf(to, false);
  },
  open: entriesOf,
};

async function resultsOf(directory: string, processes: boolean): Promise<Record<string, string>> {
  const results: Record<string, string> = {};
  for (const [name, call] of Object.entries(CALLS)) {
    results[name] = await call(directory, processes).catch((error) => {
      const codes = ['ERR_CORRUPT', 'ERR_DISK_FAILED'];
      if (error instanceof TangoError && codes.includes(error.code)) return REPORTED;
      return `${error.code}: ${error.stack}`;
    });
  }
  // A process that opens the store appends positions, so compare only the counts of objects and elements.
  results.verify = results.verify.replace(/^ok: \S+ positions/, 'ok');
  return results;
}

for (const processes of [false, true]) {
  for (const state of ['closed', 'killed'] as const) {
    const define = processes && state === 'closed' ? damagedBlocks : inLongRun(damagedBlocks);
    define(`every block in memory: processes=${processes}, ${state}`, async () => {
      const store = await usedStore(processes);
      const image = store[state];
      const last = lastChangeIn(image, store);
      assert.ok(
        image.bytes.readUInt32LE(BLOCK_BYTES + NUMBER * WORD_BYTES) > 1,
        'the first segment has been reused',
      );
      checkFiles(
        image.bytes,
        [last, last + BLOCK_BYTES, ...someOf(offsetsOf(image), 3)].flatMap(
          (at): [string, () => OpenFile][] => [
            ...DAMAGES.map((damage): [string, () => OpenFile] => [
              `${damage} at ${at}`,
              () => damagedFile(image, at, damage),
            ]),
            [`cut at ${at}`, () => fileOn(Buffer.from(image.bytes), at)],
          ],
        ),
      );
    });
  }

  for (const state of ['closed', 'killed', 'open'] as const) {
    inLongRun(damagedBlocks)(`the public calls: processes=${processes}, ${state}`, async () => {
      const store = await usedStore(processes);
      const stored = store[state === 'open' ? 'closed' : state];
      const resultsAfter = async (at?: number, damage: Damage = 'zeroed') => {
        const directory = newDirectory(stored.bytes);
        await using running = state === 'open' ? await openSmall(directory, processes) : undefined;
        if (running !== undefined) await untilMarked(directory);
        const image = nextImage(directory, stored);
        using _damage = at === undefined ? undefined : damageBlock(directory, image, at, damage);
        const results = await resultsOf(directory, processes);
        // A second open() of a locked store does not read it.
        if (running !== undefined && !processes) results.open = JSON.stringify(store.entries);
        return results;
      };
      const expected = await resultsAfter();
      assert.is(expected.open, JSON.stringify(store.entries));
      const [all, last] = [offsetsOf(stored), lastChangeIn(stored, store)];
      const some = all.filter((_, i) => BLOCKS > 0 && i % Math.ceil(all.length / BLOCKS) === 0);
      for (const at of [last, ...some]) {
        for (const damage of DAMAGES) {
          for (const [name, result] of Object.entries(await resultsAfter(at, damage))) {
            if (result !== REPORTED)
              assert.is(result, expected[name], `${name}, ${damage} at ${at}`);
          }
        }
      }
    });
  }
}

damagedBlocks('the same loss is a torn write if nothing proves that it was durable', async () => {
  const store = await usedStore(true);
  // The last batch may have shrunk the file, which proves that it was durable, so add blank segments.
  const { file, shape } = storeOn(
    fileOn(Buffer.concat([store.killed.bytes, Buffer.alloc(2 ** 22)])),
  );
  const { end } = new StoreScanner(file, STORE_NAME, shape).scan();
  file.write(new Uint8Array(8), end.last + 8);
  assert.throws(() => digestOf({ file, shape }), /the store is damaged/);
  writeMark(file, Mark.DURABLE, end.number - 1);
  const torn = new StoreScanner(file, STORE_NAME, shape).scan();
  assert.is(torn.end.number, end.number - 1);
  assert.ok(torn.cutBytes > 0);
});

damagedBlocks.run();
