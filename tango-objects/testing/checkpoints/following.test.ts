/**
 * Tests how a thread follows other threads' writes. It skips objects that it has not opened and plays the
 * rest in the background, so that neither a read nor a newly attached thread has much to play.
 */

import * as assert from 'uvu/assert';
import { IdlePlayback } from '../../../runtime/objects/playback/idle-playback.ts';
import { EntryReader } from '../../../shared-memory/entry-reader.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { STATES_COMING, ViewTable } from '../../../shared-memory/view-table.ts';
import type { Tango } from '../../tango.ts';
import { open } from '../../tango.ts';
import { countCalls, idlePolls } from '../support/call-counts.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const MIB = 2 ** 20;
const ENTRIES = 500;
const MANY = 20_000;
/** The maximum number of entries that a newly attached thread may have to play. */
const PLAYED_MAX = 8192;

const logs = new OpenedLogs({ logBytes: 16 * MIB, link: 'direct' });
const following = logs.suite('following');

/** Resolves to the number of entry lookups while `body` runs. */
function countLookups(body: () => unknown): Promise<number> {
  return countCalls(EntryReader.prototype, 'find', body);
}

/** Resolves to the number of times that a thread offers states to another thread while `body` runs. */
function countOfferedStates(body: () => unknown): Promise<number> {
  return countCalls(
    ViewTable.prototype,
    'offer',
    body,
    (_thread, _mark, position: number) => position >= 0,
  );
}

async function openTwo(): Promise<[Tango, Tango]> {
  const one = await logs.open();
  return [one, await logs.attach(one)];
}

following('does not read the entries of objects that the thread has not opened', async () => {
  const [one, other] = await openTwo();
  const [own, foreign] = [await one.map('own'), await other.map('foreign')];
  own.setSync('x', 0);
  const seen = await countLookups(() => {
    for (let i = 0; i < ENTRIES; i++) {
      foreign.setSync('x', i);
      one.transactSync(() => own.setSync('x', (own.get('x') as number) + 1));
    }
  });
  assert.is(own.get('x'), ENTRIES);
  // Each thread reads the directory entry that created the other thread's object.
  assert.ok(seen < 10, `entries inspected: ${seen}`);
});

following('a write-only thread stays at the tail of the log', async () => {
  const [one, other] = await openTwo();
  const [map, same] = [await one.map('m'), await other.map('m')];
  for (let i = 0; i < ENTRIES; i++) {
    same.setSync('x', i);
    map.setSync('y', i);
    if (i === ENTRIES / 2) await other.checkpoint();
  }
  assert.is(one.stats().views.position, one.log.tailSync());
  assert.is(await countLookups(() => map.get('x')), 0);
});

following('an idle thread does not fall far behind', async () => {
  let position = 0;
  const client = { tail: () => 2 ** 20 };
  const sync = async (): Promise<void> => {
    position = client.tail();
  };
  const views = {
    isOpening: false,
    sync,
    maintain: () => {},
    get position() {
      return position;
    },
  };
  const follower = new IdlePlayback({ ...client, arrivals: { listen: () => true } }, views);
  follower.begin();
  await until('the views catch up', () => position > 0);
  follower.end();
});

inLongRun(following)(
  'the writer of a checkpoint receives the states of objects that other threads write',
  async () => {
    const [one, other] = await openTwo();
    const [own, foreign] = [await one.map('own'), await other.map('foreign')];
    const count = 3 * MANY;
    const given = await countOfferedStates(async () => {
      // Write each key for a while and never again, so that an outdated state would lack the later keys.
      for (let i = 0; i < count; i++) {
        await Promise.all([own.set(i >> 6, i), foreign.set(i >> 6, i)]);
        if (i % MANY === MANY - 1) await one.checkpoint();
      }
    });
    assert.ok(given > 0, `states given: ${given}`);
    const third = await logs.attach(one);
    const last = count - 1;
    const expected = Array.from({ length: 1 + (last >> 6) }, (_, key) => [
      key,
      Math.min(last, 64 * key + 63),
    ]);
    for (const name of ['own', 'foreign']) assert.equal([...(await third.map(name))], expected);
  },
);

