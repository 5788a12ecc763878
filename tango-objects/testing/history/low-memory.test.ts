/** Tests a process with a memory limit (protocol.md#low-memory). The tests choose the limit and the RSS. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { Counter } from '../../../actors/thread-counters.ts';
import { Backpressure } from '../../../runtime/objects/limits/backpressure.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import { idlePolls } from '../support/call-counts.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { warningsOf } from '../support/warnings.ts';

const logs = new OpenedLogs();
const test = logs.suite('low memory');

const MIB = 2 ** 20;
const LIMIT = 512 * MIB;
/** A log of a few MiB is a good part of this limit. */
const TINY = 32 * MIB;
const VALUE = 'v'.repeat(32 * 1024);
const CAUSE = /^history was dropped because the process neared its memory limit: limit=536870912; /;

const real = { constrainedMemory: process.constrainedMemory, memoryUsage: process.memoryUsage };
test.after.each(() => void Object.assign(process, real));

interface Container {
  /** The RSS that Node reports, or undefined if it cannot read it. */
  rss: number | undefined;
  rssReads: number;
  limitReads: number;
}

function container(limit: number | undefined, rss = LIMIT): Container {
  const state: Container = { rss, rssReads: 0, limitReads: 0 };
  const constrainedMemory = (): number | undefined => {
    state.limitReads++;
    return limit;
  };
  const memoryUsage = (): NodeJS.MemoryUsage => {
    state.rssReads++;
    if (state.rss === undefined) throw new Error('EMFILE');
    return { ...real.memoryUsage(), rss: state.rss };
  };
  Object.assign(process, { constrainedMemory, memoryUsage });
  return state;
}

const open = (options?: OpenOptions): Promise<Tango> => logs.openWithThreads(options);
const trimMark = (tango: Tango): number => viewsOf(tango).client.memory.sequencer.trimMark();
const usedMib = (tango: Tango): number => viewsOf(tango).client.space.used() / MIB;

/** Writes `mib` of changes to `keys` keys. Checkpoints end between the changes, so that all are history. */
async function write(tango: Tango, mib: number, keys = 4): Promise<void> {
  const map = await tango.map('map');
  for (let i = 0; i < (mib * MIB) / VALUE.length; i++) {
    await map.set(i % keys, VALUE);
    while (viewsOf(tango).compaction.isRunning) await setImmediate();
  }
}

const warningsWhile = (run: () => unknown): Promise<string[]> =>
  warningsOf('TANGO_MEMORY_LOW', run);

for (const limit of [0, undefined, 2 ** 63 - 4096, 2 ** 64])
  test(`a reported limit of ${limit} is no limit`, async () => {
    const state = container(limit);
    const tango = await open();
    await write(tango, limit === 0 ? 32 : 2);
    deepEqual([trimMark(tango), state.rssReads, state.limitReads], [0, 0, 1]);
  });

test('the log stops growing, reuses the memory that it has, and warns once', async () => {
  const state = container(LIMIT, 100 * MIB);
  const tango = await open();
  deepEqual(await warningsWhile(() => write(tango, 60)), []);
  equal(trimMark(tango), 0);
  const peak = usedMib(tango);
  state.rss = 400 * MIB;
  const warnings = await warningsWhile(async () => {
    // A client that attaches later knows the peak too, and gives no second warning.
    for (const client of [tango, await logs.attach(tango)]) {
      for (let i = 0; i < 12; i++) {
        await write(client, 2);
        const used = usedMib(tango);
        ok(used > peak - 12 && used < peak + 5, `used=${used}, peak=${peak}`);
      }
    }
  });
  equal(warnings.length, 1);
  match(warnings[0], /the oldest history was dropped: rss=419430400, limit=536870912; /);
  match(warnings[0], /historyBytes or replicas: 1, or with a directory/);
  equal(state.limitReads, 1);
  state.rss = 100 * MIB;
  await write(tango, 20);
  ok(usedMib(tango) > peak + 5, 'the history grows again');
});

test('16 MiB of history remain, and a small log is not blamed', async () => {
  container(LIMIT);
  const tango = await open();
  const warnings = await warningsWhile(async () => {
    await write(tango, 24);
    const position = await tango.sync();
    await write(tango, 15.5);
    equal((await (await tango.at(position)).map('map')).size, 4);
  });
  ok(usedMib(tango) < 26, `used=${usedMib(tango)}`);
  deepEqual(warnings, []);
});

