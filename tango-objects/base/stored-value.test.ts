/** Tests that modifying a value that was read from an object, or passed to it, never changes the object. */
import { runInNewContext } from 'node:vm';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import type { Tango } from '../tango.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import { forReader, mutableCopyOf, toStored } from './stored-value.ts';

const MIB = 1024 * 1024;
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct' });
const values = suite('stored value');

values.after.each(() => logs.close());

const isTypeError = (error: unknown): boolean => error instanceof TypeError;

interface Week {
  days: number[];
  note?: string;
}

const week = (): Week => ({ days: [3, 9, 5] });

values('deeply freezes and shares a value that can be frozen', () => {
  const value = { a: [{ b: 1 }], c: null };
  const stored = toStored(value);
  assert.is(forReader(stored), value);
  assert.ok([value, value.a, value.a[0]].every(Object.isFrozen));
  const own = mutableCopyOf(stored);
  own.a[0].b = 2;
  assert.equal([own.a[0].b, value.a[0].b], [2, 1]);
});

values('copies a value that cannot be frozen, preserving cycles and shared references', () => {
  const list = [1];
  const value: Record<string, unknown> = {
    list,
    again: list,
    at: new Date(1),
    set: new Set([list]),
  };
  value.self = value;
  value.many = Array.from({ length: 50 }, (_, i) => ({ i, value }));
  const stored = toStored(value);
  const [one, other] = [forReader(stored), forReader(stored)];
  assert.ok(one !== value && one !== other && one.list !== list);
  assert.is(one.list, one.again);
  assert.ok((one.set as Set<unknown>).has(one.list));
  assert.is(one.self, one);
  for (const { value: of } of one.many as { value: unknown }[]) assert.is(of, one);
  (one.at as Date).setTime(5);
  assert.equal(other.at, new Date(1));
  const cycle: unknown[] = [];
  cycle.push([cycle]);
  assert.is.not(forReader(toStored(cycle)), cycle);
  const buffer = Buffer.from('abc');
  const copy = forReader(toStored(buffer));
  copy[0] = 0;
  assert.ok(Buffer.isBuffer(copy) && buffer[0] === 97);
});

const INDEXED = { indexes: { all: () => 1 } };

/** Returns a function for every way to read a value from each object, both live and in a snapshot. */
async function readersOf(tango: Tango, at = tango.log.tailSync()): Promise<(() => Week)[]> {
  const readers: (() => Week)[] = [];
  for (const from of [tango, await tango.at(at)]) {
    const map = await from.map<string, Week>('map', INDEXED);
    const sorted = await from.sortedMap<string, Week>('sorted');
    const set = await from.set<Week>('set');
    const list = await from.list<Week>('list');
    const queue = await from.queue<Week>('queue');
    const register = await from.register<Week>('register');
    const namespace = await from.namespace<Week>('namespace');
    const first = <T>(all: Iterable<T>): T => [...all][0];
    readers.push(
      () => map.get('week') as Week,
      () => first(map.values()),
      () => first(map)[1],
      () => map.find('all', 1)[0][1],
      () => sorted.get('week') as Week,
      () => sorted.first()?.[1] as Week,
      () => first(sorted.range())[1],
      () => first(set),
      () => first(set.entries())[0],
      () => list.at(0) as Week,
      () => list.slice(0, 1)[0],
      () => list.toArray()[0],
      () => first(list),
      () => queue.peek() as Week,
      () => first(queue),
      () => register.get() as Week,
      () => namespace.get('/week').data,
    );
    for (const each of [map, set, list]) {
      readers.push(() => {
        let found: Week | undefined;
        each.forEach((one: Week) => {
          found = one;
        });
        return found as Week;
      });
    }
  }
  return readers;
}

async function setAll(tango: Tango): Promise<void> {
  const passed = week();
  const changes = [
    (await tango.map('map', INDEXED)).set('week', passed),
    (await tango.sortedMap('sorted')).set('week', passed),
    (await tango.set('set')).add(passed),
    (await tango.list('list')).push(passed),
    (await tango.queue('queue')).push(passed),
    (await tango.register('register')).set(passed),
    (await tango.namespace('namespace')).create('/week', passed),
  ];
  // Modify the value before any of the changes is in the log.
  passed.days.push(0);
  await Promise.all(changes);
}

