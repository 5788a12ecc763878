/** Checks that a key retains neither other parts of its table, nor the text that it was sliced from. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import type { TangoSortedMap } from '../map/tango-sorted-map.ts';
import { makeTable } from '../testing/interims/interim-store.ts';
import { heapBytes } from '../testing/support/heap-bytes.ts';
import { MAP_KINDS, openMap } from '../testing/support/map-kinds.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite('retained keys');
const [ENTRIES, READS] = [60, 3000];

type Items = TangoSortedMap<unknown, { group: number; text: string }>;

/** Each key needs about half of its limit. A slice would retain 300 bytes of keys, or a window of 1 KiB. */
const KEYS: Record<string, [keyOf: (n: number) => unknown, bytesMax: number]> = {
  'a short string': [(n) => `${n}`.padStart(30, '0'), 200],
  'a long string': [(n) => `${n}`.padStart(100, '0'), 350],
  'an array': [(n) => ['a bucket with a long name', `${n}`.padStart(70, '0'), 1], 550],
};

/** Each returns the second key. The first value has then moved the text window. */
const READERS: Record<string, (map: Items) => unknown> = {
  entries: (map) => map.entries().drop(1).next().value![0],
  range: (map) => map.range({ limit: 2 }).drop(1).next().value![0],
  keys: (map) => map.keys({ index: 'group', equals: 0 }).drop(1).next().value,
};

/** Returns the heap usage for each result of `read`. */
function bytesOfEach(read: () => unknown): number {
  // The first calls allocate compiled code.
  for (let i = 0; i < READS; i++) read();
  const before = heapBytes();
  const results = Array.from({ length: READS }, read);
  return (heapBytes() - before) / results.length;
}

for (const [kind, [keyOf, bytesMax]] of Object.entries(KEYS)) {
  test(`${kind} retains nothing of the entries around it`, async () => {
    const tango = await logs.openWithThreads();
    const map: Items = await tango.sortedMap('items', { indexes: { group: 'group' } });
    for (let n = 0; n < ENTRIES; n++)
      map.setSync(keyOf(n), { group: Math.floor(n / 10), text: '.'.repeat(100) });
    await makeTable(tango);
    for (const [name, read] of Object.entries(READERS)) {
      deepEqual(read(map), keyOf(1));
      const bytes = bytesOfEach(() => read(map));
      ok(bytes < bytesMax, `${name}: bytes=${bytes}`);
    }
  });
}

for (const kind of MAP_KINDS) {
  test(`a key of a ${kind} retains nothing of the string that its writer sliced it from`, async () => {
    const [keys, requestBytes] = [200, 50_000];
    const map = await openMap(await logs.openWithThreads({ compaction: false }), kind, {});
    const before = heapBytes();
    for (let n = 0; n < keys; n++) {
      const request = Buffer.from(`${n}`.padStart(30, '0').padEnd(requestBytes)).toString();
      map.setSync(request.slice(0, 30), n);
    }
    // Evict these changes from the cache of recent entries.
    for (let n = 0; n < 2000; n++) map.setSync(0, n);
    equal(map.size, keys + 1);
    const bytes = (heapBytes() - before) / keys;
    ok(bytes < requestBytes / 4, `bytes=${bytes}`);
  });
}

test.run();
