/** Tests the runtime's handling of tables: sharing, rebases and early checkpoints (protocol.md#tables). */

import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { allocateTable, SharedTable } from '../../../shared-memory/shared-table.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { countCalls, idlePolls } from '../support/call-counts.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { NumberTable } from './number-table.ts';
import type { TableWorkerData } from './shared-tables-worker.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '800';
/** A list of this length is a table of several parts. */
const COUNT = 500;
const WAIT_MS = 20_000;
const WORKER = new URL(`./shared-tables-worker${extname(import.meta.url)}`, import.meta.url);

const logs = new OpenedLogs({ entryBytesMax: 1024, link: 'direct', actorThreads: 1 });
const tables = logs.suite('shared tables');

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i);
}

function numbersOf(tango: Tango): Promise<NumberTable> {
  return tango.object(NumberTable, 'numbers');
}

async function add(numbers: NumberTable, from: number, to: number): Promise<void> {
  await Promise.all(range(from, to).map((number) => numbers.add(number)));
}

function rebasesEnded(tango: Tango): Promise<void> {
  return until('the rebases', () => viewsOf(tango).largeViews.running === 0);
}

/** Opens a log whose list is a table with an empty overlay. It writes checkpoints only on request. */
async function withTable(): Promise<[Tango, NumberTable]> {
  const tango = await logs.openWithThreads({ compaction: false, logBytes: 2 ** 20 });
  const numbers = await numbersOf(tango);
  await add(numbers, 0, COUNT);
  await tango.checkpoint();
  await rebasesEnded(tango);
  assert.is(numbers.table.length, COUNT);
  return [tango, numbers];
}

/** Each message creates a new SharedArrayBuffer object, so only a write can show that memory is shared. */
function isSameMemory(one: Float64Array, other: Float64Array): boolean {
  const first = one[0];
  one[0] = -1;
  const isSame = other[0] === -1;
  one[0] = first;
  return isSame;
}

function startWorker(workerData: TableWorkerData): Worker {
  return new Worker(WORKER, { workerData });
}

tables('a table that was loaded before the threads started is shared afterwards', async () => {
  const [tango, numbers] = await withTable();
  assert.ok(viewsOf(tango).client.ownTables(), 'the registries have not been started');
  const other = await numbersOf(await logs.attach(tango));
  assert.ok(isSameMemory(numbers.table, other.table));
});

tables('clients and snapshots share one table, even after the housekeeper has died', async () => {
  const [tango, numbers] = await withTable();
  const snapshot = await tango.at(await tango.sync());
  assert.ok(isSameMemory(numbers.table, (await snapshot.object(NumberTable, 'numbers')).table));
  const { threads, sizes } = new LogMemory(tango.handle.buffers);
  const housekeeper = threads.incarnation(sizes.actorThreads - 1);
  await tango.kill('housekeeper');
  await until('a new housekeeper', () => threads.incarnation(sizes.actorThreads - 1) > housekeeper);
  for (let i = 0; i < 3; i++) {
    const other = await numbersOf(await logs.attach(tango));
    assert.ok(isSameMemory(numbers.table, other.table));
    assert.equal(other.all(), range(0, COUNT));
  }
});

tables('a thread that never returns to its event loop moves to the new table', async () => {
  const [tango, numbers] = await withTable();
  const worker = startWorker({ handle: tango.handle });
  try {
    await within(WAIT_MS, 'the worker', once(worker, 'message'));
    const moved = once(worker, 'message');
    await numbers.add(COUNT);
    await tango.checkpoint();
    const [table] = await within(WAIT_MS / 4, 'the rebase of the worker', moved);
    await rebasesEnded(tango);
    assert.equal([...table], range(0, COUNT + 1));
    assert.ok(isSameMemory(numbers.table, table));
  } finally {
    await worker.terminate();
  }
});

