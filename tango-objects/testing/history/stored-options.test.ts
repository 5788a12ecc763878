/** A log remembers `historyBytes` and `compaction` (protocol.md#stored-options). */
import * as assert from 'uvu/assert';
import { DIRECTORY_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { errorOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

/** The default history is then 896 KiB, and the log is too long at 1,792 KiB. */
const logBytes = 2 ** 21;
const PAGE = Buffer.alloc(20_000, 1);

const logs = new OpenedLogs();
const test = logs.suite('stored options');
const places = new LogLocations();
test.after(() => places.close());

/** Writes about 1.3 MB with checkpoints. Resolves to whether the first change has survived. */
async function retains(tango: Tango, rounds = 13): Promise<boolean> {
  const map = await tango.map('map');
  await map.set('first', rounds);
  const position = (await tango.sync()) - 1;
  for (let round = 0; round < rounds; round++) {
    await Promise.all(Array.from({ length: 5 }, (_, i) => map.set('page', [PAGE, i])));
    await map.delete('page');
    await tango.checkpoint();
  }
  return (await tango.log.read(position)).kind !== 'trimmed';
}

async function visit<T>(options: OpenOptions, use: (tango: Tango) => Promise<T>): Promise<T> {
  await using tango = await open(options);
  return await use(tango);
}

const write = async (tango: Tango): Promise<void> => (await tango.map('map')).set('a', 1);
const read = async (tango: Tango): Promise<unknown> => (await tango.map('map')).get('a');
const storedIn = (options: OpenOptions) =>
  visit(options, async (tango) => viewsOf(tango).directory.options);

async function newStore(options: OpenOptions = {}): Promise<OpenOptions> {
  const store = { directory: logs.directory, durability: 'later' } as const;
  await visit({ ...store, logBytes, ...options }, write);
  return store;
}

for (const place of LOCATIONS.slice(1)) {
  const define = atLocation(place, place === 'on disk' ? test : inLongRun(test));
  for (const options of [{ historyBytes: Infinity }, { compaction: false }]) {
    define(`a later open retains what ${Object.keys(options)} has retained ${place}`, async () => {
      const log = await places.newLog(place);
      await visit({ ...log, logBytes, ...options }, write);
      assert.ok(await visit(log, retains));
    });

    if (place === 'on disk') continue;
    define(
      `a running process follows the ${Object.keys(options)} of another ${place}`,
      async () => {
        const log = { ...(await places.newLog(place)), logBytes };
        const service = await logs.openWithThreads(log);
        await write(service);
        await visit({ ...log, ...options }, write);
        assert.ok(await retains(service));
      },
    );
  }
}

inLongRun(test)('a store without options trims its history, and stores nothing', async () => {
  const store = await newStore();
  assert.not(await visit(store, retains));
  assert.equal(await storedIn(store), {});
});

inLongRun(test)(
  'open stores a higher historyBytes, and a lower value applies until the log closes',
  async () => {
    const store = await newStore();
    assert.not(await visit({ ...store, historyBytes: 0 }, (tango) => retains(tango, 2)));
    assert.equal(await storedIn(store), {});
    await visit({ ...store, historyBytes: 1e7 }, async () => {});
    assert.not(await visit({ ...store, historyBytes: 0 }, (tango) => retains(tango, 2)));
    assert.equal(await storedIn(store), { historyBytes: 1e7 });
  },
);

inLongRun(test)(
  "the creator's historyBytes is stored even if it is low, and makes feeds pin the log",
  async () => {
    const tango = await logs.openWithThreads(await newStore({ historyBytes: 0 }));
    const feed = tango.changes()[Symbol.asyncIterator]();
    assert.ok(await retains(tango, 2));
    await feed.return?.();
    assert.not(await retains(tango, 2));
  },
);

test('the compaction: false of a process that only reads is not stored', async () => {
  const store = await newStore();
  await visit(store, async (tango) => (await tango.map('map')).set('due', 1, { ttlMs: 200 }));
  await visit({ ...store, compaction: false }, async (tango) => {
    await read(tango);
    await tango.counter('new');
    await until('the expiry', () => !viewsOf(tango).hosted.byId.values().some(hasDeadline));
    await tango.checkpoint();
  });
  assert.equal(await storedIn(store), {});
});

inLongRun(test)(
  'the compaction: false of a process that only works on jobs is stored',
  async () => {
    const store = await newStore();
    await visit(store, async (tango) => (await tango.jobs('jobs')).add(0));
    await visit({ ...store, compaction: false }, async (tango) => {
      const stop = new AbortController();
      await (await tango.jobs('jobs')).work(() => stop.abort(), stop);
    });
    assert.equal(await storedIn(store), { compaction: false });
  },
);

function hasDeadline({ player }: { player: { nextDeadline?(): number } }): boolean {
  return Number.isFinite(player.nextDeadline?.());
}

inLongRun(test)(
  'the option precedes the first change that it retains, even a blocking change',
  async () => {
    const tango = await logs.openWithThreads({ ...(await newStore()), compaction: false });
    const map = await tango.map('map');
    // These changes store no option, but give the file the space that the fast path needs.
    for (const name of ['b', 'c']) await tango.counter(name);
    await until('the space', () => viewsOf(tango).client.fileSpace.isAmple());
    const position = await tango.sync();
    map.setSync('a', 2);
    const entry = await tango.log.read(position);
    assert.equal(entry.kind === 'data' && [...entry.streams], [DIRECTORY_ID]);
    assert.equal(viewsOf(tango).directory.options, { compaction: false });
    map.setSync('a', 3);
    assert.is(await tango.sync(), position + 3);
  },
);

inLongRun(test)(
  'compaction: true ends a stored false, and historyBytes only suspends it',
  async () => {
    const store = await newStore({ compaction: false });
    assert.not(await visit({ ...store, historyBytes: 0 }, (tango) => retains(tango, 2)));
    assert.equal(await storedIn(store), { compaction: false });
    await visit({ ...store, compaction: true }, async () => {});
    assert.not(await visit(store, retains));
  },
);

inLongRun(test)('the error of a full log names the stored compaction: false', async () => {
  const tango = await logs.openWithThreads(await newStore({ compaction: false }));
  const error = await errorOf(retains(tango, 100));
  assert.is(error.code, 'ERR_LOG_FULL');
  assert.match(error.message, /has recorded compaction: false; open it with compaction: true/);
});

inLongRun(test)('a log without objects gets no entry for its options', async () => {
  const store = { directory: logs.directory, historyBytes: Infinity };
  for (const position of [0, 1]) {
    await visit(store, async ({ log }) => {
      assert.is(await log.append(PAGE), position);
      await log.trimPrefix(position + 1);
    });
  }
});

inLongRun(test)('backups of a store and of a log in memory have the options', async () => {
  const stored = { historyBytes: 1e9 };
  for (const source of [await newStore(stored), stored]) {
    const tango = await logs.openWithThreads(source);
    await write(tango);
    for (const history of [true, false]) {
      const directory = temporaryDirectory();
      await tango.backup(directory, { history });
      assert.equal(await storedIn({ directory }), stored);
    }
  }
});

atLocation('over etcd', inLongRun(test))('a migration preserves the options', async () => {
  const { etcd } = await places.newLog('over etcd');
  const tango = await logs.openWithThreads({ compaction: false });
  await write(tango);
  await (await tango.migrate({ etcd: etcd! })).close();
  assert.equal(await storedIn({ etcd: etcd! }), { compaction: false });
});

test.run();
