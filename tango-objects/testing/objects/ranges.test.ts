/**
 * Tests the behaviour of ranges and iterators that the contracts cannot cover, because they consume each
 * result immediately.
 */

import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { heapBytes } from '../support/heap-bytes.ts';
import { changesOf, MAP_KINDS, openMap } from '../support/map-kinds.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 64 * 2 ** 20, link: 'direct', compaction: false });
const ranges = logs.suite('ranges');

const numbers = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i);
const keysOf = (entries: Iterable<[unknown, unknown]>) => Array.from(entries, ([key]) => key);

/** An object that holds ascending numbers, with functions to add a number and to drop the lowest. */
type Sequence = [
  object: { name: string; values(): IterableIterator<unknown> },
  add: (n: number) => unknown,
  drop: (n: number) => unknown,
];

async function sequencesOf(tango: Tango): Promise<Sequence[]> {
  const maps = await Promise.all(MAP_KINDS.map((kind) => openMap(tango, kind, {})));
  const [set, list, queue] = [
    await tango.set('set'),
    await tango.list('list'),
    await tango.queue('queue'),
  ];
  return [
    ...maps.map((map): Sequence => [map, (n) => map.setSync(n, n), (n) => map.deleteSync(n)]),
    [set, (n) => set.addSync(n), (n) => set.deleteSync(n)],
    [list, (n) => list.appendSync(n), () => list.deleteSync(0)],
    [queue, (n) => queue.pushSync(n), () => queue.shiftSync()],
  ];
}

ranges(
  'an iterator is a snapshot, even if it was created in a transaction that was rolled back',
  async () => {
    const tango = await logs.open();
    for (const [object, add, drop] of await sequencesOf(tango)) {
      tango.transactSync(() => numbers(0, 200).map(add));
      let speculative: Iterable<unknown> = [];
      const body = (): void => {
        add(999);
        speculative = object.values();
        throw new Error('given up');
      };
      assert.throws(() => tango.transactSync(body), /given up/);
      drop(0);
      add(200);
      const later = object.values();
      const first = later[Symbol.iterator]().next().value;
      numbers(1, 190).map(drop);
      add(201);
      assert.equal([...speculative], [...numbers(0, 200), 999], object.name);
      assert.equal([first, ...later], numbers(1, 201), object.name);
      assert.equal([...object.values()], numbers(190, 202), object.name);
    }
  },
);

inLongRun(ranges)('an iterator copies no more than it delivers', async () => {
  const tango = await logs.open();
  for (const [object, add] of await sequencesOf(tango)) {
    tango.transactSync(() => numbers(0, 20_000).map(add));
    await tango.sync();
    const before = heapBytes();
    const open = numbers(0, 200).map(() => object.values());
    for (const one of open) assert.is(one.next().value, 0);
    assert.ok(
      heapBytes() - before < 20_000 * open.length,
      `${object.name}: less than a byte an element`,
    );
  }
});

ranges('a prefix can be a string, bytes or an array', async () => {
  const map = await (await logs.open()).sortedMap('m');
  const bytes = [[1], [1, 255], [1, 255, 255], [2]].map((one) => Uint8Array.from(one));
  const arrays = [['a'], ['a', null], ['a', [[]]], ['ab']];
  for (const key of [null, 1, 'a', 'a\uffff\uffff', 'b', new Date(0), ...bytes, ...arrays])
    map.setSync(key, 0);
  assert.equal(keysOf(map.range({ prefix: 'a' })), ['a', 'a\uffff\uffff']);
  assert.equal(keysOf(map.range({ prefix: Buffer.of(1, 255) })), bytes.slice(1, 3));
  assert.equal(keysOf(map.range({ prefix: ['a'] })), arrays.slice(0, 3));
  assert.equal(
    ['', Buffer.of(), []].map((prefix) => map.count({ prefix })),
    [3, 4, 4],
  );
});

