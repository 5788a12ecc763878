/** Compares `equals` and `after` with a sorted array, for each way in which a map can hold its rows. */
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { Random } from '../../actors/simulation/random.ts';
import { amount, seedsOf } from '../../shared-memory/testing/amounts.ts';
import { compareKeys, normalizeIndexValue } from '../collections/key-order.ts';
import type { IndexRangeOptions } from '../collections/key-range.ts';
import { EntryTable } from '../tables/entry-table.ts';
import type { Tango } from '../tango.ts';
import { deltasOf, makeTable, saved } from '../testing/interims/interim-store.ts';
import { cacheBytes } from '../testing/support/file-tables.ts';
import { MAP_KINDS, openMap } from '../testing/support/map-kinds.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';
import type { TangoSortedMap } from './tango-sorted-map.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite('equals and after');
const INVALID = { code: 'ERR_INVALID_ARGUMENT' };

interface Ticket {
  readonly status: string;
  readonly owner?: string | null | undefined;
  readonly tags: readonly unknown[];
}
type Tickets = TangoSortedMap<unknown, Ticket>;
type Model = Map<number, Ticket>;
type Row = { readonly value: unknown; readonly key: unknown; readonly ticket: Ticket };

/** null and a missing owner sort as equal, and so do the two classes of bytes, but find() separates them. */
const STATUSES = ['closed', 'new', 'open'];
const OWNERS = ['ann', 'bob', null, undefined];
const TAGS = [null, 0, 1, 'a', 'ab', new Date(5), Buffer.of(1), Uint8Array.of(1)];
const INDEXES = { status: 'status', pair: ['status', 'owner'], tag: { each: 'tags' } } as const;
const VALUES: Record<string, (ticket: Ticket) => readonly unknown[]> = {
  status: ({ status }) => [status],
  pair: ({ status, owner }) => [[status, owner]],
  tag: ({ tags }) => tags,
};

function ticketsOf(source: Pick<Tango, 'sortedMap'>): Promise<Tickets> {
  return source.sortedMap<unknown, Ticket>('items', { indexes: INDEXES });
}

function keyOf(n: number): unknown {
  return n === 0 ? null : [n, `key ${n}`, ['key', n]][n % 3];
}

function randomTicket(random: Random): Ticket {
  const tags = [random.pick(TAGS), random.pick(TAGS)];
  return { status: random.pick(STATUSES), owner: random.pick(OWNERS), tags };
}

function compareRows(one: Omit<Row, 'ticket'>, other: Omit<Row, 'ticket'>): number {
  const [value, otherValue] = [normalizeIndexValue(one.value), normalizeIndexValue(other.value)];
  return compareKeys(value, otherValue) || compareKeys(one.key, other.key);
}

function expectedRows(model: Model, options: IndexRangeOptions): Row[] {
  const { index, equals, gte, after, reverse, offset, limit } = options;
  const sign = reverse ? -1 : 1;
  return [...model]
    .flatMap(([n, ticket]) =>
      VALUES[index](ticket).map((value) => ({ value, key: keyOf(n), ticket })),
    )
    .filter(({ value }) => !('equals' in options) || isDeepStrictEqual(value, equals))
    .filter((row) => gte === undefined || compareRows(row, { value: gte, key: null }) >= 0)
    .filter((row) => after === undefined || sign * compareRows(row, after) > 0)
    .sort((one, other) => sign * compareRows(one, other))
    .filter((row, i, rows) => i === 0 || compareRows(row, rows[i - 1]) !== 0)
    .slice(offset)
    .slice(0, limit);
}

/** Reads a random query page by page. `between` may change the map and the model. */
function checkPages(
  map: Tickets,
  model: Model,
  random: Random,
  between?: (last: Row) => void,
): void {
  const index = random.pick(Object.keys(INDEXES));
  const value = random.pick([...VALUES[index](randomTicket(random))]);
  const selection = random.pick([{}, { gte: value ?? 0 }, { equals: value }, { equals: value }]);
  const query = { index, reverse: random.chance(0.5), ...selection };
  let after: IndexRangeOptions['after'];
  for (let page = 0; page < 8; page++) {
    const offset = random.pick([undefined, undefined, 1, random.below(model.size / 8)]);
    const options = { ...query, after, offset, limit: 1 + random.below(8) };
    const rows = expectedRows(model, options);
    const keys = [...map.keys(options)];
    deepEqual(
      keys,
      Array.from(rows, ({ key }) => key),
    );
    equal(map.count(options), rows.length);
    equal(map.count({ ...query, after }), expectedRows(model, { ...query, after }).length);
    const pairs = map.range(options);
    const last = rows.at(-1);
    if (last !== undefined) between?.(last);
    deepEqual(
      [...pairs],
      Array.from(rows, ({ key, ticket }) => [key, ticket]),
    );
    if (last === undefined) return;
    after = { value: last.value, key: last.key };
  }
}

