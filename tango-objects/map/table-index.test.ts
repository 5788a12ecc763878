/**
 * Compares indexes on a table with indexes that hold every key in memory. The tables are arrays and the clock
 * is a number, so that the test controls every deadline. indexed-tables.test.ts uses real maps.
 */
import { deepStrictEqual } from 'node:assert';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import type { Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { amount, SEED } from '../../shared-memory/testing/amounts.ts';
import { compareKeys, normalizeKey } from '../collections/key-order.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { END, LazyIterator } from '../collections/lazy-iterator.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import type { NumberedEntries } from '../tables/table-access.ts';
import {
  ITEM_INDEXES,
  type Item,
  outcomeOf,
  randomItem,
  randomQuery,
} from '../testing/support/index-queries.ts';
import { KeyIndexes } from './key-indexes.ts';
import { checkRange, type KeyRange } from './key-range.ts';
import { ExpiryScan, type MapExpiry } from './map-expiry.ts';
import { hashOf } from './table-index-rows.ts';
import { mapCursor, NEVER, type VersionedEntries } from './versioned-entries.ts';

const tableIndex = suite('table index');
const RUNS = amount('RUNS', { short: 3, long: 18 });
const STEPS = 600;
const TIMES = 100;

type Entries = VersionedEntries<number, unknown>;

/** Copies the entries into a table that counts how many values are read from it. */
function tableOf(entries: Entries): NumberedEntries & { reads: number } {
  const rows = [
    ...mapCursor(entries.cursor(), ({ key, value, deadline }) => ({ key, value, deadline })),
  ];
  const numbers = new Map<unknown, number>(rows.map(({ key }, entry) => [key, entry]));
  return {
    reads: 0,
    size: rows.length,
    find: (key) => numbers.get(key) ?? -1,
    key: (entry) => rows[entry].key,
    value(entry) {
      this.reads++;
      return rows[entry].value;
    },
    version: () => 0,
    deadline: (entry) => rows[entry].deadline,
  };
}

/** Queries the indexes as a map does at the time `now`. */
function scannerOf<V>(indexes: KeyIndexes<number, V>, now = 0) {
  const expiry = { time: { now: () => now }, expire() {} } as unknown as MapExpiry<number>;
  const cursorOf = (range: KeyRange) =>
    indexes.byName(range.index!).cursor(checkRange('range', range), true);
  return {
    find: (index: string, value: unknown) => indexes.byName(index).find(value),
    count: (range: KeyRange) => cursorOf(range).remaining,
    range(range: KeyRange) {
      const [cursor, scan] = [cursorOf(range), new ExpiryScan(expiry)];
      scan.skipLive(cursor, range.offset ?? 0);
      let rest = range.limit ?? Number.POSITIVE_INFINITY;
      const rows = new LazyIterator<[number, unknown]>(() =>
        rest-- > 0 && scan.advance(cursor) ? [cursor.key, cursor.value] : END,
      );
      return Object.assign(rows, { seek: (key: unknown) => cursor.seek(normalizeKey(key)) });
    },
  };
}

function run(isSorted: boolean, random: Random, keys: number): void {
  const entries: Entries = isSorted ? new SortedEntries() : new KeyedMap();
  const newIndexes = () =>
    new KeyIndexes<number, Item>(ITEM_INDEXES, entries, isSorted ? compareKeys : undefined);
  const both = [newIndexes(), newIndexes()];
  // In half of the runs, deadlines follow one of the indexes, so that whole blocks are due together.
  const areDeadlinesOrdered = random.chance(0.5);
  const deadlineOf = ({ size }: Item): number => {
    if (areDeadlinesOrdered) return size;
    return random.chance(0.3) ? random.below(TIMES) : NEVER;
  };
  const set = (key: number): void => {
    const item = randomItem(random, 1 / keys);
    entries.set(key, item, 0, deadlineOf(item));
    for (const indexes of both) indexes.set(key, () => item);
  };
  const remove = (key: number): void => {
    entries.delete(key);
    for (const indexes of both) indexes.delete(key);
  };
  const rebase = (): void => {
    both[0] = newIndexes();
    Array.from(both[0].load({ entries: tableOf(entries), decode: (stored) => stored as Item }));
  };
  for (let i = 0; i < 2 * keys; i++) set(random.below(keys));
  rebase();
  const scopes: Undo[][] = [];
  const readers: (() => unknown)[][] = [];
  for (let step = 0; step < STEPS; step++) {
    const key = random.below(keys);
    const what = random.below(100);
    if (what < 30) set(key);
    else if (what < 38) remove(key);
    else if (what < 40) {
      for (const found of scannerOf(both[1]).find('size', key % TIMES)) remove(found);
    } else if (what < 46 && entries.has(key)) {
      entries.set(key, entries.get(key), 0, random.below(TIMES));
      for (const indexes of both) indexes.touch(key);
    } else if (what < 50) scopes.push([entries, ...both].map((part) => part.tryOut()));
    else if (what < 57) for (const undo of scopes.pop() ?? []) undo();
    else if (what < 59 && scopes.length > 1) for (const undo of scopes.pop()!) undo.keep!();
    else if (what < 60 && scopes.length > 0) for (const part of [entries, ...both]) part.clear();
    else if (what < 62 && scopes.length === 0) rebase();
    else {
      const query = randomQuery(random);
      const now = random.chance(0.3) ? -1 : random.below(TIMES);
      const [actual, expected] = both.map((indexes) => query(scannerOf(indexes, now)));
      if (random.chance(0.2)) readers.push([actual, expected]);
      else deepStrictEqual(actual(), expected(), `step=${step}`);
    }
  }
  for (const [actual, expected] of readers) deepStrictEqual(actual(), expected());
}

for (const kind of ['insertion', 'key']) {
  tableIndex(`answers like an index in memory, for a map in ${kind} order`, () => {
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      try {
        run(kind === 'key', new Random(seed), [8, 100, 1200][seed % 3]);
      } catch (cause) {
        throw new Error(`again with: SEED=${seed} RUNS=1 node ${process.argv[1]}\n${cause}`);
      }
    }
  });
}

