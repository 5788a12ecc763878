/** A bound has the type of the keys around it (docs/reference/objects.md#bounds). */
import { deepEqual, equal, match } from 'node:assert/strict';
import { inspect } from 'node:util';
import { codeOf, codeOfSync, errorOf } from '../../shared-memory/testing/fixtures.ts';
import type { TangoSortedMap } from '../map/tango-sorted-map.ts';
import type { Tango } from '../tango.ts';
import { isValidBound } from '../testing/support/bounds.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 2 ** 23 });
const test = logs.suite('bound types');

const INVALID = 'ERR_INVALID_ARGUMENT';
const PRIMITIVES = [null, true, 1, 5, 5n, '5', Buffer.of(5), new Date(5)];
const BOUNDS = [
  ...[
    ...PRIMITIVES,
    [],
    Number.NaN,
    new Date(Number.NaN),
    ['a', Number.NaN],
    ['a', [new Date('')]],
  ],
  ...PRIMITIVES.flatMap((one) => [
    [one],
    ['a', one],
    ['b', one],
    ['c', one],
    ['a', [one]],
    [null, one],
  ]),
];
const KEY_SETS: unknown[][] = [
  [],
  [null],
  [null, 1, 2, 9],
  [1, 2, 'meta', new Date(9)],
  [['a'], ['a', null], ['a', 2], ['a', 7], ['b', 'x'], ['b', 'y'], [null, 1]],
  [1, ['a', 2], ['a', 'x'], ['a', [3]], ['c', null], ['d', 5n]],
];

type SelfMap = TangoSortedMap<unknown, unknown>;

async function openWithTables(): Promise<Tango> {
  const before = process.env.TANGOLOG_TEST_TABLE_BYTES;
  process.env.TANGOLOG_TEST_TABLE_BYTES = '1';
  return logs.open().finally(() => {
    process.env.TANGOLOG_TEST_TABLE_BYTES = before ?? '';
  });
}

/** Each value is its key, so the index has the same order and the same valid bounds as the map. */
function checkAllBounds(map: SelfMap, keys: readonly unknown[]): void {
  for (const bound of BOUNDS) {
    const calls: (() => unknown)[] = [() => map.floor(bound), () => map.ceiling(bound)];
    for (const by of [{}, { index: 'self' }]) {
      calls.push(
        () => map.range({ ...by, gte: bound }),
        () => map.keys({ ...by, lt: bound, reverse: true }),
        () => map.count({ ...by, gt: bound, prefix: ['c'] }),
        () => map.range(by).seek(bound),
      );
    }
    if (keys.length > 0) {
      calls.push(
        () => map.range({ index: 'self', after: { value: bound, key: keys[0] } }),
        () => map.count({ index: 'self', equals: keys[0], after: { value: keys[0], key: bound } }),
      );
    }
    const isValid = isValidBound(bound, keys);
    for (const call of calls) {
      if (isValid) call();
      else equal(codeOfSync(call), INVALID, inspect({ bound, keys, call: String(call) }));
    }
  }
}

test('each read accepts the same bounds as a scan of all keys, on the heap and with a table', async () => {
  const tango = await openWithTables();
  for (const [i, keys] of KEY_SETS.entries()) {
    const map: SelfMap = await tango.sortedMap(`map ${i}`, { indexes: { self: (value) => value } });
    const [inTable, added] = [0, 1].map((half) => keys.filter((_, at) => at % 2 === half));
    const deleted = [true, 5n, ['b', 5]];
    for (const key of [...inTable, ...deleted]) map.setSync(key, key);
    checkAllBounds(map, [...inTable, ...deleted]);
    await tango.forget(await tango.checkpoint());
    const large: SelfMap = await (await logs.attach(tango)).sortedMap(map.name, {
      indexes: { self: (value) => value },
    });
    equal(Reflect.get(large, 'stored').rows.table.size, inTable.length + deleted.length);
    for (const key of added) large.setSync(key, key);
    for (const key of deleted) large.deleteSync(key);
    checkAllBounds(large, keys);
  }
});

test('clear() rejects such a bound after all earlier changes, and changes nothing', async () => {
  const tango = await logs.open();
  const map = await tango.sortedMap<unknown, number>('map');
  void map.set(1, 1);
  void tango.transact(() => map.setSync(2, 2));
  const { message } = await errorOf(map.clear({ lt: '2' }));
  match(message, /bound=lt, type=string, expected=number; convert/);
  for (const lt of [Number.NaN, new Date(Number.NaN), new Date(2), 2n, [2]]) {
    equal(await codeOf(map.clear({ lt })), INVALID);
    equal(
      codeOfSync(() => map.clearSync({ gte: 0, lt })),
      INVALID,
    );
  }
  deepEqual([...map.keys()], [1, 2]);
  await map.clear({ gte: null, lt: 2 });
  deepEqual([...map.keys()], [2]);
});

test('in a transaction, clear() checks against its changes, and still reads nothing', async () => {
  const tango = await logs.open();
  const map = await tango.sortedMap<unknown, number>('map');
  const other = await (await logs.attach(tango)).sortedMap('map');
  const fillAndClear = (key: unknown, lt: unknown) =>
    tango.transact(
      () => {
        map.setSync(key, 1);
        map.clearSync({ lt });
        if (lt === 'b') other.setSync('z', 1);
      },
      { retries: 0 },
    );
  equal(await codeOf(fillAndClear(1, '2')), INVALID);
  await map.set([1], 1);
  await fillAndClear('a', 'b');
  deepEqual([...map.keys()], ['z', [1]]);
});

test('a rejected seek() leaves the iterator where it was', async () => {
  const map = await (await logs.open()).sortedMap<number, number>('map');
  for (const key of [1, 2, 3]) map.setSync(key, key);
  const keys = map.keys({ reverse: true });
  keys.next();
  await map.clear();
  equal(
    codeOfSync(() => keys.seek('1')),
    INVALID,
  );
  deepEqual([...keys], [2, 1]);
});

test('prefix and equals may have any type, and match nothing', async () => {
  const map = await (await logs.open()).sortedMap('map', { indexes: { self: (value) => value } });
  await map.set(1, 1);
  deepEqual([map.count({ prefix: 'a' }), map.count({ index: 'self', equals: '1' })], [0, 0]);
});

test.run();