tables('another thread completes a table whose filler has died', async () => {
  const tango = await logs.openWithThreads({ compaction: false });
  await add(await numbersOf(tango), 0, COUNT);
  // Without rebases, this thread does not fill the table.
  viewsOf(tango).largeViews.close();
  await tango.checkpoint();
  for (const diesAtPart of [0, 2]) {
    await within(
      WAIT_MS,
      'the death',
      once(startWorker({ handle: tango.handle, diesAtPart }), 'exit'),
    );
  }
  assert.equal((await numbersOf(await logs.attach(tango))).all(), range(0, COUNT));
});

tables('rejects a part of the wrong length', () => {
  const table = new SharedTable(allocateTable(10), 3);
  for (const length of [0, 3, 5]) assert.not.ok(table.tryFill(0, new Uint8Array(length)));
  for (const index of [0, 1]) assert.ok(table.tryFill(index, new Uint8Array(4)));
  assert.not.ok(table.tryFill(2, new Uint8Array(4)));
  assert.is(table.nextPart(), 2);
});

tables('a rebase keeps the changes made during the checkpoint', async () => {
  const [tango, numbers] = await withTable();
  const reader = await logs.attach(tango);
  const read = await numbersOf(reader);
  let count = COUNT;
  for (let round = 0; round < 5; round++) {
    const checkpoint = tango.checkpoint();
    for (let i = 0; i < 20; i++) await numbers.add(count++);
    await checkpoint;
    await reader.sync();
    await Promise.all([tango, reader].map(rebasesEnded));
    for (const view of [numbers, read]) {
      assert.equal(view.all(), range(0, count));
      assert.ok(view.overlay.length <= 20);
    }
  }
});

tables('ignores the table of a checkpoint that began at an earlier mark', async () => {
  const [tango, numbers] = await withTable();
  const { largeViews } = viewsOf(tango);
  const { onCheckpoint } = largeViews;
  largeViews.onCheckpoint = (index) => {
    // As if another thread had taken over, and appended its mark after one more change.
    numbers.overlay.push(COUNT);
    largeViews.onMark(index.covered + 2);
    onCheckpoint.call(largeViews, index);
  };
  await tango.checkpoint();
  await rebasesEnded(tango);
  assert.equal(numbers.all(), range(0, COUNT + 1));
});

tables('a restore cancels a rebase', async () => {
  const [tango, numbers] = await withTable();
  const { playback, hosted } = viewsOf(tango);
  const [[id]] = hosted.byId;
  const player = playback.players.get(id)!;
  await numbers.add(COUNT);
  numbers.all();
  const state = player.state();
  await numbers.add(COUNT + 1);
  numbers.onRebaseStep = () => player.restore(state);
  await tango.checkpoint();
  await rebasesEnded(tango);
  assert.equal(numbers.all(), range(0, COUNT + 1));
});

tables('no step of a rebase runs while a transaction uses the views', async () => {
  const [tango, numbers] = await withTable();
  const { host, playback, largeViews } = viewsOf(tango);
  let steps = 0;
  numbers.onRebaseStep = () => steps++;
  const reader = await logs.attach(tango);
  await numbersOf(reader);
  await reader.checkpoint();
  await rebasesEnded(reader);
  numbers.all();
  assert.is(largeViews.running, 1);
  await countCalls(playback, 'tryRunObjectCode', (attempts) => {
    playback.speculatively(() => {
      while (attempts() < 3 && steps === 0) host.work();
    });
    assert.is(steps, 0);
  });
  await rebasesEnded(tango);
  assert.is(steps, 1);
});

tables('a checkpoint counts a small view only if its changes can have made it large', async () => {
  const tango = await logs.openWithThreads({ compaction: false, logBytes: 2 ** 20 });
  const numbers = await numbersOf(tango);
  const { largeViews, playback } = viewsOf(tango);
  const view = [...playback.players.values()].at(-1)!.table!;
  await numbers.add(1);
  assert.is(await countCalls(view, 'count', () => tango.checkpoint()), 0);
  for (let length = 2; length <= 100; length++) {
    await numbers.add(length);
    await tango.checkpoint();
    assert.is(largeViews.usesTables && !largeViews.lacksTable, length === 100, `length=${length}`);
  }
});