test('changes during checkpoints count towards those 16 MiB, but the checkpoints do not', async () => {
  container(LIMIT);
  const tango = await open();
  const [map, starts] = [await tango.map('map'), [] as number[]];
  await warningsWhile(async () => {
    // Each batch overwrites all 5 MiB of the data, so a checkpoint is always due.
    for (let i = 0; i < 30; i++) {
      starts.push(await tango.sync());
      await Promise.all(Array.from({ length: 160 }, (_, key) => map.set(key, VALUE)));
      if (i >= 2) await tango.at(starts[i - 2]);
    }
  });
  ok(trimMark(tango) > starts[15], `trimMark=${trimMark(tango)}, starts=${starts}`);
});

test('a log that has dropped history does not warn once memory is plentiful', async () => {
  const state = container(LIMIT);
  const tango = await open();
  const warnings = await warningsWhile(async () => {
    await write(tango, 26);
    ok(trimMark(tango) > 0);
    state.rss = 100 * MIB;
    await write(tango, 40);
  });
  deepEqual(warnings, []);
});

test('the slots that the log has yet to reach count as used', async () => {
  // Without the 64 MiB of the slots, this RSS would leave enough memory.
  container(LIMIT, 350 * MIB);
  const tango = await open();
  equal(viewsOf(tango).client.space.positionsMax, 2 ** 23);
  await write(tango, 28);
  ok(trimMark(tango) > 0);
});

for (const [name, options] of [
  ['an explicit historyBytes', () => ({ historyBytes: 64 * MIB })],
  ['a store', () => ({ directory: logs.directory, durability: 'later' }) as const],
] as const)
  test(`${name} retains its history`, async () => {
    container(LIMIT);
    const tango = await open(options());
    await write(tango, 32);
    equal(trimMark(tango), 0);
  });

test('the data limit stays', async () => {
  const { limit } = (await open()).stats().memory;
  container(TINY);
  const tango = await open();
  await warningsWhile(() => write(tango, 40, Infinity));
  ok(tango.stats().memory.limit >= limit);
  equal((await tango.map('map')).size, (40 * MIB) / VALUE.length);
});

test('a feed, an iteration and a snapshot name the cause of their loss', async () => {
  container(LIMIT);
  const tango = await open();
  const values = await tango.map('values', { values: 'log' });
  await write(tango, 1);
  await values.set('key', 'old');
  const position = await tango.sync();
  const [opened, unopened] = [await tango.at(position), await tango.at(position)];
  const past = await opened.map('values', { values: 'log' });
  await values.set('key', 'new');
  await write(tango, 32);
  const first = (items: AsyncIterable<unknown>): unknown => items[Symbol.asyncIterator]().next();
  for (const read of [
    () => first(tango.changes({ from: position })),
    () => first(tango.changes({ from: position, objects: ['map'] })),
    () => first(tango.log.entries({ from: position })),
    () => tango.at(position),
    () => unopened.map('map'),
    () => past.get('key'),
    () => [...past],
  ]) {
    const error = await errorOf(async () => read());
    equal(error.code, 'ERR_TRIMMED', `${read}`);
    match(error.message, CAUSE, `${read}`);
    ok(error.position! < trimMark(tango));
  }
  const later = await tango.sync();
  await write(tango, 1);
  await tango.forget(await tango.checkpoint());
  const error = await errorOf(async () => first(tango.changes({ from: later })));
  equal(error.code, 'ERR_TRIMMED');
  doesNotMatch(error.message, /memory/);
});

test('an iterator retains its values', async () => {
  container(LIMIT);
  const tango = await open();
  const values = await tango.map('values', { values: 'log' });
  for (const key of [1, 2]) await values.set(key, 'old');
  const iterator = values.entries();
  iterator.next();
  await values.set(2, 'new');
  await write(tango, 32);
  deepEqual([...iterator], [[2, 'old']]);
});

test('a log that cannot drop history warns at four fifths of the limit', async () => {
  const state = container(TINY, 0.79 * TINY);
  const tango = await open({ historyBytes: Infinity });
  deepEqual(await warningsWhile(() => write(tango, 8)), []);
  state.rss = 0.81 * TINY;
  const warnings = await warningsWhile(() => write(tango, 4));
  equal(warnings.length, 1);
  match(warnings[0], /no history was dropped.*historyBytes/);
});

test('a log without objects warns too', async () => {
  container(TINY);
  const { log } = await open();
  const warnings = await warningsWhile(async () => {
    for (let i = 0; i < 256; i++) await log.append(Buffer.from(VALUE));
  });
  equal(warnings.length, 1);
  match(warnings[0], /no history was dropped/);
});

test('a process that only reads a store is advised to use cacheBytes, unless it does', async () => {
  const { directory } = logs;
  const writer = await open({ directory, durability: 'later' });
  await write(writer, 8, Infinity);
  await writer.close();
  container(TINY);
  const read = (options: OpenOptions): Promise<string[]> =>
    warningsWhile(async () => {
      const tango = await open({ directory, ...options });
      await tango.map('map');
      await idlePolls(tango, 2);
      await tango.close();
    });
  for (const options of [{}, { compaction: false }, { readOnly: true }] as const) {
    const warnings = await read(options);
    equal(warnings.length, 1, JSON.stringify(options));
    match(warnings[0], /no history was dropped.*open the log with cacheBytes\n/);
  }
  deepEqual(await read({ cacheBytes: MIB }), []);
});

