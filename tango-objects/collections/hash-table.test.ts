/** versioned-entries.test.ts and growing-map.test.ts compare a HashTable with a Map. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { HashTable, shardOf } from './hash-table.ts';
import { mapCursor } from './versioned-entries.ts';

const tables = suite('hash table');
const KEYS_EVER = IS_LONG ? 2_000_000 : 200_000;

tables('spreads common kinds of keys over the shards', () => {
  const usual: Readonly<Record<string, (i: number) => unknown>> = {
    numbers: (i) => i,
    fractions: (i) => i / 7,
    microseconds: (i) => 1_767_225_600_000_000 + i,
    'large numbers': (i) => 2 ** 52 + i,
    texts: (i) => `user:${i}`,
    bigints: (i) => BigInt(i) * 10n ** 20n,
  };
  for (const [name, keyOf] of Object.entries(usual)) {
    const sizes = new Map<number, number>();
    for (let i = 0; i < 100_000; i++) {
      const shard = shardOf(keyOf(i));
      sizes.set(shard, (sizes.get(shard) ?? 0) + 1);
    }
    // With an even distribution, each shard would have 391 keys.
    assert.ok(Math.max(...sizes.values()) < 4000, `${name}: ${Math.max(...sizes.values())}`);
  }
});

tables('stays compact when a few keys remain among many that are deleted', () => {
  const table = new HashTable<number, number>();
  for (let key = 0; key < KEYS_EVER; key++) {
    table.set(key, key, 0);
    if (key >= 100 && (key - 100) % 5000 !== 0) table.delete(key - 100);
  }
  assert.is(table.size, 100 + KEYS_EVER / 5000);
  assert.is([...table].length, table.size);
  assert.ok(
    table.entriesAndTombstones <= 3 * 4096,
    `${table.entriesAndTombstones} entries and tombstones`,
  );
});

tables(
  'skips long runs of tombstones, but not entries that a cursor sees or a rollback restores',
  () => {
    const table = new HashTable<number, number>();
    const keys = () => mapCursor(table.cursor(Number), ({ key }) => key);
    const all = [...Array(3000).keys()];
    for (const key of all) table.set(key, key, 0);
    const before = keys();
    const left = [1023, 2048];
    const undo: (() => void)[] = [];
    table.undo = undo;
    for (const key of all) if (!left.includes(key)) table.delete(key);
    assert.equal([[...keys()], [...before]], [left, all]);
    for (const step of undo.reverse()) step();
    table.undo = undefined;
    for (const key of all) if (key % 512 !== 7) table.delete(key);
    assert.equal(
      [...keys()],
      all.filter((key) => key % 512 === 7),
    );
  },
);

tables.run();