values('throws a TypeError where a value that was read is modified', async () => {
  const tango = await logs.open();
  await setAll(tango);
  for (const read of await readersOf(tango)) {
    assert.throws(() => read().days.sort(), isTypeError, read.toString());
    assert.throws(() => {
      read().note = 'changed';
    }, isTypeError);
    assert.equal(read(), week(), read.toString());
  }
  const other = await logs.attach(tango);
  for (const read of await readersOf(other)) assert.equal(read(), week());
  await tango.forget(await tango.checkpoint());
  for (const read of await readersOf(await logs.attach(tango))) {
    assert.throws(() => read().days.sort(), isTypeError, read.toString());
    assert.equal(read(), week());
  }
});

values('does not change a stored key when a key that was read is modified', async () => {
  const tango = await logs.open();
  const map = await tango.map<unknown, number>('map');
  const sorted = await tango.sortedMap<unknown, number>('sorted', { indexes: { all: () => 1 } });
  for (const one of [map, sorted]) {
    await one.set([1, new Date(1)], 1);
    const keys = [
      ...one.keys(),
      [...one][0][0],
      ...(one === sorted ? [one.find('all', 1)[0][0]] : []),
    ];
    for (const key of keys) (key as [number, Date])[1].setTime(2);
    assert.equal([...one.keys()], [[1, new Date(1)]]);
    assert.is(one.get([1, new Date(1)]), 1);
  }
});

values('lets the caller modify removed values and the value that update() passes', async () => {
  const tango = await logs.open();
  const queue = await tango.queue<Week>('queue');
  const list = await tango.list<Week>('list');
  const map = await tango.map<string, Week>('map');
  await queue.push(week(), week(), week());
  await list.push(week(), week());
  await map.set('week', week());
  const taken = [await queue.shift(), queue.shiftSync(), await queue.take()];
  for (const one of [...taken, await list.delete(0), list.deleteSync(0)]) one?.days.push(1);
  const add = (of: Week | undefined): Week => {
    of?.days.push(1);
    return of as Week;
  };
  const before = map.get('week');
  (await map.update('week', add)).days.push(2);
  map.updateSync('week', add);
  assert.equal(map.get('week'), { days: [3, 9, 5, 1, 1] });
  assert.equal(before, week());
  const failed = await map
    .update('week', (of) => {
      add(of);
      throw new Error('no');
    })
    .catch(String);
  assert.match(String(failed), 'no');
  assert.equal(map.get('week'), { days: [3, 9, 5, 1, 1] });
});

values(
  'gives a retried transaction the stored values, even if it modified its copies',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const map = await tango.map<string, Map<string, number>>('map');
    const fee = await tango.register<number>('fee');
    const otherFee = await other.register<number>('fee');
    await map.set('accounts', new Map([['alice', 100]]));
    let runs = 0;
    const seen: unknown[] = [];
    const mine = new Map([['bob', 1]]);
    tango.transactSync(() => {
      fee.get();
      const accounts = map.get('accounts') as Map<string, number>;
      seen.push(accounts.get('alice'));
      accounts.set('alice', 0);
      seen.push(map.get('accounts')?.get('alice'));
      map.setSync('mine', mine);
      mine.set('bob', 2);
      seen.push(map.get('mine')?.get('bob'));
      mine.set('bob', 1);
      if (++runs === 1) otherFee.setSync(1);
    });
    assert.is(runs, 2);
    assert.equal(seen, [100, 100, 1, 100, 100, 1]);
    assert.equal(map.get('accounts'), new Map([['alice', 100]]));
  },
);

values('isolates the consumers of feeds and watches from each other', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, Week>('map');
  const namespace = await tango.namespace('namespace');
  const watches = [namespace.watch('/a'), namespace.watch('/', { recursive: true })];
  const from = tango.log.tailSync();
  await map.set('week', week());
  await namespace.create('/a');
  for (let i = 0; i < 2; i++) {
    for await (const { updates } of tango.changes({ from, to: from + 1 })) {
      const { value } = updates[0].operation as { value: Week };
      assert.equal(value, week());
      value.days.sort();
    }
  }
  for (const watch of watches) {
    const { value } = await watch.next();
    assert.is(value?.path, '/a');
    assert.throws(() => Object.assign(value as object, { path: '/b' }), isTypeError);
    await watch.return();
  }
  assert.equal(map.get('week'), week());
});