following(
  'only one thread offers the state of an object that several threads have changed',
  async () => {
    const one = await logs.open();
    const others = await Promise.all([1, 2, 3].map(() => logs.attach(one)));
    const maps = await Promise.all(others.map((other) => other.map('m')));
    for (const map of maps) map.setSync('x', 0);
    for (let i = 0; i < MANY; i++) maps[0].setSync('x', i);
    await others[0].checkpoint();
    // The other two threads jump to the checkpoint and skip the first thread's writes.
    for (const other of others) await other.sync();
    const checkpointAndPlay = async (): Promise<void> => {
      let isOver = false;
      const checkpoint = one.checkpoint().then(() => {
        isOver = true;
      });
      while (!isOver) for (const other of others) await other.sync();
      await checkpoint;
    };
    // Count the offers that begin, because the checkpoint ends after the first complete one.
    const begun = await countCalls(
      ViewTable.prototype,
      'offer',
      checkpointAndPlay,
      (_thread, _mark, offer: number) => offer === STATES_COMING,
    );
    // On a busy machine, no thread may offer a state in time.
    assert.ok(begun <= 1, `offers begun: ${begun}`);
  },
);

inLongRun(following)(
  'after many writes to an on-disk log, other threads have little to play',
  async () => {
    const one = await logs.openOnDisk('later');
    const other = await logs.attach(one);
    const [map, same] = [await one.map('m'), await other.map('m')];
    for (let i = 0; i < MANY; i++) same.setSync('x', i);
    await until('a checkpoint', () => other.stats().all.checkpoints > 0);
    assert.ok(
      (await countLookups(() => map.get('x'))) < PLAYED_MAX,
      'the first read of another thread',
    );
    assert.is(map.get('x'), MANY - 1);
    const third = await logs.attach(one);
    assert.ok((await countLookups(() => third.map('m'))) < PLAYED_MAX, 'a thread that joins');
    assert.is((await third.map('m')).get('x'), MANY - 1);
  },
);

following('a thread that is never idle still publishes its statistics', async () => {
  const [one, other] = await openTwo();
  const [map, same] = [await one.map('m'), await other.map('m')];
  const isShown = (before: number): boolean => other.stats().all.appends > before + 2 * ENTRIES;
  const start = other.stats().all.appends;
  for (let i = 0; i < MANY / 4; i++) one.transactSync(() => map.setSync('x', i));
  assert.ok(isShown(start), 'blocking calls');
  const middle = other.stats().all.appends;
  for (let i = 0; i < MANY / 4; i++) await map.set('y', i);
  assert.ok(isShown(middle), 'awaited ones');
  assert.is(same.get('y'), MANY / 4 - 1);
});

for (const where of ['in memory', 'on disk']) {
  following(
    `${where}, a checkpoint is written after 4 MiB of changes, and not before`,
    async () => {
      const options = { logBytes: Infinity, entryBytesMax: 2 ** 16 };
      const one = await (where === 'on disk'
        ? logs.openOnDisk('later', options)
        : logs.add(await open({ ...options, link: 'direct' })));
      const map = await one.map('m');
      const checkpointsAfter = async (mebibytes: number): Promise<number> => {
        for (let i = 0; i < 256 * mebibytes; i++) map.setSync('x', new Uint8Array(4000));
        await idlePolls(one, 3);
        await until('no checkpoint is being written', () => !viewsOf(one).compaction.isBusy);
        return one.stats().thread.checkpoints;
      };
      assert.equal([await checkpointsAfter(3), await checkpointsAfter(2)], [0, 1]);
    },
  );
}

inLongRun(following)('a thread stops polling after the owner closes the log', async () => {
  const [one, other] = await openTwo();
  await other.map('m');
  const clock = await logs.open();
  await clock.map('m');
  await one.close();
  await until(
    'the close is noticed',
    async () => (await codeOf(() => other.sync())) === 'ERR_CLOSED',
  );
  await idlePolls(clock, 2);
  assert.is(await countCalls(viewsOf(other), 'maintain', () => idlePolls(clock, 3)), 0);
});

following('a view that fails to catch up is not retried in a tight loop', async () => {
  let [tries, polls] = [0, 0];
  const sync = async (): Promise<void> => {
    tries++;
    throw new Error('a part of the log is missing');
  };
  const views = { position: 0, isOpening: false, sync, maintain: () => {} };
  const failing = new IdlePlayback(
    { tail: () => 1_000_000, arrivals: { listen: () => true } },
    views,
  );
  const healthy = new IdlePlayback(
    { tail: () => 0, arrivals: { listen: () => true } },
    { ...views, maintain: () => void polls++ },
  );
  for (const playback of [failing, healthy]) playback.begin();
  await until('four polls', () => polls >= 4);
  for (const playback of [failing, healthy]) playback.end();
  assert.is(tries, 1);
});

following.run();
