/** Every kind of read sees what another process has acknowledged, and waiting calls wake up for it. */
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { LINKS } from '../../../runtime/testing/in-thread-log.ts';
import { amount, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import type { Peer } from './peer.ts';
import { failureOf, SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

/** A process also follows the file in the background, so a single round can miss a stale read. */
const ROUNDS = amount('ROUNDS', { short: 3, long: 5 });
const STREAM = 7;

const shared = new SharedDirectory();
const test = shared.suite('reads across processes');

/** What the other process has written: `value` to every object, and last to the entry at `position`. */
interface Written {
  readonly value: number;
  readonly position: number;
}

function write(peer: Peer, value: number): Promise<number> {
  return peer.run(
    async ({ tango }, value, stream) => {
      const [map, logMap] = [await tango.map('map'), await tango.map('log map', { values: 'log' })];
      const [list, register] = [await tango.list('list'), await tango.register('register')];
      await tango.map(`map ${value}`).then((created) => created.set(0, 0));
      tango.transactSync(() => {
        for (const one of [map, logMap]) one.setSync('key', value);
        list.pushSync(value);
        register.setSync(value);
      });
      return tango.log.appendSync(Uint8Array.of(value), { streams: [stream] });
    },
    value,
    STREAM,
  );
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Returns the reads to test. Each returns true if it is up to date. */
async function readsOf(tango: Tango): Promise<Record<string, (last: Written) => unknown>> {
  const { log } = tango;
  const [map, logMap] = [await tango.map('map'), await tango.map('log map', { values: 'log' })];
  const [list, register] = [await tango.list('list'), await tango.register('register')];
  const cursor = log.stream(STREAM);
  const lastOfCursor = (): number | undefined => {
    let last: number | undefined;
    cursor.playSync((entry) => {
      last = entry.position;
    });
    return last;
  };
  return {
    'map.get': ({ value }) => map.get('key') === value,
    'map.values': ({ value }) => [...map.values()][0] === value,
    'logMap.get': ({ value }) => logMap.get('key') === value,
    'list.at': ({ value }) => list.at(-1) === value,
    compareAndSet: ({ value }) => register.compareAndSet(value, 0),
    transact: async ({ value }) => (await tango.transact(() => map.get('key'))) === value,
    transactSync: ({ value }) =>
      tango.transactSync(() => map.get('key'), { readOnly: true }) === value,
    until: async ({ value }) => (await tango.until(() => map.get('key'))) === value,
    sync: async ({ position }) => (await tango.sync()) > position,
    checkpoint: async ({ value }) => {
      const snapshot = await tango.at(await tango.checkpoint());
      return (await snapshot.map('map')).get('key') === value;
    },
    objects: async ({ value }) =>
      (await tango.objects()).some(({ object }) => object === `map ${value}`),
    drop: ({ value }) => tango.drop(`map ${value}`),
    at: async ({ value, position }) =>
      (await (await tango.at(position + 1)).map('map')).get('key') === value,
    'changes without from': async ({ position }) =>
      (await collect(tango.changes({ to: position + 1 }))).length === 0,
    'log.tail': async ({ position }) => (await log.tail()) > position,
    'log.tail, slow': ({ position }) => log.tailSync({ slow: true }) > position,
    'log.read': async ({ position }) => (await log.read(position)).kind === 'data',
    'log.readSync': ({ position }) => log.readSync(position).kind === 'data',
    'log.fill': async ({ position }) => (await log.fill(position)).kind === 'data',
    'log.trim': ({ position }) => log.trim(position).then(() => true),
    'log.entries': async ({ position }) =>
      (await collect(log.entries({ streams: [STREAM], from: position, to: position + 1 })))
        .length === 1,
    'cursor.sync': ({ position }) => cursor.sync().then(() => lastOfCursor() === position),
    'cursor.syncSync': ({ position }) => cursor.syncSync() >= 0 && lastOfCursor() === position,
  };
}

for (const link of LINKS) {
  test(`every read sees the last change of another process, ${link} link`, async () => {
    const [tango, peer] = await shared.openBoth({ link, durability: 'later' });
    let value = 0;
    for (const [name, isFresh] of Object.entries(await readsOf(tango))) {
      for (let round = 0; round < ROUNDS; round++) {
        const position = await write(peer, ++value);
        const result = within(WAIT_MS_MAX, name, (async () => isFresh({ value, position }))());
        assert.is(await result.catch(String), true, name);
      }
    }
  });

  test(`waiting calls wake up for the changes of another process, ${link} link`, async () => {
    const [tango, peer] = await shared.openBoth({ link });
    const [map, queue] = [await tango.map('map'), await tango.queue('queue')];
    const [nodes, jobs] = [await tango.namespace('nodes'), await tango.jobs('jobs')];
    const woken = <T>(waiting: Promise<T>, change: Promise<unknown>): Promise<T> =>
      within(
        WAIT_MS_MAX,
        'the wake-up',
        change.then(() => waiting),
      );

    const push = () => peer.run(async ({ tango }) => (await tango.queue('queue')).push('item'));
    assert.is(await woken(queue.take(), push()), 'item');

    const set = (key: string) =>
      peer.run(async ({ tango }, key) => (await tango.map('map')).set(key, 1), key);
    assert.is(
      await woken(
        tango.until(() => map.get('first')),
        set('first'),
      ),
      1,
    );

    const feed = tango.changes({ objects: ['map'] })[Symbol.asyncIterator]();
    const change = await woken(feed.next(), set('second'));
    assert.equal(change.value.updates[0].operation, { set: 'second', value: 1 });

    const entries = tango.log.entries({ streams: [STREAM], live: true })[Symbol.asyncIterator]();
    const append = () =>
      peer.run(({ tango }, id) => tango.log.append(Uint8Array.of(9), { streams: [id] }), STREAM);
    assert.equal([...(await woken(entries.next(), append())).value.payload], [9]);

    const create = () =>
      peer.run(async ({ tango }) => (await tango.namespace('nodes')).create('/node'));
    assert.is((await woken(nodes.watch('/node').next(), create())).value?.path, '/node');

    const hold = await (await tango.lock('lock')).acquire();
    const acquired = peer.run(
      async ({ tango }) => (await (await tango.lock('lock')).acquire()).token,
    );
    await until('the other process waits', async () => (await tango.lock('lock')).waiting === 1);
    assert.ok((await woken(acquired, hold.release())) > hold.token);

    const add = () => peer.run(async ({ tango }) => (await tango.jobs('jobs')).add('data'));
    const started = new Promise((resolve) => void jobs.work(({ data }) => resolve(data)));
    assert.is(await woken(started, add()), 'data');
    await jobs.drain();
  });
}

inLongRun(test)('trims, drops and expiry take effect in every process', async () => {
  const [tango, peer] = await shared.openBoth();
  const { log } = tango;
  for (let round = 0; round < ROUNDS; round++) {
    const [first, second, third] = [0, 1, 2].map((byte) => log.appendSync(Uint8Array.of(byte)));
    await peer.run(({ tango }, position) => tango.log.trim(position), second);
    assert.equal(
      [second, first].map((position) => log.readSync(position).kind),
      ['trimmed', 'data'],
    );
    await peer.run(({ tango }, position) => tango.log.trimPrefix(position), second);
    assert.equal(
      [first, third].map((position) => log.readSync(position).kind),
      ['trimmed', 'data'],
    );
  }
  for (let round = 0; round < ROUNDS; round++) {
    const map = await tango.map('dropped');
    await map.set('key', round);
    const before = await tango.sync();
    assert.ok(await peer.run(({ tango }) => tango.drop('dropped')));
    assert.match(await failureOf(map.set('late', 0)), /^ERR_DROPPED/);
    assert.is((await tango.map('dropped')).size, 0);
    await peer.run(async ({ tango }) => tango.forget(await tango.checkpoint()));
    // Each process applies this kind of trim in the background, once its own threads allow it.
    await until('the history is trimmed', async () =>
      (await failureOf(tango.at(before - 1))).startsWith('ERR_TRIMMED'),
    );
  }
  const map = await tango.map('expiring');
  const feed = tango.changes({ objects: ['expiring'] })[Symbol.asyncIterator]();
  await peer.run(async ({ tango }) => (await tango.map('expiring')).set('key', 1, { ttlMs: 100 }));
  await peer.kill();
  await within(WAIT_MS_MAX, 'the change', feed.next());
  const { value } = await within(WAIT_MS_MAX, 'the expiry', feed.next());
  assert.equal([value.updates[0].operation, map.size], [{ delete: 'key', expired: true }, 0]);
});

inLongRun(test)('rejects a change to an object whose drop follows a large backlog', async () => {
  const [tango, peer] = await shared.openBoth({ durability: 'later' });
  const map = await tango.map('dropped');
  await map.set('key', 0);
  // Keep this process from following the file in the background.
  const stalled = tango.stall('journal', 1000);
  await peer.run(({ tango }) => {
    for (let i = 0; i < 50; i++) tango.log.appendSync(new Uint8Array(60_000));
    return tango.drop('dropped');
  });
  assert.match(await failureOf(map.set('late', 0)), /^ERR_DROPPED/);
  await stalled;
});

inLongRun(test)('flush() and backup() include the changes of another process', async () => {
  const [tango, peer] = await shared.openBoth({ durability: 'later' });
  for (let value = 1; value <= 2; value++) {
    const position = await write(peer, value);
    await tango.flush();
    const { log, disk } = tango.stats();
    assert.equal([log.tail > position, disk?.behind], [true, 0]);
    const directory = join(shared.folder, `backup ${value}`);
    await write(peer, -value);
    await tango.backup(directory);
    const copy = await open({ directory });
    const found = (await copy.map('map')).get('key');
    await copy.close();
    assert.is(found, -value);
  }
});

test.run();
