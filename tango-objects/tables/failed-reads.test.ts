/**
 * Makes the disk fail in the middle of a call: from its first read on, then from the second, and so on. The
 * call must succeed or report the error, and later calls must work.
 */
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import type { TangoError } from '../../common/tango-error.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { amount } from '../../shared-memory/testing/amounts.ts';
import { until } from '../../shared-memory/testing/within.ts';
import {
  cacheBytes,
  check,
  failReads,
  filled,
  itemsOf,
  KEYS,
  leaveSegment,
  tableViewOf,
  textOf,
} from '../testing/support/file-tables.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs({ cacheBytes, compaction: false, durability: 'later' });
const test = logs.suite('failed reads');
const READS_MAX = amount('READS', { short: 3, long: 40 });
const FAILED = { code: 'ERR_DISK_FAILED' };

function withoutDisk(call: () => unknown): void {
  using _failure = failReads(() => true);
  throws(call, FAILED);
}

async function openStore(options?: OpenOptions) {
  const directory = options?.directory ?? (await filled());
  const tango = await logs.openWithThreads({ directory, ...options });
  return { directory, tango, map: await itemsOf(tango) };
}

type Store = Awaited<ReturnType<typeof openStore>>;

const CALLS: Record<string, (store: Store) => unknown> = {
  get: ({ map }) => map.get(9),
  find: ({ map }) => map.find('length', textOf(300).length),
  range: ({ map }) => [...map.range({ index: 'length', gte: 2000, offset: 3, limit: 3 })],
  transaction: ({ tango, map }) => tango.transactSync(() => map.get(500), { retries: 0 }),
};

const CHANGES: typeof CALLS = {
  set: ({ map }) => [map.setSync(100, textOf(100)), map.get(100)],
  touch: ({ map }) => map.touchSync(200, 86_400_000),
  update: ({ map }) => map.updateSync(400, () => textOf(400)),
  'own change': ({ tango, map }) =>
    tango.transactSync(() => map.setIfAbsentSync(450, ''), { retries: 0 }),
};

for (const options of [{}, { readOnly: true }, { processes: true }]) {
  test(`an error fails at most its own call: ${JSON.stringify(options)}`, async () => {
    const store = await openStore(options);
    // A shared store accepts no more changes if it cannot verify a write.
    const calls = { ...CALLS, ...(Object.keys(options).length === 0 && CHANGES) };
    for (const [name, call] of Object.entries(calls)) {
      const expected = call(store);
      for (let first = 0; first < READS_MAX; first++) {
        for (const count of [1, Infinity]) {
          // The call then begins with a reload, or with an empty cache.
          tableViewOf(store.tango).file!.frames.fill(0);
          withoutDisk(() => [...store.map]);
          if (first % 2 === 0) equal(store.map.size, KEYS.length);
          let reads = -(first >> 1);
          try {
            using _failure = failReads(() => reads++ >= 0 && reads <= count);
            deepEqual(call(store), expected);
          } catch (error) {
            if ((error as TangoError).code !== FAILED.code) throw error;
          }
          deepEqual(call(store), expected, `${name}, first=${first}, count=${count}`);
        }
      }
    }
    await check(store.tango);
  });
}

test('an iterator that has met an error skips no entry, and other iterators continue', async () => {
  const { map } = await openStore();
  const [failed, other] = [map.range({ index: 'length' }), map.keys()];
  withoutDisk(() => [...failed]);
  throws(() => failed.next(), FAILED);
  deepEqual([...other], KEYS);
  failed.seek(0);
  deepEqual([...failed], [...map.range({ index: 'length' })]);
});

test('no iterator ends early after an error, even with the values in the log', async () => {
  const { directory, tango } = await openStore();
  const options = { values: 'log', indexes: { all: () => 0 } } as const;
  const written = await tango.map('log', options);
  await Promise.all([1, 2, 3].map((n) => written.set(n, textOf(9))));
  await tango.close();
  const { tango: reopened, map } = await openStore({ directory });
  const inLog = await reopened.map('log', options);
  for (const iterator of [map.keys(), inLog.entries(), inLog.range({ index: 'all' })]) {
    withoutDisk(() => [...iterator]);
    throws(() => iterator.next(), FAILED);
  }
});

test('changes get their results although an error has interrupted their entry', async () => {
  const { tango, map } = await openStore();
  const file = tableViewOf(tango).file!;
  const fetch = file.fetch.bind(file);
  file.fetch = (block) => {
    using _failure = failReads(() => viewsOf(tango).playback.isApplying);
    return fetch(block);
  };
  const results = Promise.all([map.delete(100), map.delete(300), map.delete(300)]);
  file.frames.fill(0);
  deepEqual([await results, file.failure?.code], [[true, true, false], FAILED.code]);
});

test('a lasting error disables no other object, and the map recovers without a call', async () => {
  const { directory, tango, map } = await openStore();
  await leaveSegment(tango);
  await tango.flush();
  const counter = await tango.counter('counter');
  {
    using _failure = failReads(() => true);
    for (const key of [300, 500]) throws(() => map.get(key), FAILED);
    equal(counter.value, 0);
  }
  const bad = fs.readFileSync(join(`${directory}`, 'log')).indexOf('<400 0>') - 4;
  {
    using _failure = failReads((at, length) => at <= bad && bad < at + length);
    throws(() => map.get(400), FAILED);
    await rejects(tango.checkpoint(), FAILED);
    await map.set(400, textOf(400));
    throws(() => map.size, FAILED);
    await rejects(map.update(1, String), FAILED);
    await rejects(map.touch(1, 86_400_000), { ...FAILED, outcome: 'not-applied' });
    equal(await tango.transact(() => counter.addSync(1)), 1);
  }
  const {
    client: { context },
    hosted,
  } = viewsOf(tango);
  const now = context.now.bind(context);
  context.now = () => now() + 3_600_000;
  const [{ player }] = hosted.byId.values();
  await until('the view is reloaded', () => player.failure() === undefined);
  await check(tango);
});

test('a shared store accepts changes after it could not be followed', async () => {
  const { directory, map } = await openStore({ processes: true });
  const other = await openStore({ directory, processes: true });
  other.map.setSync(1, 'other');
  withoutDisk(() => map.get(1));
  equal(await map.update(1, (text) => `${text}!`), 'other!');
});

test('a read-only log reports an error as such, and its reload restores no expired entry', async () => {
  const { directory, tango, map } = await openStore();
  // Keep the sweep from deleting the entry.
  viewsOf(tango).transactions.inBackground = () => {};
  map.setUntilSync(-1, 'due', 1);
  await tango.close();
  {
    using _failure = failReads((at) => at >= 4096);
    await rejects(openStore({ directory, readOnly: true }), FAILED);
  }
  const reader = await openStore({ directory, readOnly: true });
  // The lookup of the key -1 may have cached any block, because each table has a random hash seed.
  tableViewOf(reader.tango).file!.frames.fill(0);
  withoutDisk(() => reader.map.get(300));
  ok(reader.map.size === KEYS.length && !reader.map.has(-1));
});

test.run();