class Journal extends TangoObject<Week> {
  #weeks: Week[] = [];

  add(one: Week): Promise<void> {
    return this.update(one);
  }

  get notes(): (string | undefined)[] {
    return this.query(() => this.#weeks.map(({ note }) => note));
  }

  protected apply(one: Week): void {
    one.note = `${one.days.length} days`;
    this.#weeks.push(one);
  }

  protected checkpoint(): unknown {
    return this.#weeks;
  }

  protected restore(state: unknown): void {
    this.#weeks = state as Week[];
    for (const one of this.#weeks) one.days.push(0);
  }
}

values('lets a custom object retain and modify its operations and restored state', async () => {
  const tango = await logs.open();
  const journal = await tango.object(Journal, 'journal');
  await journal.add(week());
  await tango.transact(() => void journal.add(week()));
  assert.equal(journal.notes, ['3 days', '3 days']);
  await tango.forget(await tango.checkpoint());
  assert.equal((await (await logs.attach(tango)).object(Journal, 'journal')).notes.length, 2);
});

interface Link {
  readonly name: string;
  next?: Link;
}

class Chain extends TangoObject<string> {
  #links: Link[] = [];

  add(name: string): Promise<void> {
    return this.update(name);
  }

  get isWhole(): boolean {
    return this.query(() => this.#links.every((one, i) => one.next === this.#links[i + 1]));
  }

  protected apply(name: string): void {
    const link: Link = { name };
    const last = this.#links.at(-1);
    if (last !== undefined) last.next = link;
    this.#links.push(link);
  }

  protected checkpoint(): unknown {
    return this.#links;
  }

  protected restore(state: unknown): void {
    this.#links = state as Link[];
  }
}

values('preserves shared references in a custom object across a checkpoint', async () => {
  const tango = await logs.open();
  const chain = await tango.object(Chain, 'chain');
  for (const name of ['a', 'b', 'c']) await chain.add(name);
  await tango.forget(await tango.checkpoint());
  assert.ok((await (await logs.attach(tango)).object(Chain, 'chain')).isWhole);
});

values('passes thisArg to the callback of forEach()', async () => {
  const tango = await logs.open();
  const own = { calls: 0 };
  const count = function (this: unknown): void {
    if (this === own) own.calls++;
  };
  const map = await tango.map('map');
  const logMap = await tango.map('log-map', { values: 'log' });
  const sorted = await tango.sortedMap('sorted');
  for (const one of [map, logMap, sorted]) {
    await one.set(1, 1);
    one.forEach(count, own);
  }
  const set = await tango.set('set');
  const list = await tango.list('list');
  await Promise.all([set.add(1), list.push(1)]);
  set.forEach(count, own);
  list.forEach(count, own);
  assert.is(own.calls, 5);
});

values('finds keys and values that were created in another realm', async () => {
  const tango = await logs.open();
  const foreign = (text: string): never => runInNewContext(`(${text})`) as never;
  const sorted = await tango.sortedMap<unknown, number>('sorted');
  await sorted.set([new Date(1), Uint8Array.of(2)], 1);
  assert.is(sorted.get(foreign('[new Date(1), Uint8Array.of(2)]')), 1);
  const map = await tango.map<unknown, number>('map');
  await map.set(foreign('{ a: new Date(1) }'), 1);
  assert.is(map.get({ a: new Date(1) }), 1);
  const list = await tango.list<unknown>('list');
  await list.push(foreign('{ a: [1] }'), -0);
  assert.equal([list.indexOf({ a: [1] }), list.indexOf(foreign('{ a: [1] }'))], [0, 0]);
  assert.equal(
    [list.indexOf(0), list.indexOf({ a: () => {} }), list.indexOf(undefined)],
    [1, -1, -1],
  );
  const ledgers = await tango.ledgers('ledgers');
  const ledger = await ledgers.create();
  await ledgers.append(ledger, foreign('Uint8Array.of(1)'));
  assert.equal(ledgers.read(ledger), [Uint8Array.of(1)]);
  await tango.log.append(foreign('Uint8Array.of(1)'));
});

values.run();
