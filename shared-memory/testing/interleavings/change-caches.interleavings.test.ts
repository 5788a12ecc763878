/** The caches of the changes since a table (protocol.md#shared-changes), with a kill at every step. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IndexValueCache, NOT_CACHED } from '../../index-value-cache.ts';
import { SharedRows } from '../../shared-rows.ts';
import { SEED } from '../amounts.ts';
import { explore, sample } from './explorer.ts';
import type { Program, StateView } from './machine.ts';
import { note } from './thread-history.ts';

const test = suite('change cache interleavings');
const NAMES = ['a', 'b', 'c'];
/** A cache of up to this size has one bucket, so all of its slots collide. */
const ONE_BUCKET_BYTES = 256;

/** Creates one thread for each input. A thread receives its input and its name. */
function threadsOf<T>(
  inputs: readonly T[],
  run: (input: T, name: string) => unknown,
): Program['threads'] {
  return Object.fromEntries(inputs.map((input, i) => [NAMES[i], () => run(input, NAMES[i])]));
}

/** Returns the input and the result of each thread that has not been killed. */
function survivors<T>(state: StateView, inputs: readonly T[]): [T, unknown][] {
  return inputs.flatMap((input, i): [T, unknown][] => {
    const thread = state.thread(NAMES[i]);
    return thread.state === 'ended' ? [[input, thread.outcome]] : [];
  });
}

/** Finds or publishes the list of the update at `position`, as an index does, and checks its content. */
function listAt(memory: Uint8Array, position: number): number {
  const cache = new IndexValueCache(memory);
  const [slot, value] = [cache.lookUp(0, position, 0, 0), String(position)];
  const list = cache.listOf(slot) || cache.publish(slot, position, [value], [value]);
  if (list === NOT_CACHED) return list;
  const rows = cache
    .rowsOf(list)
    .map((row) => [cache.entryOf(row), cache.texts.compare(row, value)]);
  assert.equal(rows, [[position, 0]], 'a list is complete, and belongs to its update');
  return list;
}

/** A check must not change the memory, so a later thread runs on a copy. */
function copyOf(memory: Uint8Array): Uint8Array {
  return memory.slice(0, memory.length);
}

function indexing(positions: readonly number[], bytes = ONE_BUCKET_BYTES): Program {
  const memory = new Uint8Array(new SharedArrayBuffer(bytes));
  return {
    threads: threadsOf(positions, (position) => listAt(memory, position)),
    atEnd(state) {
      const later = positions.map((position) => listAt(copyOf(memory), position));
      const hasSpace = bytes === ONE_BUCKET_BYTES;
      if (hasSpace) assert.not(later.includes(NOT_CACHED), 'a dead thread blocks no update');
      for (const [position, list] of survivors(state, positions)) {
        if (hasSpace || list !== NOT_CACHED)
          assert.is(list, later[positions.indexOf(position)], 'all threads use the first list');
      }
    },
  };
}

for (const [name, positions, bytes] of [
  ['one update', [1, 1], ONE_BUCKET_BYTES],
  ['two updates in one bucket', [1, 2], ONE_BUCKET_BYTES],
  ['two updates, with space for one slot', [1, 2], 56],
  ['two updates, with space for one list', [1, 2], 84],
] as const) {
  test(`two threads index ${name}`, () => {
    explore(`values: ${name}`, () => indexing(positions, bytes), { kills: 1 });
  });
}

test('three threads index two updates', () => {
  sample('values: three threads', () => indexing([1, 2, 1]), {
    seed: SEED,
    executions: 100,
    kills: 2,
  });
});

function naming(names: readonly string[]): Program {
  const memory = new Uint8Array(new SharedArrayBuffer(ONE_BUCKET_BYTES));
  return {
    threads: threadsOf(names, (name) => new IndexValueCache(memory).numberOf(name)),
    atEnd(state) {
      const later = new IndexValueCache(copyOf(memory));
      assert.equal(
        names.map((name) => later.numberOf(name)).sort(),
        [0, 1],
        'names differ in number',
      );
      for (const [name, number] of survivors(state, names))
        assert.is(number, later.numberOf(name), 'all threads have the same number for a name');
    },
  };
}

test('two threads number different indexes', () => {
  explore('values: names', () => naming(['x', 'y']), { kills: 1 });
});

/** The explorer does not watch a Buffer. */
function bytesOf({ bytes }: SharedRows): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Reads to the end of the list, and returns the lengths. A row starts and ends with its length. */
function readRows(rows: SharedRows): number[] {
  const [bytes, lengths] = [bytesOf(rows), [] as number[]];
  while (rows.hasRow()) {
    const { start } = rows;
    const length = bytes[start];
    rows.advance();
    assert.equal(
      [rows.start - start, bytes[rows.start - 1]],
      [length, length],
      'a row is complete',
    );
    lengths.push(length);
  }
  return lengths;
}

function tryAppend(rows: SharedRows, length: number): boolean {
  readRows(rows);
  if (!rows.tryReserve(length)) return false;
  const bytes = bytesOf(rows);
  bytes[rows.start] = bytes[rows.start + length - 1] = length;
  rows.publish();
  return true;
}

function appending(
  lengths: readonly (readonly number[])[],
  bytes: number,
  hasSpace: boolean,
): Program {
  const memory = new Uint8Array(new SharedArrayBuffer(bytes));
  return {
    threads: threadsOf(lengths, (own) => {
      const rows = new SharedRows(memory);
      for (const length of own) if (tryAppend(rows, length)) note(length);
    }),
    atEnd(state) {
      const later = new SharedRows(copyOf(memory));
      const published = lengths.flatMap((_, i) => state.thread(NAMES[i]).notes);
      assert.equal(readRows(later).sort(), published.sort(), 'exactly the published rows are read');
      if (hasSpace) assert.ok(tryAppend(later, 2), 'a dead thread blocks no row');
    },
  };
}

for (const [name, lengths, bytes, hasSpace] of [
  ['one row each', [[2], [3], [4]], 512, true],
  [
    'two rows each',
    [
      [2, 3],
      [4, 5],
    ],
    512,
    true,
  ],
  ['more rows than the list has words', [[2, 3], [4]], 128, false],
  ['more bytes than the list has', [[60], [61]], 128, false],
] as const) {
  test(`threads append ${name}`, () => {
    explore(`rows: ${name}`, () => appending(lengths, bytes, hasSpace), { kills: 2 });
  });
}

test.run();
