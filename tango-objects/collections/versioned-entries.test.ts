/** Compares KeyedMap and SortedEntries with a Map, under deadlines, nested speculation and old cursors. */
import { deepStrictEqual } from 'node:assert';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import type { Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { amount, SEED } from '../../shared-memory/testing/amounts.ts';
import { compareKeys } from './key-order.ts';
import { KeyedMap } from './keyed-map.ts';
import { RangeCursor } from './range-cursor.ts';
import { SortedEntries } from './sorted-entries.ts';
import { type Cursor, NEVER, type VersionedEntries } from './versioned-entries.ts';

const versioned = suite('versioned entries');
const RUNS = amount('RUNS', { short: 3, long: 30 });
const STEPS = 5000;
const TIMES = 100;

type Row = readonly [key: number, value: number, version: number, deadline: number];
type Entries = VersionedEntries<number, number>;

function rowsOf(cursor: Cursor<number, number>, now = -1): Row[] {
  const rows: Row[] = [];
  while (cursor.advance(now))
    rows.push([cursor.key, cursor.value, cursor.version, cursor.deadline]);
  return rows;
}

function run(entries: Entries, random: Random, keys: number): void {
  let model = new Map<number, Row>();
  const rows = (): Row[] =>
    entries instanceof KeyedMap
      ? [...model.values()]
      : [...model.values()].sort((a, b) => a[0] - b[0]);
  // In the first half all deadlines increase, so that whole slabs and nodes become due together.
  const deadlineAt = (step: number): number => {
    if (step < STEPS / 2) return Math.floor((step * TIMES) / STEPS);
    return random.chance(0.5) ? random.below(TIMES) : NEVER;
  };
  const speculations: [Undo, typeof model][] = [];
  const cursors: [Cursor<number, number>, Row[]][] = [];
  for (let step = 0; step < STEPS; step++) {
    const key = random.below(keys);
    const what = random.below(1000);
    // The map grows, shrinks, and grows again.
    if (what < (step > 1500 && step < 4000 ? 150 : 850)) {
      const row: Row = [key, -step, step, deadlineAt(step)];
      entries.set(...row);
      model.set(key, row);
    } else if (what < 950) assert.is(entries.delete(key), model.delete(key));
    else if (what < 958) speculations.push([entries.tryOut(), new Map(model)]);
    else if (what < 965 && speculations.length > 1) speculations.pop()?.[0].keep?.();
    else if (what < 980) {
      speculations.at(-1)?.[0]();
      model = speculations.pop()?.[1] ?? model;
    } else if (what < 987) cursors.push([entries.cursor(), rows()]);
    else if (what < 995) checkDue(entries, rows(), random.below(TIMES));
    else if (what === 995 && speculations.length > 0) {
      entries.clear();
      model.clear();
    } else if (entries instanceof SortedEntries) {
      const all = rows();
      checkRange(entries, all, random, keys);
      const from = random.below(all.length + 1);
      const to = Math.min(all.length, from + random.below(60));
      entries.deleteRanks(from, to);
      for (const [gone] of all.slice(from, to)) model.delete(gone);
    }
    const row = [key, entries.get(key), entries.version(key), entries.deadline(key)];
    assert.equal(row, model.get(key) ?? [key, undefined, undefined, NEVER]);
    assert.is(entries.size, model.size);
  }
  for (const [cursor, then] of cursors) {
    const now = random.chance(0.5) ? -1 : random.below(TIMES / 2);
    assert.equal(
      rowsOf(cursor, now),
      then.filter((row) => row[3] > now),
    );
  }
}

function checkDue(entries: Entries, rows: Row[], now: number): void {
  const due = rows.filter((row) => row[3] <= now).map(([key]) => key);
  deepStrictEqual(entries.due(now, 3), due.slice(0, 3));
  deepStrictEqual(entries.due(now, NEVER), due);
  assert.ok(entries.earliest <= Math.min(...rows.map((row) => row[3])));
  assert.is(entries.earliest > now, due.length === 0);
}

function checkRange(
  entries: SortedEntries<number, number>,
  rows: Row[],
  random: Random,
  keys: number,
): void {
  const [gt, target, lte] = [0, 1, 2].map(() => random.below(keys)).sort((a, b) => a - b);
  assert.is(
    entries.rank(target) ?? -1,
    rows.findIndex(([key]) => key === target),
  );
  for (const reverse of [false, true]) {
    const some = rows.filter(([key]) => key > gt && key <= lte);
    if (reverse) some.reverse();
    const cursor = new RangeCursor<number, number>(entries.root, { gt, lte, reverse });
    assert.is(cursor.remaining, some.length);
    const [now, offset] = [random.below(TIMES), random.below(some.length + 1)];
    cursor.skipLive(offset, now);
    assert.is(
      cursor.advance(now) ? cursor.key : undefined,
      some.filter((row) => row[3] > now)[offset]?.[0],
    );
    cursor.seek(target);
    assert.equal(
      rowsOf(cursor),
      some.filter(([key]) => (reverse ? key <= target : key >= target)),
    );
  }
}

const KINDS: Record<string, () => Entries> = {
  keyed: () => new KeyedMap(100),
  sorted: () => new SortedEntries<number, number>(compareKeys, 4),
};

for (const [kind, make] of Object.entries(KINDS)) {
  versioned(`${kind} entries match a Map, and cursors match its earlier states`, () => {
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      try {
        run(make(), new Random(seed), [10, 200, 1200][seed % 3]);
      } catch (error) {
        throw new Error(`again with: SEED=${seed} RUNS=1 node ${process.argv[1]}\n${error}`);
      }
    }
  });
}

versioned('a rollback drops the speculative key objects and restores the original ones', () => {
  const entries = new KeyedMap<number[], number>();
  const rollBack = (change: () => void): void => {
    const undo = entries.tryOut();
    change();
    undo();
  };
  const key = [1];
  rollBack(() => entries.set([1], 1));
  entries.set(key, 1, 0, 0);
  for (const change of [() => {}, () => entries.delete([1]), () => entries.clear()]) {
    rollBack(change);
    assert.is(entries.due(0, 1)[0], key);
  }
});

versioned.run();
