/** The first trim of a store needs all checkpoints of the history, most of which are only in the file. */
import * as assert from 'uvu/assert';
import { KnownCheckpoints } from '../../../runtime/objects/playback/checkpoints-in-log.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const MIB = 2 ** 20;
const VALUE = new Uint8Array(50_000);

const logs = new OpenedLogs({ durability: 'later' });
const test = logs.suite('the first trim');

function openStore(historyBytes: number): Promise<Tango> {
  return logs.openWithThreads({ directory: logs.directory, historyBytes });
}

/** Overwrites a value until `isDone()`. Each compaction ends before the next change. */
async function overwrite(tango: Tango, isDone: () => boolean): Promise<void> {
  const register = await tango.register('r');
  while (!isDone()) {
    await register.set(VALUE);
    await until('the compaction has ended', () => !viewsOf(tango).compaction.isRunning);
  }
}

/** Returns a list that receives the positions that this thread reads from the file. */
function watchFile(tango: Tango): number[] {
  const file = viewsOf(tango).client.memory.file!;
  const at = file.at.bind(file);
  const positions: number[] = [];
  file.at = (position, ignoresTrims) => {
    positions.push(position);
    return at(position, ignoresTrims);
  };
  return positions;
}

/** Writes `count` checkpoints, each followed by a megabyte of changes, and closes the store. */
async function writeCheckpoints(count: number): Promise<void> {
  const tango = await openStore(Infinity);
  for (let i = 0; i < count; i++) {
    let changes = 0;
    await overwrite(tango, () => changes++ * VALUE.length > MIB);
    await tango.checkpoint();
  }
  await tango.close();
}

test('a process that has written the history does not search the file for its checkpoints', async () => {
  const tango = await openStore(24 * MIB);
  const read = watchFile(tango);
  await overwrite(tango, () => viewsOf(tango).client.memory.sequencer.trimMark() > 0);
  const { checkpoints } = tango.stats().all;
  assert.ok(new Set(read).size < checkpoints / 2, `checkpoints=${checkpoints}, read=${read}`);
});

test('a process that writes little does not read the checkpoints of earlier runs', async () => {
  await writeCheckpoints(10);
  const tango = await openStore(100 * MIB);
  const register = await tango.register('r');
  const read = watchFile(tango);
  await register.set(1);
  await tango.checkpoint();
  assert.equal(read, []);
});

test('a search of a slow file yields after each read', async () => {
  await writeCheckpoints(12);
  const tango = await openStore(Infinity);
  await tango.register('r');
  const { client, playback } = viewsOf(tango);
  const read = watchFile(tango);
  const { context } = client;
  const search = new KnownCheckpoints().from(client, playback.loader, () => 0);
  let readsMax = 0;
  function* counted() {
    for (let reply: never | undefined; ;) {
      const before = read.length;
      // Each read from the file takes 10 ms on this clock.
      client.context = Object.create(context, { now: { value: () => 10 * read.length } });
      const step = search.next(reply!);
      client.context = context;
      readsMax = Math.max(readsMax, new Set(read.slice(before)).size);
      if (step.done) return;
      reply = (yield step.value) as never;
    }
  }
  await viewsOf(tango).run(counted());
  assert.ok(read.length >= 12 && readsMax <= 2, `reads=${read.length}, readsMax=${readsMax}`);
});

test.run();