/** Changes or deletes the entries with these numbers. */
function change(map: Tickets, model: Model, random: Random, numbers: readonly number[]): void {
  for (const n of numbers) {
    if (random.chance(0.25)) model.delete(n);
    else model.set(n, randomTicket(random));
    if (model.has(n)) map.setSync(keyOf(n), model.get(n)!);
    else map.deleteSync(keyOf(n));
  }
}

async function checkStore(
  tango: Tango,
  size: number,
  random: Random,
  prepare: Prepare,
): Promise<void> {
  const [map, model] = [await ticketsOf(tango), new Map<number, Ticket>()];
  const all = Array.from({ length: size }, (_, n) => n);
  const changeSome = (count: number): Promise<void> =>
    tango.transact(() =>
      change(
        map,
        model,
        random,
        all.slice(0, count).map(() => random.below(size)),
      ),
    );
  await tango.transact(() => change(map, model, random, all));
  await prepare(changeSome);
  const changing =
    (target: Model) =>
    (last: Row): void => {
      const own = all.filter((n) => compareKeys(keyOf(n), last.key) === 0);
      change(map, target, random, [...own, random.below(size)]);
    };
  const [past, pastModel] = [await ticketsOf(await tango.at(await tango.sync())), new Map(model)];
  for (let round = 0; round < 6; round++) {
    checkPages(map, model, random, changing(model));
    const copy = new Map(model);
    const speculate = (): never => {
      checkPages(map, copy, random, changing(copy));
      throw new Error('roll back');
    };
    throws(() => tango.transactSync(speculate), /roll back/);
    checkPages(past, pastModel, random);
  }
}

type Prepare = (changeSome: (count: number) => Promise<void>) => Promise<void>;

for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 40 }))) {
  const repeat = `To repeat: SEED=${seed} node ${process.argv[1]}`;

  test(`the pages of a small map agree with a sorted array. ${repeat}`, async () => {
    await checkStore(await logs.open({ compaction: false }), 200, new Random(seed), async () => {});
  });

  test(`the pages of a table agree with a sorted array. ${repeat}`, async () => {
    const tango = await logs.openWithThreads();
    await checkStore(tango, 400, new Random(seed), async (changeSome) => {
      await makeTable(tango);
      await changeSome(80);
    });
  });

  test(`the pages of a file with deltas agree with a sorted array. ${repeat}`, async () => {
    const tango = await logs.openOnDisk('later', { cacheBytes });
    await checkStore(tango, 1500, new Random(seed), async (changeSome) => {
      await makeTable(tango);
      await changeSome(120);
      await saved(tango);
      ok((await deltasOf(tango)) > 0);
    });
  });
}

test('the last page of a table decodes a logarithmic number of keys', async () => {
  const tango = await logs.openWithThreads();
  const map = await ticketsOf(tango);
  await Promise.all(
    Array.from({ length: 4096 }, (_, n) => map.set(n, { status: 'open', tags: [] })),
  );
  await makeTable(tango);
  const { key } = EntryTable.prototype;
  let decoded = 0;
  EntryTable.prototype.key = function (...args) {
    decoded++;
    return key.apply(this, args);
  };
  try {
    const after = { value: 'open', key: 4093 };
    deepEqual([...map.keys({ index: 'status', equals: 'open', after })], [4094, 4095]);
  } finally {
    EntryTable.prototype.key = key;
  }
  ok(decoded > 2 && decoded < 20, `decoded=${decoded}`);
});

test('after may have an index value that the table lacks', async () => {
  const tango = await logs.openWithThreads();
  const map = await tango.sortedMap<number, number>('n', { indexes: { n: (n) => n } });
  await Promise.all(Array.from({ length: 500 }, (_, n) => map.set(n, 2 * n)));
  await makeTable(tango);
  const query = { index: 'n', after: { value: 401, key: 0 }, limit: 2 };
  deepEqual([...map.keys(query)], [201, 202]);
  deepEqual([...map.keys({ ...query, reverse: true })], [200, 199]);
});

test('equals selects what find() does in each kind of map, and nothing for undefined', async () => {
  const tango = await logs.open();
  const values = [...TAGS, false, '', Number.NaN, 1n, [0], [-0], ['a', null], ['a', undefined]];
  for (const kind of MAP_KINDS) {
    const map = await openMap(tango, kind);
    await Promise.all([...values, ...values].map((value, n) => map.set(-n, value)));
    for (const equals of [...values, -0, 'absent', undefined]) {
      const [options, found] = [{ index: 'value', equals }, map.find('value', equals)];
      const keys = found.map(([key]) => key);
      deepEqual([...map.range(options)], found);
      deepEqual([...map.keys({ ...options, reverse: true, offset: 1 })], keys.reverse().slice(1));
      equal(map.count(options), found.length);
      equal(found.length === 0, equals === undefined || equals === 'absent');
    }
  }
});

