/** The bytes of a checkpoint never count towards `historyBytes`, however it ends (protocol.md#history). */
import { equal, ok, rejects } from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { stalledCheckpoint } from '../support/stalled-checkpoints.ts';

const historyBytes = 256 * 1024;
/** The data is three times as large as the history. A checkpoint appends the last key last. */
const KEYS = Array.from({ length: 3 * 64 }, (_, key) => key);
const LAST = `<${KEYS.length - 1}>`;

const logs = new OpenedLogs({ historyBytes, logBytes: 16 * 2 ** 20 });
const test = logs.suite('unfinished checkpoints');

type Values = 'log' | 'memory';

async function load(tango: Tango, values: Values): Promise<void> {
  const map = await tango.map('items', { values });
  for (const key of KEYS) await map.set(key, `<${key}>`.padEnd(4096));
}

/** Returns a position that is followed by a checkpoint, and by far less than `historyBytes` of changes. */
async function recentChange(tango: Tango, values: Values = 'memory'): Promise<number> {
  const register = await tango.register('register');
  await load(tango, values);
  await tango.checkpoint();
  await register.set('old');
  const position = await tango.sync();
  await register.set('new');
  await tango.checkpoint();
  return position;
}

/** Trims as the thread would in the background, and checks that `position` can still be read. */
async function checkRetained(tango: Tango, position: number): Promise<void> {
  await tango.register('register');
  await tango.sync();
  const { compaction, run } = viewsOf(tango);
  await run(compaction.history.trim(() => false));
  using snapshot = await tango.at(position);
  equal((await snapshot.register('register')).get(), 'old');
}

async function checkTrimmedAfterChanges(tango: Tango, position: number, values: Values) {
  await load(tango, values);
  await tango.checkpoint();
  await rejects(tango.at(position), { code: 'ERR_TRIMMED' });
}

for (const values of ['memory', 'log'] as const) {
  test(`a reading thread does not count a checkpoint in progress: values=${values}`, async () => {
    const writer = await logs.open();
    const position = await recentChange(writer, values);
    const resume = await stalledCheckpoint(writer, LAST);
    await checkRetained(await logs.attach(writer), position).finally(resume);
    await checkRetained(writer, position);
    await checkTrimmedAfterChanges(writer, position, values);
  });

  test(`a checkpoint that a crash has cut off does not count: values=${values}`, async () => {
    const [source, directory] = [temporaryDirectory(), logs.directory];
    const writer = await logs.openWithThreads({ directory: source, durability: 'later' });
    const position = await recentChange(writer, values);
    const resume = await stalledCheckpoint(writer, LAST);
    await writer.flush();
    cpSync(join(source, 'log'), join(directory, 'log'));
    await resume();
    const tango = await logs.openWithThreads({ directory, durability: 'later' });
    await checkRetained(tango, position);
    await tango.checkpoint();
    await checkRetained(tango, position);
    await checkTrimmedAfterChanges(tango, position, values);
  });
}

test('the checkpoint of another process does not count', async () => {
  const options = { directory: logs.directory, processes: true, durability: 'later' } as const;
  const writer = await logs.openWithThreads(options);
  const position = await recentChange(writer);
  const reader = await logs.openWithThreads(options);
  const resume = await stalledCheckpoint(writer, LAST);
  await checkRetained(reader, position).finally(resume);
});

test('a checkpoint that begins during the search for checkpoints does not count', async () => {
  const writer = await logs.open();
  const position = await recentChange(writer);
  const reader = await logs.attach(writer);
  const { loader } = viewsOf(reader).playback;
  await reader.register('register');
  const { load } = loader;
  let stalled: ReturnType<typeof stalledCheckpoint> | undefined;
  let isStalled = false;
  loader.load = function* (...args) {
    loader.load = load;
    stalled = stalledCheckpoint(writer, LAST).finally(() => (isStalled = true));
    while (!isStalled) yield { pauseMs: 1 };
    return yield* loader.load(...args);
  };
  await checkRetained(reader, position).finally(async () => (await stalled!)());
});

test('a writer that another thread has replaced appends no further part', async () => {
  const writer = await logs.open();
  const position = await recentChange(writer);
  const other = await logs.attach(writer);
  await other.map('items');
  const resume = await stalledCheckpoint(writer, '<1>');
  const { checkpointer, run } = viewsOf(other);
  await run(checkpointer.tryWrite(() => true, { takesOver: true }));
  await resume();
  await checkRetained(other, position);
});

test('a thread whose states come too late for a checkpoint appends no further part', async () => {
  const offering = await logs.open();
  const position = await recentChange(offering);
  const writer = await logs.attach(offering);
  const { client, checkpointer } = viewsOf(offering);
  const { append } = client;
  let resume: (() => void) | undefined;
  client.append = (payload, ...rest) => {
    client.append = append;
    const copy = payload.slice();
    resume = () => client.append(copy, ...rest);
  };
  // The offering thread plays the mark before the writer looks for offers.
  const { offers } = viewsOf(writer).checkpointer;
  offers.collect = function* () {
    void offering.sync();
    while (resume === undefined) yield { pauseMs: 1 };
    return new Map();
  };
  await writer.checkpoint();
  ok(checkpointer.offers.isOffering && client.memory.views.owner(AdvisoryLock.CHECKPOINT) === 0);
  resume!();
  await until('the end of the offer', () => !checkpointer.offers.isOffering);
  await checkRetained(writer, position);
});

test('a slow offer of states is not written a second time while it makes progress', async () => {
  const offering = await logs.open();
  await load(offering, 'memory');
  const writer = await logs.attach(offering);
  const { client } = viewsOf(offering);
  const append = client.append.bind(client);
  let parts = 0;
  client.append = (payload, ...rest) => {
    const copy = payload.slice();
    setTimeout(() => {
      parts++;
      append(copy, ...rest);
    }, 2);
  };
  const { offers } = viewsOf(writer).checkpointer;
  const collect = offers.collect.bind(offers);
  offers.collect = function* (mark) {
    void offering.sync();
    while (parts === 0) yield { pauseMs: 1 };
    // collect() keeps the clock of its first step. On this one, each part takes 600 ms.
    const own = viewsOf(writer).client;
    const [{ context }, steps] = [own, collect(mark)];
    own.context = Object.create(context, { now: { value: () => 600 * parts } });
    const first = steps.next();
    own.context = context;
    return first.done ? first.value : yield* steps;
  };
  await writer.checkpoint();
  ok(parts > 3 && writer.stats().thread.appendedBytes < historyBytes);
});

test('the heartbeats end before the record, so that the changes after it count', async () => {
  const tango = await logs.open();
  const { checkpointer } = viewsOf(tango);
  const { onCheckpoint, turns } = checkpointer;
  let [areOver, wereOver] = [(): boolean => false, false];
  turns.sendHeartbeats = function* (isOver) {
    areOver = isOver;
    yield { pauseMs: 0 };
  };
  checkpointer.onCheckpoint = (index) => {
    wereOver = areOver();
    onCheckpoint.call(checkpointer, index);
  };
  await recentChange(tango);
  ok(wereOver);
});

test.run();
