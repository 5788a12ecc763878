/** Tests how much space a store's file takes, and how much of it counts as used after a restart. */
import { equal, ok } from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const test = suite('file size');
const logs = new OpenedLogs();
const MIB = 2 ** 20;

test.after.each(() => logs.close());

for (const processes of [false, true]) {
  test(`close() and vacuum() return the space for the next checkpoint: processes=${processes}`, async () => {
    const options = { directory: temporaryDirectory(), processes };
    const mebibytes = (): number => Math.floor(statSync(join(options.directory, 'log')).size / MIB);
    let tango = await logs.openWithThreads(options);
    await (await tango.map('m')).set('large', Buffer.alloc(2.5 * MIB));
    ok(mebibytes() > 8);
    await tango.vacuum();
    ok(mebibytes() <= 8);
    await tango.close();
    tango = await logs.openWithThreads(options);
    ok(mebibytes() <= 8);
    // The objects need their checkpoint even if they are not open. It is deferred for at most 128 KiB.
    await tango.log.appendMany(Array.from({ length: 4 }, () => Buffer.alloc(32 * 1024)));
    ok(mebibytes() > 8);
    await tango.close();
    ok(mebibytes() <= 8);
  });

  test(`a checkpoint does not leave its growth to the next change: processes=${processes}`, async () => {
    const directory = temporaryDirectory();
    const tango = await logs.openWithThreads({ directory, processes });
    const map = await tango.map('m');
    await map.set('large', Buffer.alloc(6 * MIB));
    for (let i = 0; i < 2; i++) await tango.checkpoint();
    const before = statSync(join(directory, 'log')).size;
    await map.set('small', 1);
    const growth = statSync(join(directory, 'log')).size - before;
    ok(growth <= 2 * MIB, `growth=${growth}`);
  });
}

test('the file grows ahead of the changes', async () => {
  const tango = await logs.openWithThreads({
    directory: temporaryDirectory(),
    durability: 'later',
  });
  const { fileSpace, space } = viewsOf(tango).client;
  const appendEntries = (count: number) =>
    tango.log.appendMany(Array(count).fill(Buffer.alloc(50_000)));
  await appendEntries(50);
  for (let i = 0; i < 8; i++) {
    await appendEntries(6);
    await until('the file has a lead', async () => {
      // The journal adds the lead only after a batch.
      await tango.log.append(Buffer.alloc(1));
      return space.allocated() >= fileSpace.ampleBytes() + MIB;
    });
  }
});

test('a change does not overtake an entry that waits for the file to grow', async () => {
  const tango = await logs.openWithThreads({ directory: temporaryDirectory(), entryBytesMax: MIB });
  const map = await tango.map('m');
  await map.set('marker', 0);
  const appended = tango.log.append(Buffer.alloc(MIB));
  await map.set('marker', 1);
  equal(await appended, tango.log.tailSync() - 2);
});

/** Returns how many large entries fit in `logBytes`. Each is followed by `small` entries. */
async function capacity(small: number, halfway?: 'restart' | 'join'): Promise<number> {
  const options = { directory: temporaryDirectory(), logBytes: 4 * MIB, processes: small > 0 };
  let tango = await logs.openWithThreads(options);
  const payloads = [Buffer.alloc(65_536), ...Array(small).fill(Buffer.alloc(8))];
  for (let count = 0; ; count++) {
    if (count === 32 && halfway === 'restart') await tango.close();
    if (count === 32 && halfway !== undefined) tango = await logs.openWithThreads(options);
    const code = await tango.log.appendMany(payloads).then(
      () => 'ok',
      (error) => error.code,
    );
    if (code === 'ok') continue;
    equal(code, 'ERR_LOG_FULL');
    return count;
  }
}

for (const [small, halfway] of [
  [0, 'restart'],
  [10, 'restart'],
  [10, 'join'],
] as const) {
  test(`half-empty segments do not count as full after a ${halfway}: ${small + 1} batches each`, async () => {
    const [steady, interrupted] = [await capacity(small), await capacity(small, halfway)];
    ok(Math.abs(steady - interrupted) <= 1, `${steady}, ${interrupted}`);
  });
}

test.run();
