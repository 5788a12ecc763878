/** Tests stored indexes with two versions in two processes, after a kill, and on a nearly full disk. */
import * as assert from 'uvu/assert';
import { BY_CITY, isCityStored, storeOfUsers, userOf, usersOf } from '../support/field-indexes.ts';
import type * as logs from '../support/opened-logs.ts';
import * as fixture from '../support/stored-index.ts';
import { moduleUrl, Peer } from './peer.ts';
import { SharedDirectory } from './shared-directory.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const shared = new SharedDirectory();
const test = shared.suite('stored indexes in processes');

type Indexed = Awaited<ReturnType<typeof fixture.indexed>>;

/** Opens the map as `saved.indexed`, and returns whether the index had to be built. */
async function openIndexed(peer: Peer, options?: fixture.IndexedOptions): Promise<boolean> {
  const calls = await peer.run(
    async ({ tango, load, saved }, url, options) => {
      const indexed = await (await load<typeof fixture>(url)).indexed(tango, options);
      saved.indexed = indexed;
      return indexed.counts.calls;
    },
    moduleUrl('support/stored-index'),
    options,
  );
  return calls > fixture.SAMPLED_MAX;
}

/** Sets `count` keys, and checks a query. */
function write(peer: Peer, count: number, first = 0): Promise<void> {
  return peer.run(
    async ({ saved }, length, first) => {
      const { map, check } = saved.indexed as Indexed;
      await Promise.all(Array.from({ length }, (_, n) => map.set(n, first + n)));
      check();
    },
    count,
    first,
  );
}

/** Runs the periodic work until the peer is idle, and returns how many checkpoints it has written. */
async function settle(peer: Peer): Promise<number> {
  return await peer.run(async ({ tango, load }, url) => {
    const views = (await load<typeof logs>(url)).viewsOf(tango);
    for (let poll = 0; poll < 4; poll++) {
      await tango.sync();
      views.maintain();
      while (views.compaction.isBusy) await new Promise((resolve) => setTimeout(resolve, 1));
    }
    return views.client.memory.counters.sumOf('checkpoints');
  }, moduleUrl('support/opened-logs'));
}

test('two versions get their own answers, and do not trigger checkpoints in turn', async () => {
  const directory = await fixture.filled();
  const peers = await Promise.all([1, 2].map(() => shared.openPeer({ directory })));
  assert.not(await openIndexed(peers[0]));
  assert.ok(await openIndexed(peers[1], { version: 2, divisor: 50 }));
  const checkpoints = async (): Promise<number[]> => [
    await settle(peers[0]),
    await settle(peers[1]),
  ];
  for (let round = 0; round < 4; round++) assert.equal(await checkpoints(), [0, 1]);
  for (const [i, writer] of [...peers, ...peers].entries()) {
    await write(writer, 100, i + 1);
    await writer.run(({ tango }) => tango.checkpoint());
    const settled = await checkpoints();
    for (const peer of peers) await write(peer, 0);
    for (let round = 0; round < 3; round++) assert.equal(await checkpoints(), settled);
  }
});

test('a restart after a kill uses the index, and has the later changes', async () => {
  const directory = await fixture.filled();
  const peer = await shared.openPeer({ directory, processes: false });
  await openIndexed(peer);
  await write(peer, 3, 6);
  await peer.kill();
  assert.not(await fixture.isBuilt(directory));
  assert.is(
    await fixture.withStore(directory, async (tango) => (await tango.map('items')).get(1)),
    7,
  );
});

for (const processes of [false, true]) {
  test(`a nearly full disk omits the index until there is space, processes=${processes}`, async () => {
    // The index has 16 MB, and the file can grow to 12 MiB.
    const options = { divisor: fixture.KEYS.length, padding: 40_000 };
    const peer = await shared.add(Peer.inProcess(12 * 1024)).open(shared.options({ processes }));
    await openIndexed(peer, options);
    for (const first of [0, 1]) {
      await write(peer, fixture.KEYS.length, first);
      await peer.run(({ tango }) => tango.checkpoint());
    }
    await peer.run(({ tango }) => tango.vacuum());
    await peer.closeLog();
    assert.ok(await fixture.isBuilt(shared.directory, options));
    assert.not(await fixture.isBuilt(shared.directory, options));
  });
}

test('a running process maintains a field index that another process has stored', async () => {
  const directory = await storeOfUsers({});
  const peer = await shared.openPeer({ directory });
  await peer.run(async ({ tango }) => void (await tango.map('users')));
  await fixture.withStore(directory, (tango) => usersOf(tango, BY_CITY), { processes: true });
  await peer.run(async ({ tango }, user) => {
    await (await tango.map('users')).set(8, user);
    await tango.checkpoint();
    await tango.close();
  }, userOf(7));
  assert.ok(await isCityStored(directory));
});

test.run();
