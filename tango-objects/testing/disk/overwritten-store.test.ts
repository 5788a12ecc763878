/** If the file of an open store is overwritten in place, the log rejects changes, and does not crash. */

import { closeSync, openSync, readFileSync, truncateSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { betweenWrites } from '../support/blocked-writes.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const DEADLINE_MS = 30_000;
const CHANGES = 20;
const BLOCK_BYTES = 4096;

const logs = new OpenedLogs({ logBytes: 2 ** 21, entryBytesMax: 2 ** 14 });
const overwritten = logs.suite('a store that was overwritten');
let path = '';

overwritten.before.each(() => {
  path = join(logs.directory, 'store', 'log');
});

function openStore(processes: boolean, name = 'store'): Promise<Tango> {
  return logs.openWithThreads({ directory: join(logs.directory, name), processes });
}

async function sizeOf(tango: Tango): Promise<number> {
  return (await tango.map('orders')).size;
}

function overwrite(bytes: Uint8Array): void {
  writeFileSync(path, bytes, { flag: 'r+' });
}

interface Copies {
  /** The file before the store was opened, the file after half of the changes, and another store's file. */
  readonly closed: Buffer;
  readonly open: Buffer;
  readonly foreign: Buffer;
}

/** Each event, and how many changes the next open finds. It is undefined if the store is then damaged. */
const EVENTS: Record<string, readonly [(copies: Copies) => void, number | undefined]> = {
  'an older copy is written over it': [({ closed }) => overwrite(closed), 0],
  'a copy from this run is written over it': [({ open }) => overwrite(open), CHANGES / 2],
  'it is emptied and gets an older copy': [({ closed }) => writeFileSync(path, closed), 0],
  'another store is written over it': [({ foreign }) => overwrite(foreign), 0],
  'it is zeroed': [({ open }) => overwrite(Buffer.alloc(open.length)), undefined],
  'it is emptied': [() => truncateSync(path, 0), undefined],
  'its segments are cut off': [() => truncateSync(path, BLOCK_BYTES), undefined],
};

for (const processes of [false, true]) {
  for (const [event, [happen, left]] of Object.entries(EVENTS)) {
    const isShort = processes && event === 'an older copy is written over it';
    const define = isShort ? overwritten : inLongRun(overwritten);
    define(`rejects changes once ${event}, with processes: ${processes}`, async () => {
      await Promise.all([openStore(processes), openStore(processes, 'foreign')]);
      await logs.close();
      const [closed, foreign] = [
        readFileSync(path),
        readFileSync(join(logs.directory, 'foreign', 'log')),
      ];
      const tango = await openStore(processes);
      const [orders, lagging] = [
        await tango.map('orders'),
        await (await logs.attach(tango)).map('orders'),
      ];
      for (let key = 0; key < CHANGES / 2; key++) await orders.set(key, key);
      const copies = { closed, foreign, open: readFileSync(path) };
      for (let key = CHANGES / 2; key < CHANGES; key++) await orders.set(key, key);
      await betweenWrites(tango, () => happen(copies));
      for (const map of [lagging, orders]) {
        const outcome = codeOf(() => map.set(0, 'lost'));
        assert.is(await within(DEADLINE_MS, 'an answer', outcome), 'ERR_DISK_FAILED');
        assert.is(map.size, CHANGES, 'reads still work');
      }
      assert.is(await codeOf(() => tango.flush()), 'ERR_DISK_FAILED');
      await tango.backup(join(logs.directory, 'rescued'));
      await logs.close();
      assert.is(await sizeOf(await openStore(false, 'rescued')), CHANGES);
      if (left === undefined) assert.is(await codeOf(() => openStore(processes)), 'ERR_CORRUPT');
      else {
        assert.is(await sizeOf(await openStore(processes)), left);
        if (processes) assert.is(await sizeOf(await openStore(processes)), left);
      }
    });
  }

  inLongRun(overwritten)(
    `notices an older copy that is shorter, with processes: ${processes}`,
    async () => {
      const tango = await openStore(processes);
      const [orders, older] = [await tango.map('orders'), readFileSync(path)];
      // Continue beyond the end of the copy, and until the header has changed.
      for (let key = 0; key < older.length / 4000; key++) await orders.set(key, 'x'.repeat(8000));
      const headerOf = (bytes: Buffer): Buffer => bytes.subarray(0, BLOCK_BYTES);
      await until('a later mark', () => !headerOf(readFileSync(path)).equals(headerOf(older)));
      // Wait for the last mark, because a mark that is being written could replace the copy's mark.
      const { sharedFile, storeProgress, writeLock } = viewsOf(tango).client.memory;
      const attached = await (await logs.attach(tango)).map('orders');
      const last = (): number => storeProgress?.durableBatch() ?? writeLock.end.number;
      await until('the last mark', () => sharedFile.markedBatch() >= last());
      overwrite(older);
      assert.is(await codeOf(() => attached.setSync(0, 0)), 'ERR_DISK_FAILED');
      assert.is(await codeOf(() => orders.set(0, 0)), 'ERR_DISK_FAILED');
    },
  );
}

/** Damage to the newest change, whose value is at `at`, less than 200 bytes after its batch's header. */
const DAMAGES: Record<string, (bytes: Buffer, at: number) => unknown> = {
  'is zeroed with its header': (bytes, at) => bytes.fill(0, at - 200, at + 200),
  'has a wrong byte': (bytes, at) => bytes.fill('A', at, at + 1),
};

for (const [damage, apply] of Object.entries(DAMAGES)) {
  inLongRun(overwritten)(
    `a process does not join a store whose newest change ${damage}`,
    async () => {
      const orders = await (await openStore(true)).map('orders');
      await orders.set(1, 'x'.repeat(500));
      await orders.set(2, 'the newest change');
      const bytes = readFileSync(path);
      apply(bytes, bytes.indexOf('the newest change'));
      // Leave the header alone, because the maintainer may have written it meanwhile.
      const file = openSync(path, 'r+');
      writeSync(file, bytes, BLOCK_BYTES, BLOCK_BYTES, BLOCK_BYTES);
      closeSync(file);
      assert.is(await codeOf(() => openStore(true)), 'ERR_CORRUPT');
    },
  );
}

overwritten.run();