tables('a list that has become small returns to slices', async () => {
  const [tango, numbers] = await withTable();
  await numbers.add('clear');
  await numbers.add(7);
  await tango.checkpoint();
  await rebasesEnded(tango);
  await tango.checkpoint();
  assert.not.ok(viewsOf(tango).largeViews.usesTables);
  assert.equal((await numbersOf(await logs.attach(tango))).all(), [7]);
});

tables('a thread without the class preserves the table and the later changes', async () => {
  const [tango, numbers] = await withTable();
  const stranger = await logs.attach(tango);
  await tango.forget(await stranger.checkpoint());
  assert.is((await numbersOf(await logs.attach(tango))).table.length, COUNT);
  await numbers.add(COUNT);
  await tango.forget(await stranger.checkpoint());
  assert.equal((await numbersOf(await logs.attach(tango))).all(), range(0, COUNT + 1));
});

tables(
  'early checkpoints bound the overlay of a thread that only writes, and keep the history',
  async () => {
    const tango = await logs.openWithThreads();
    const numbers = await numbersOf(tango);
    const raw = await tango.log.append(Uint8Array.of(1));
    await add(numbers, 0, COUNT);
    const position = await tango.sync();
    for (let count = COUNT; count < 10 * COUNT; count += 50) await add(numbers, count, count + 50);
    await until('a small overlay', () => numbers.table.length >= 8 * COUNT);
    assert.ok(new LogMemory(tango.handle.buffers).sequencer.trimMark() <= raw);
    assert.equal(
      (await (await tango.at(position)).object(NumberTable, 'numbers')).all(),
      range(0, COUNT),
    );
    assert.equal(numbers.all(), range(0, 10 * COUNT));
  },
);

tables('writes no early checkpoint if the history needs the space', async () => {
  const tango = await logs.openWithThreads({ logBytes: 2 ** 24, historyBytes: 11 * 2 ** 20 });
  const numbers = await numbersOf(tango);
  await add(numbers, 0, COUNT);
  numbers.all();
  await idlePolls(tango, 4);
  assert.is(numbers.table.length, 0);
});

for (const processes of [false, true]) {
  tables(`close() writes a table for the next open: processes=${processes}`, async () => {
    const directory = temporaryDirectory();
    const options: OpenOptions = { directory, processes, durability: 'later', logBytes: 2 ** 20 };
    const tango = await logs.openWithThreads(options);
    const numbers = await numbersOf(tango);
    await add(numbers, 0, 10 * COUNT);
    await tango.checkpoint();
    await add(numbers, 10 * COUNT, 12 * COUNT);
    await logs.close();
    const reopened = await numbersOf(await logs.openWithThreads(options));
    assert.is(reopened.table.length, 12 * COUNT);
    assert.equal(reopened.all(), range(0, 12 * COUNT));
  });
}

tables('after a restart, a new thread does not read the table from the file again', async () => {
  const directory = temporaryDirectory();
  const options: OpenOptions = { directory, durability: 'later', compaction: false };
  const first = await logs.openWithThreads(options);
  await add(await numbersOf(first), 0, 10 * COUNT);
  await first.checkpoint();
  await logs.close();
  const tango = await logs.openWithThreads(options);
  const parts = (await numbersOf(tango)).table.byteLength / 1024;
  const other = await logs.attach(tango);
  const file = viewsOf(other).host.client.memory.file!;
  const at = file.at.bind(file);
  const read = new Set<number>();
  file.at = (position, ignoresTrims) => {
    read.add(position);
    return at(position, ignoresTrims);
  };
  assert.equal((await numbersOf(other)).all(), range(0, 10 * COUNT));
  assert.ok(read.size > 0 && read.size < parts / 2, `read=${read.size}, parts=${parts}`);
});

tables.run();