/** Indexes the values by `of`, under the keys 0, 1, 2 and so on. */
function indexed<V>(values: readonly V[], of: (value: V) => unknown = (value) => value) {
  const entries = new KeyedMap<number, unknown>();
  for (const [key, value] of values.entries()) entries.set(key, value);
  const table = tableOf(entries);
  const indexes = new KeyIndexes<number, V>({ of }, entries);
  const steps = indexes.load({ entries: table, decode: (stored) => stored as V });
  return { table, indexes, steps, scanner: scannerOf(indexes) };
}

tableIndex('builds in short steps, and then reads O(log n) entries per query', () => {
  const size = 2 ** 13;
  const { table, indexes, steps, scanner } = indexed(
    Array.from({ length: size }, (_, i) => (i * 5) % size),
  );
  for (const _ of steps) {
    assert.ok(table.reads <= 32, 'a step reads few entries');
    table.reads = 0;
  }
  for (let key = 0; key < size; key += 2) indexes.delete(key);
  assert.is(scanner.count({ index: 'of', gte: 1000, lt: 7000 }), 3000);
  assert.equal([...scanner.range({ index: 'of', offset: 2002, limit: 1 })], [[801, 4005]]);
  assert.equal(scanner.find('of', 5), [1]);
  assert.ok(table.reads <= 2 * 14 + 2, `reads=${table.reads}`);
});

tableIndex('distinguishes index values that have the same hash', () => {
  const seen = new Map<number, string>();
  const random = new Random(1);
  let text = '';
  let hash = hashOf('s');
  while ((seen.get(hash) ?? text) === text) {
    seen.set(hash, text);
    text = random.word().toString(36);
    hash = hashOf(`s${text}`);
  }
  const { steps, scanner } = indexed([text, seen.get(hash)]);
  Array.from(steps);
  assert.equal(scanner.find('of', text), [0]);
});

tableIndex("reports an index function's error until its entry is deleted", () => {
  const cause = new Error('negative');
  const { indexes, steps, scanner } = indexed([1, -1, 2], (value) => {
    if (value < 0) throw cause;
    return value;
  });
  Array.from(steps);
  assert.throws(
    () => scanner.find('of', 1),
    (error: Error) => error.cause === cause && error.message.includes('index=of, key=1;'),
  );
  indexes.delete(1);
  assert.equal(
    outcomeOf(() => scanner.count({ index: 'of' })),
    2,
  );
});

tableIndex.run();
