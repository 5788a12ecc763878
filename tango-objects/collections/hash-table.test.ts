import fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { mapCursor } from '../map/versioned-entries.ts';
import { HashTable, shardOf } from './hash-table.ts';

const tables = suite('hash table');
const KEYS_EVER = IS_LONG ? 2_000_000 : 200_000;

/** A phase makes `changes` random changes to `spread` keys. Of every ten changes, `deletes` are deletions. */
interface Phase {
  readonly changes: number;
  readonly spread: number;
  readonly deletes: number;
}

const phases: fc.Arbitrary<Phase[]> = fc.array(
  fc.record({
    changes: fc.integer({ min: 1, max: IS_LONG ? 20_000 : 5000 }),
    spread: fc.constantFrom(10, 1000, 30_000),
    deletes: fc.constantFrom(0, 3, 7, 10),
  }),
  { minLength: 1, maxLength: 6 },
);

const KEYS: readonly ((number: number) => unknown)[] = [
  (number) => `key-${number}`,
  (number) => number - 7,
  (number) => number / 7,
  (number) => BigInt(number) * 2n ** 70n,
  (number) => [Number.NaN, -0, undefined, null, true, '', 'NaN', '0', 'true'][number] ?? number,
];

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

tables('matches a Map under random changes, including the order', () => {
  fc.assert(
    fc.property(phases, fc.constantFrom(...KEYS), fc.nat(), (all, keyOf, seed) => {
      const plain = new Map<unknown, number | undefined>();
      const versions = new Map<unknown, number>();
      const table = new HashTable<unknown, number | undefined>();
      let random = seed;
      for (const { changes, spread, deletes } of all) {
        for (let i = 0; i < changes; i++) {
          random = (Math.imul(random, 1_103_515_245) + 12_345) >>> 0;
          const key = keyOf((random >>> 8) % spread);
          const value = i % 3 === 0 ? undefined : i;
          if ((random >>> 4) % 10 < deletes) {
            if (table.delete(key) !== plain.delete(key))
              assert.unreachable(`delete ${String(key)}`);
          } else {
            table.set(key, value, i);
            plain.set(key, value);
            versions.set(key, i);
          }
        }
        assert.is(table.size, plain.size);
        const entries = [...table];
        let i = 0;
        for (const [key, value] of plain) {
          const [at, there, version] = entries[i++];
          const isSame = Object.is(at, key) && there === value;
          if (!isSame || version !== versions.get(key) || version !== table.version(key))
            assert.unreachable(`${String(key)} is out of order`);
          if (table.get(key) !== value || !table.has(key)) assert.unreachable(`get ${String(key)}`);
        }
        assert.is(i, entries.length);
        for (let number = 0; number < 100; number++) {
          const key = keyOf(number);
          assert.equal([table.has(key), table.get(key)], [plain.has(key), plain.get(key)]);
        }
      }
    }),
    { numRuns: IS_LONG ? 25 : 3 },
  );
});

tables('stays compact when a few keys remain among many that are deleted', () => {
  const table = new HashTable<number, number>();
  for (let key = 0; key < KEYS_EVER; key++) {
    table.set(key, key, 0);
    if (key >= 100 && (key - 100) % 5000 !== 0) table.delete(key - 100);
  }
  assert.is(table.size, 100 + KEYS_EVER / 5000);
  assert.is([...table].length, table.size);
  assert.ok(table.entriesAndHoles <= 3 * 4096, `${table.entriesAndHoles} entries and holes`);
});

tables(
  'skips long runs of holes, but not entries that a cursor sees or a rollback restores',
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
