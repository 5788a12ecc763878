/**
 * The store of commit a1257c46 opens with all its contents, including its field indexes. One process wrote
 * before and after a vacuum, and was killed (formats/README.md).
 */
import { deepStrictEqual } from 'node:assert';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import type { TangoMap } from '../../tango-objects/map/tango-map.ts';
import type { TangoSortedMap } from '../../tango-objects/map/tango-sorted-map.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { readsOf } from '../../tango-objects/testing/support/field-indexes.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { verifyStore } from './verify-store.ts';

type Row = ReturnType<typeof rowOf>;
type Entry = [key: string, row: Row];
type Rows = TangoMap<string, Row> | TangoSortedMap<string, Row>;

const ROOT = findRoot(import.meta.dirname);
const FOLDER = join(ROOT, 'cli/store-tools/formats/a1257c46');
const LOG = brotliDecompressSync(readFileSync(join(FOLDER, 'killed.log.br')));
const ROWS = 24_000;
/** The entries of each large map. After the vacuum, row 0 was deleted, row 1 replaced and a row added. */
const INSERTED: Entry[] = [
  [keyOf(1), rowOf(ROWS + 2)],
  ...[...Array(ROWS).keys()].slice(2).map((i): Entry => [keyOf(i), rowOf(i)]),
  ['new', rowOf(ROWS + 1)],
];
const SORTED = INSERTED.toSorted(([a], [b]) => (a < b ? -1 : 1));
/** The numbers of the small map's entries, of the jobs and of the nodes in the namespace. */
const ITEMS = [...Array(1000).keys()];
const indexes = {
  rest: 'at.rest',
  dot: '"a.b"',
  tag: { each: 'tags' },
  pair: ['tags.0', 'when'],
} as const;

const released = suite('released field store');

function keyOf(i: number): string {
  return `key ${(i * 7919) % ROWS}`;
}

function rowOf(i: number) {
  const [tags, text] = [[`a${i % 10}`, `é${i % 7}`], 'row '.repeat(50)];
  return { i, at: { rest: i % 100 }, 'a.b': i % 3, tags, when: new Date(i), text };
}

function unpackStore(): string {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'log'), LOG);
  copyFileSync(join(FOLDER, 'lock'), join(directory, 'lock'));
  return directory;
}

async function checkLargeMaps(tango: Tango): Promise<void> {
  const maps: Rows[] = [];
  const reads = await readsOf('a.b', async () => {
    maps.push(await tango.map<string, Row>('map', { indexes }));
    maps.push(await tango.sortedMap<string, Row>('sorted', { indexes }));
    for (const map of maps) assert.is(map.count({ index: 'dot' }), ROWS);
  });
  assert.ok(reads < ROWS / 2, `the indexes are loaded instead of rebuilt: reads=${reads}`);
  checkLargeMap(maps[0], INSERTED);
  checkLargeMap(maps[1], SORTED);
  assert.is(await tango.dropIndex(maps[0], 'gone'), false, 'the dropped index has not returned');
}

function checkLargeMap(map: Rows, expected: Entry[]): void {
  const withRest = (divisor: number, rest: number) =>
    expected.filter(([, { i }]) => i % divisor === rest);
  deepStrictEqual([...map], expected);
  for (const rest of [0, 1, 2]) deepStrictEqual(map.find('rest', rest), withRest(100, rest));
  deepStrictEqual(map.find('dot', 2), withRest(3, 2));
  deepStrictEqual(
    [...map.keys({ index: 'tag', equals: 'é3' })],
    withRest(7, 3).map(([key]) => key),
  );
  deepStrictEqual(map.find('pair', ['a7', new Date(77)]), [[keyOf(77), rowOf(77)]]);
}

async function checkSmallObjects(tango: Tango): Promise<void> {
  const small = await tango.map<number, Row>('small', { indexes });
  const jobs = await tango.jobs('jobs');
  const tree = await tango.namespace('tree');
  deepStrictEqual(
    [...small],
    ITEMS.map((i) => [i, rowOf(i)]),
  );
  assert.is(small.find('rest', 7).length, ITEMS.length / 100);
  for (const i of ITEMS) {
    assert.is(new Date(small.expiresAt(i) ?? 0).getUTCFullYear(), 2081);
    assert.is(jobs.get(`job ${i}`)?.data, i);
    assert.is(tree.get(`/n${i}`)?.data, i);
  }
  // The result of get() does not include a job's group, but an export does.
  let lines = '';
  for await (const text of tango.export({ objects: ['jobs'] })) lines += text;
  assert.equal(
    lines.match(/(?<="group":")\w+/g),
    ITEMS.map((i) => `g${i % 9}`),
  );
}

released('passes verification', async () => {
  assert.match(await verifyStore(unpackStore()), /^ok: /);
});

for (const options of [{}, { processes: true, cacheBytes: 2 ** 20 }]) {
  released(`opens with all its contents, with options=${JSON.stringify(options)}`, async () => {
    const directory = unpackStore();
    // Open the original store first, then reopen it from the checkpoint that this version wrote.
    for (const isOriginal of [true, false]) {
      await using tango = await open({ directory, ...options });
      await checkLargeMaps(tango);
      await checkSmallObjects(tango);
      if (isOriginal) await tango.checkpoint();
    }
  });
}

released.run();
