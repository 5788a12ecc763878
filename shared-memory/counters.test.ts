import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateCounters, CounterTable } from './counters.ts';
import { CACHE_LINE_BYTES } from './words.ts';

const NAMES = ['appends', 'fills', 'queueLength'] as const;
const THREADS = 3;

const counters = suite('counters');

function freshBuffer(): SharedArrayBuffer {
  return allocateCounters(NAMES, THREADS);
}

function tableOn(buffer: SharedArrayBuffer): CounterTable<typeof NAMES> {
  return new CounterTable(NAMES, buffer);
}

counters('shows nothing to others before publish, and everything after', () => {
  const buffer = freshBuffer();
  const mine = tableOn(buffer).countersOf(1);
  const APPENDS = mine.index('appends');
  mine.add(APPENDS, 1);
  mine.add(APPENDS, 2);
  assert.equal(tableOn(buffer).read(1), { appends: 0, fills: 0, queueLength: 0 });
  mine.publish();
  assert.equal(tableOn(buffer).read(1), { appends: 3, fills: 0, queueLength: 0 });
});

counters('sums over threads and keeps their records apart', () => {
  const table = tableOn(freshBuffer());
  for (let thread = 0; thread < THREADS; thread++) {
    const own = table.countersOf(thread);
    own.add(own.index('appends'), 10 ** thread);
    own.add(own.index('fills'), 1);
    own.publish();
  }
  assert.equal(table.sum(), { appends: 111, fills: 3, queueLength: 0 });
  assert.equal(table.read(2), { appends: 100, fills: 1, queueLength: 0 });
});

counters('holds values far above 32 bits', () => {
  const table = tableOn(freshBuffer());
  const own = table.countersOf(0);
  own.add(own.index('appends'), Number.MAX_SAFE_INTEGER - 1);
  own.add(own.index('appends'), 1);
  own.publish();
  assert.is(table.read(0).appends, Number.MAX_SAFE_INTEGER);
});

counters('continues at the published values after its thread has died', () => {
  const table = tableOn(freshBuffer());
  const first = table.countersOf(0);
  first.add(first.index('fills'), 5);
  first.publish();
  first.add(first.index('fills'), 100);
  const successor = table.countersOf(0);
  successor.add(successor.index('fills'), 1);
  successor.publish();
  assert.is(table.sum().fills, 6);
});

counters('keeps records of different threads on different pairs of cache lines', () => {
  assert.is(freshBuffer().byteLength, THREADS * 2 * CACHE_LINE_BYTES);
  assert.is(allocateCounters(Array(17).fill('name'), 1).byteLength, 4 * CACHE_LINE_BYTES);
});

counters('rejects threads that have no record', () => {
  const table = tableOn(freshBuffer());
  assert.throws(
    () => table.countersOf(THREADS),
    (error: unknown) => error instanceof RangeError,
  );
  assert.throws(
    () => table.read(-1),
    (error: unknown) => error instanceof RangeError,
  );
});

counters.run();
