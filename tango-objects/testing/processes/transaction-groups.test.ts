/** In a shared store, the async transactions of one tick share an entry, but seem to run in order. */

import { AsyncLocalStorage } from 'node:async_hooks';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import { withCaseFilter } from '../support/case-filter.ts';

const CALLS = 100;

const groups = withCaseFilter(suite('groups of transactions'));
let directory = '';
let [first, second]: Tango[] = [];

const openShared = (): Promise<Tango> =>
  open({ directory, processes: true, durability: 'later', entryBytesMax: 4096 });
const times = <T>(call: (i: number) => T): T[] => Array.from({ length: CALLS }, (_, i) => call(i));
const increment = (n = 0): number => n + 1;

groups.before(async () => {
  directory = temporaryDirectory();
  [first, second] = [await openShared(), await openShared()];
});
groups.after(async () => {
  await Promise.all([first.close(), second.close()]);
});

groups('independent transactions share entries', async () => {
  const map = await first.map<number, number>('independent');
  const before = first.log.tailSync();
  await Promise.all(times((key) => map.update(key, increment)));
  assert.ok(first.log.tailSync() - before < CALLS / 2);
  assert.equal(
    [...(await second.map('independent'))],
    times((key) => [key, 1]),
  );
});

groups('each transaction sees the changes of the earlier ones', async () => {
  const map = await first.map<number, number>('ordered');
  const results = await Promise.all(times((i) => map.update(i % 7, increment)));
  assert.equal(
    results,
    times((i) => Math.floor(i / 7) + 1),
  );
});

groups('a read of a whole object sees the earlier changes of its keys', async () => {
  const map = await first.map<number, number>('sizes');
  const sizes = await Promise.all(
    times((i) => first.transact(() => (i % 5 === 4 ? map.size : void map.setSync(i, i)))),
  );
  assert.equal(
    sizes,
    times((i) => (i % 5 === 4 ? (4 * (i + 1)) / 5 : undefined)),
  );
});

groups('a change that has no effect at the snapshot still follows an earlier change', async () => {
  const map = await first.map<number, number>('deleted');
  await Promise.all(
    times((i) => first.transact(() => (i % 2 === 0 ? map.setSync(i, i) : map.deleteSync(i - 1)))),
  );
  assert.is(map.size, 0);
});

groups('results that depend on the state are not repeated', async () => {
  const [counter, queue] = [await first.counter('counter'), await first.queue<number>('queue')];
  await Promise.all(times((i) => first.transact(() => queue.pushSync(i))));
  const values = await Promise.all(times(() => first.transact(() => counter.addSync(1))));
  const items = await Promise.all(times(() => first.transact(() => queue.shiftSync())));
  assert.equal(
    values,
    times((i) => i + 1),
  );
  assert.equal(items, times(Number));
});

groups('a transaction that throws changes nothing, and does not affect the others', async () => {
  const map = await first.map<number, number>('throwing');
  const outcomes = await Promise.allSettled(
    times((key) =>
      first.transact(() => {
        map.setSync(key, key);
        if (key % 3 === 0) throw new RangeError(`${key}`);
      }),
    ),
  );
  assert.equal(
    outcomes.map((outcome) => outcome.status === 'rejected' && outcome.reason.message),
    times((key) => key % 3 === 0 && `${key}`),
  );
  assert.equal(
    [...map.keys()],
    times(Number).filter((key) => key % 3 !== 0),
  );
});

groups('transactions that exceed an entry, together or alone, are all committed', async () => {
  const map = await first.map<number, string>('large');
  const textOf = (key: number): string => 'x'.repeat(key % 10 === 0 ? 10_000 : 1000);
  await Promise.all(times((key) => map.update(key, () => textOf(key))));
  assert.equal([...(await second.map('large')).values()], times(textOf));
});

groups('plain changes and reads keep their place among the transactions', async () => {
  const map = await first.map<string, number>('mixed');
  const updates = times(() => map.update('n', increment));
  const set = map.set('n', 1000);
  const later = times(() => map.update('n', increment));
  assert.is(map.get('n'), 1000 + CALLS);
  assert.equal(
    await Promise.all(updates),
    times((i) => i + 1),
  );
  await Promise.all([set, ...later]);
});

groups('each function runs in the async context of its call', async () => {
  const map = await first.map<number, unknown>('contexts');
  const storage = new AsyncLocalStorage<number>();
  await Promise.all(
    times((key) => storage.run(key, () => map.update(key, () => storage.getStore()))),
  );
  assert.equal([...map.values()], times(Number));
});

groups('the groups of two logs lose no update', async () => {
  const maps = await Promise.all([first, second].map((log) => log.map<number, number>('both')));
  for (let round = 0; round < 10; round++)
    await Promise.all(maps.flatMap((map) => times((i) => map.update(i % 50, increment))));
  assert.equal(new Set(maps[0].values()), new Set([40]));
});

groups('a round that loses its position runs and commits each transaction once', async () => {
  const map = await first.map<number, number>('lost');
  const rounds = 3;
  for (let round = 0; round < rounds; round++) {
    let runs = 0;
    const interrupted = (n = 0): number => {
      if (++runs === CALLS / 2) second.log.appendSync(new Uint8Array(1));
      return n + 1;
    };
    await Promise.all(times((key) => map.update(key, interrupted)));
    assert.is(runs, CALLS);
  }
  assert.equal(new Set(map.values()), new Set([rounds]));
});

groups('close() commits the transactions that are waiting for their group', async () => {
  const third = await openShared();
  const map = await third.map<number, number>('closing');
  const updates = times((key) => map.update(key, increment));
  await third.close();
  await Promise.all(updates);
  assert.is((await first.map('closing')).size, CALLS);
});

groups.run();