ranges('seek moves in both directions within the bounds, the limit and the snapshot', async () => {
  const tango = await logs.open();
  for (const kind of MAP_KINDS) {
    const map = await openMap(tango, kind);
    for (const key of numbers(0, 10)) map.setSync(key, 10 * key);
    const range = map.range({ index: 'value', gt: 10, lt: 80, limit: 4 });
    map.setSync(5, 0);
    map.deleteSync(2);
    const found = [45, 30, 80, -1, 70, 30].map((value) => {
      range.seek(value);
      return range.next().value?.[1];
    });
    assert.equal(found, [50, 30, undefined, 20, 70, undefined], kind);
  }
});

ranges('clearing a range is one change and updates the indexes', async () => {
  const tango = await logs.open();
  const map = await tango.sortedMap<number, number>('m', { indexes: { odd: (n) => n % 2 } });
  tango.transactSync(() => numbers(0, 300).map((n) => map.setSync(n, n)));
  assert.is(map.count({ index: 'odd', gte: 1 }), 150);
  const from = await tango.sync();
  await map.clear({ gt: 1, lt: 298 });
  assert.equal(keysOf(map.range({ index: 'odd' })), [0, 298, 1, 299]);
  assert.equal(await changesOf(tango, 'm', from), [{ clearRange: { gt: 1, lt: 298 } }]);
});

ranges(
  'a range of an index fails for an unordered value, and a write if `each` returns no collection',
  async () => {
    const indexes = { tag: { each: (tags: unknown) => tags as unknown[] } };
    const map = await (await logs.open()).map('m', { indexes });
    await Promise.all([map.set(1, new Set(['x', ['y'], undefined])), map.set(2, null)]);
    for (const bad of ['text', 5]) assert.is(await codeOf(map.set(3, bad)), 'ERR_INVALID_ARGUMENT');
    assert.equal(keysOf(map.range({ index: 'tag' })), [1, 1]);
    await map.set(3, [{}, { a: 1 }]);
    await map.set(3, [{}]);
    assert.is(await codeOf(() => map.count({ index: 'tag' })), 'ERR_NOT_INDEXED');
    await map.set(3, ['z']);
    assert.is(map.count({ index: 'tag' }), 3);
  },
);

ranges('rejects invalid options and clears nothing', async () => {
  const tango = await logs.open();
  const [plain, sorted] = [
    await tango.map('p'),
    await tango.sortedMap('s', { indexes: { v: (v) => v } }),
  ];
  await Promise.all([plain.set(1, 1), sorted.set(1, 1)]);
  const bad = [
    null,
    { prefix: 1 },
    { offset: -1 },
    { from: 1 },
    { gt: {} },
    { index: 'no' },
  ] as never[];
  const calls = [
    ...bad.flatMap((one) => [
      () => sorted.range(one),
      () => sorted.count(one),
      () => sorted.clear(one),
    ]),
    () => sorted.clear({ index: 'v' }),
    () => sorted.range().seek(undefined),
    () => sorted.rank({}),
    () => plain.range({} as never),
    () => plain.count(undefined as never),
    () => Reflect.apply(plain.clear, plain, [{ gt: 5 }]),
    () => plain.getMany('ab'),
    () => plain.getMany(null as never),
    () => tango.map('other', { indexes: { tag: { each: 1 as never } } }),
  ];
  for (const call of calls) assert.is(await codeOf(call), 'ERR_INVALID_ARGUMENT', String(call));
  assert.equal([plain.size, sorted.size], [1, 1]);
});

ranges('key and value iterators support return()', async () => {
  const tango = await logs.open();
  const [map, set] = [await tango.map('m', { values: 'log' }), await tango.set('s')];
  await Promise.all([map.set(1, 1), set.add(1)]);
  for (const iterator of [map.keys(), map.values(), map.entries(), set.entries()]) {
    iterator.return!();
    assert.ok(iterator.next().done);
  }
});

ranges.run();
