/** With `cacheBytes`, a checkpoint reads the previous table past the cache, with TableFile.tryRead(). */
import { equal, ok, rejects } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BLOCK_BYTES, rangeOf } from '../../runtime/objects/base/table-bytes.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import {
  cacheBytes,
  check,
  failReads,
  filled,
  flipBit,
  itemsOf,
  leaveSegment,
  tableViewOf,
  textOf,
} from '../testing/support/file-tables.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import { entriesOf } from '../testing/support/view-entries.ts';
import type { EntryTable } from './entry-table.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const MIB = 2 ** 20;
const ENTRY = new Uint8Array(50_000);
const logs = new OpenedLogs({ cacheBytes, compaction: false, durability: 'later' });
const test = logs.suite('reading ahead');

async function openStore(options?: OpenOptions, hasChecksums = true) {
  const directory = await filled(hasChecksums);
  const tango = await logs.openWithThreads({ directory, ...options });
  const map = await itemsOf(tango);
  await leaveSegment(tango);
  await tango.flush();
  return { directory, tango, map, table: entriesOf(map).rows!.table as EntryTable };
}

test('tryRead() stops at a damaged block, and a scanner never returns its bytes', async () => {
  const { directory, tango, table } = await openStore();
  const file = tableViewOf(tango).file!;
  const intact = Buffer.from(rangeOf(table.source, 0, table.source.length));
  const damaged = Math.floor(intact.indexOf('<400 0>') / BLOCK_BYTES);
  const target = Buffer.alloc(5 * BLOCK_BYTES);
  const read = (block: number): Buffer => target.subarray(0, file.tryRead(block, target));
  const blocks = (from: number, to: number): Buffer =>
    intact.subarray(from * BLOCK_BYTES, to * BLOCK_BYTES);
  ok(read(damaged - 2).equals(blocks(damaged - 2, damaged + 3)));
  flipBit(directory, (bytes) => bytes.indexOf('<400 0>'));
  ok(read(damaged - 2).equals(blocks(damaged - 2, damaged)));
  equal(read(damaged).length, 0);
  ok(read(damaged + 1).equals(blocks(damaged + 1, damaged + 6)));
  equal(file.failure, undefined);
  // The log's read may still have an intact copy of the damaged block.
  const scanner = table.source.scan();
  for (const block of [damaged - 2, damaged - 1, damaged]) {
    const code = await codeOf(() => {
      const at = scanner.load(block * BLOCK_BYTES, (block + 1) * BLOCK_BYTES);
      ok(scanner.buffer.subarray(at, at + BLOCK_BYTES).equals(blocks(block, block + 1)));
    });
    ok(code === 'none' || (code === 'ERR_CORRUPT' && block === damaged), `code=${code}`);
  }
});

for (const hasChecksums of [true, false]) {
  test(`a checkpoint fails at a damaged block that it needs: hasChecksums=${hasChecksums}`, async () => {
    const { directory, tango } = await openStore({}, hasChecksums);
    const offset = flipBit(directory, (bytes) => bytes.indexOf('<400 0>') + 100);
    await rejects(tango.checkpoint(), { code: 'ERR_CORRUPT' });
    await tango.close();
    flipBit(directory, () => offset);
    await check(await logs.openWithThreads({ directory }));
  });
}

for (const fault of ['damaged', 'unreadable']) {
  test(`a checkpoint does not need the block of an overwritten value: ${fault}`, async () => {
    const { directory, tango, map } = await openStore();
    await map.set(9, textOf(9, 1));
    equal(map.get(9), textOf(9, 1));
    // The read for the entries before this long value includes its first blocks.
    const offset = readFileSync(join(directory, 'log')).indexOf('<9 0>') + 3 * BLOCK_BYTES;
    if (fault === 'damaged') flipBit(directory, () => offset);
    {
      const isBad = (at: number, length: number): boolean => at <= offset && offset < at + length;
      using _failure = fault === 'unreadable' ? failReads(isBad) : undefined;
      await tango.forget(await tango.checkpoint());
    }
    await tango.close();
    await check(await logs.openWithThreads({ directory }), (key) => (key === 9 ? 1 : 0));
  });
}

test('a checkpoint reads few blocks through the cache', async () => {
  const { tango, map, table } = await openStore();
  await map.set(5, textOf(5, 1));
  const before = tango.stats().thread.cacheMisses;
  await tango.checkpoint();
  const misses = tango.stats().thread.cacheMisses - before;
  ok(misses < table.source.length / BLOCK_BYTES / 2, `misses=${misses}`);
});

test('changes pay for the parts of a failed checkpoint before it is repeated', async () => {
  const { tango } = await openStore({ logBytes: 32 * MIB });
  const { compaction, run } = viewsOf(tango);
  const appended = (): number => tango.stats().thread.appendedBytes;
  const append = async (bytes: number): Promise<void> => {
    for (const end = appended() + bytes; appended() < end;) await tango.log.append(ENTRY);
  };
  await tango.drop('other');
  await append(2 * MIB);
  {
    const failsAt = appended() + MIB;
    using _failure = failReads(() => appended() > failsAt);
    await rejects(run(compaction.run()), { code: 'ERR_DISK_FAILED' });
  }
  const isRepeated = async (): Promise<boolean> => {
    const before = appended();
    await run(compaction.run());
    return appended() > before;
  };
  // A failure that had appended nothing would be repeated after 1 MiB.
  await append(1.5 * MIB);
  equal(await isRepeated(), false);
  await append(1.5 * MIB);
  equal(await isRepeated(), true);
});

test.run();