test('pages and count() skip the entries that are due', async () => {
  const tango = await logs.open();
  const map = await ticketsOf(tango);
  for (let n = 0; n < 6; n++)
    await map.set(n, { status: 'open', tags: [] }, { ttlMs: n % 2 ? 3_600_000 : 36_000_000 });
  const { now } = Date;
  Date.now = () => now() + 7_200_000;
  try {
    for (const [index, equals] of Object.entries({ status: 'open', pair: ['open', undefined] })) {
      const query = { index, equals, after: { value: equals, key: 0 }, offset: 1 };
      const read = () => [map.count(query), ...map.keys(query)];
      deepEqual(tango.transactSync(read, { readOnly: true }), [1, 4]);
    }
  } finally {
    Date.now = now;
  }
});

test('seek() stays behind the row of after', async () => {
  const map = await (await logs.open()).sortedMap<number, number>('map', {
    indexes: { n: (n) => n },
  });
  for (const key of [1, 2, 3]) await map.set(key, 7);
  for (const reverse of [false, true]) {
    const keys = map.keys({ index: 'n', after: { value: 7, key: 2 }, reverse });
    keys.seek(7);
    deepEqual([...keys], [reverse ? 1 : 3]);
  }
});

test('a page in a transaction conflicts with a change of the map', async () => {
  const tango = await logs.open();
  const [map, other] = [await ticketsOf(tango), await ticketsOf(await logs.attach(tango))];
  const query = { index: 'status', equals: 'open', after: { value: 'open', key: 1 } };
  const counts: number[] = [];
  tango.transactSync(() => {
    counts.push(map.count(query));
    if (counts.length === 1) other.setSync(2, { status: 'open', tags: [] });
    map.setSync(0, { status: 'new', tags: [] });
  });
  deepEqual(counts, [0, 1]);
});

test('rejects invalid options, and says why', async () => {
  const tango = await logs.open();
  const [index, after] = ['value', { value: 1, key: 1 }];
  const mistakes: [options: object, message: RegExp][] = [
    [{ equals: 1, limit: 1 }, /index must be given/],
    [{ after }, /after must be used with index/],
    [{ index: 'other', equals: undefined, limit: 1 }, /index must be an index/],
    [{ index, equals: 1, gte: 1 }, /gte must be undefined when equals/],
    [{ index, equals: undefined, prefix: '' }, /prefix must be undefined when equals/],
    [{ index, equals: { a: 1 }, limit: 1 }, /can be sorted; use find/],
    [{ index, equals: 1, limt: 1 }, /did you mean limit/],
    [{ index, after: { ...after, other: 1 } }, /after accepts only value, key/],
    [{ index, after: { value: 1, key: {} } }, /key must be null, a boolean/],
  ];
  for (const wrong of [0, '', 'a', [1, 1], { key: 1 }, { value: 1 }])
    mistakes.push([{ index, after: wrong }, /after must be \{ value, key \}/]);
  for (const kind of MAP_KINDS) {
    const map = await openMap(tango, kind);
    await map.set(1, 1);
    const own: typeof mistakes =
      kind === 'sorted map' ? [] : [[{ index, after }, /sortedMap.*insertion/]];
    for (const [options, message] of [...mistakes, ...own])
      for (const method of ['range', 'count', 'keys'] as const)
        throws(() => Reflect.apply(map[method], map, [options]), { ...INVALID, message });
    deepEqual([...map.keys({ index, after: undefined })], [1]);
    for (const options of [{ equals: 1 }, { equals: undefined }, { after }, { after: undefined }]) {
      await rejects(Reflect.apply(map.clear, map, [options]), INVALID);
      throws(() => Reflect.apply(map.clearSync, map, [options]), INVALID);
    }
    equal(map.size, 1);
  }
});

test('after: null selects the first page', async () => {
  const tango = await logs.open();
  for (const kind of MAP_KINDS) {
    const map = await openMap(tango, kind);
    for (const key of [1, 2, 3]) await map.set(key, 7);
    const queries: object[] = [
      { index: 'value', limit: 2 },
      { index: 'value', equals: 7 },
    ];
    if (kind === 'sorted map') queries.push({ gt: 1 }, {});
    queries.push({ index: 'value', equals: 7, reverse: true });
    for (const query of queries) {
      const results = [query, { ...query, after: null }].map((options) => {
        const call = (method: () => never) => Reflect.apply(method, map, [options]);
        return [
          [...call(map.range as never)],
          call(map.count as never),
          [...call(map.keys as never)],
        ];
      });
      deepEqual(results[1], results[0]);
    }
    deepEqual([...map.keys(JSON.parse('{"index":"value","equals":{},"after":null}'))], []);
  }
});

test('reads inherited options, but not the methods of a query builder', async () => {
  const map = await openMap(await logs.open(), 'sorted map');
  for (const key of [1, 2, 3]) await map.set(key, key);
  const builder = { index: 'value', equals: () => builder, after: () => builder };
  equal(map.count(Object.create(builder)), 3);
  equal(map.count(Object.create({ index: 'value', equals: 2 })), 1);
  equal(map.count(Object.create({ index: 'value', after: { value: 1, key: 1 } })), 2);
});

test.run();