test('an idle process does not read its RSS', async () => {
  const state = container(LIMIT);
  const tango = await open();
  await write(tango, 2);
  await idlePolls(tango, 1);
  ok(state.rssReads > 0);
  state.rssReads = 0;
  await idlePolls(tango, 2);
  equal(state.rssReads, 0);
});

test('changes succeed while the RSS cannot be read', async () => {
  const state = container(LIMIT);
  const tango = await open();
  await write(tango, 2);
  state.rss = undefined;
  await write(tango, 28);
  ok(trimMark(tango) > 0, 'the last reading still applies');
});

/** Writes 30 values of 100 KB that never change, and then awaits batches of 10 MB without a pause. */
async function writeBatches(map: Pick<TangoMap, 'set'>, batches: number): Promise<void> {
  const value = 'v'.repeat(100_000);
  for (let key = 1; key <= 30; key++) await map.set(key, value);
  for (let i = 0; i < batches; i++)
    await Promise.all(Array.from({ length: 100 }, () => map.set(0, value)));
}

for (const values of ['log', 'memory'] as const)
  test(`batches do not outrun the checkpoints of values in ${values}`, async () => {
    const tango = await open({ historyBytes: 0 });
    await writeBatches(await tango.map('map', { values }), 12);
    const { checkpoints } = tango.stats().all;
    ok(checkpoints >= 3 && trimMark(tango) > 0, `checkpoints=${checkpoints}`);
  });

/** Simulates another thread's checkpoint, during which `add` simulates the changes of other threads. */
async function besideCheckpoint(rss: number) {
  container(LIMIT, rss);
  const tango = await open();
  await write(tango, 2);
  const { client, playback, budget, compaction } = viewsOf(tango);
  const other = { isWriting: true, isOverdue: () => false, watch: compaction.watch };
  const context = { client, playback, budget, compaction: other, garbage: { cost: () => 4 * MIB } };
  const backpressure = new Backpressure(context as never);
  equal(backpressure.mustWait(1), false);
  const add = (mib: number): void => client.memory.usage.add(mib * MIB, client.tail());
  return { client, backpressure, other, add };
}

test("changes pause for another thread's checkpoint only while memory is low", async () => {
  for (const rss of [100 * MIB, LIMIT]) {
    const { backpressure, client, add } = await besideCheckpoint(rss);
    add(10);
    equal(backpressure.mustWait(1), false);
    add(1);
    equal(backpressure.mustWait(1), rss === LIMIT);
    client.memory.usage.raiseStateStart(client.tail());
    equal(backpressure.mustWait(1), false, 'each checkpoint starts a new count');
  }
});

test('a pause grows to 250 ms, and a read or the end of the checkpoint ends it', async () => {
  const { client, backpressure, other, add } = await besideCheckpoint(LIMIT);
  const nextPause = () =>
    backpressure.prepare(1).next().value as { pauseMs: number; until(): boolean };
  add(15);
  equal(nextPause().pauseMs, 20);
  add(85);
  const pause = nextPause();
  deepEqual([pause.pauseMs, pause.until()], [250, false]);
  client.waitingReads++;
  ok(pause.until());
  const short = nextPause();
  deepEqual([short.pauseMs, short.until()], [10, false]);
  client.waitingReads--;
  const steps = backpressure.prepare(1);
  deepEqual([steps.next().done, steps.next().done], [false, true]);
  equal(backpressure.mustWait(1), false, 'the next pause follows further changes of this thread');
  client.counters.add(Counter.APPENDED_BYTES, MIB / 4);
  ok(backpressure.mustWait(1));
  other.isWriting = false;
  ok(pause.until());
});

test('a real process stays below its limit', async () => {
  const peer = logs.addPeer(
    Peer.under(['env', 'NODE_OPTIONS=--max-semi-space-size=4 --no-warnings']),
  );
  const peak = await peer.run(async ({ library }, limit) => {
    process.constrainedMemory = () => limit;
    const tango = await library.open();
    const map = await tango.map('map');
    let peak = 0;
    // Without a limit, these changes need about 600 MiB.
    for (let i = 0; i < 200_000; i++) {
      await map.set(i % 5000, { i, text: 'v'.repeat(1000) });
      if (i % 1000 === 0) peak = Math.max(peak, process.memoryUsage.rss());
    }
    await tango.close();
    return peak;
  }, LIMIT);
  ok(peak < LIMIT, `peak=${peak / MIB}`);
});

test.run();
