/**
 * The store of commit 73559ba4 opens with all its contents, including its stored indexes. One process wrote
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
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { verifyStore } from './verify-store.ts';

type Row = ReturnType<typeof rowOf>;
type Entry = [key: string, row: Row];

const ROOT = findRoot(import.meta.dirname);
const FOLDER = join(ROOT, 'cli/store-tools/formats/73559ba4');
const LOG = brotliDecompressSync(readFileSync(join(FOLDER, 'killed.log.br')));
const ROWS = 24_000;
/** The entries of each map. After the vacuum, the writer deleted row 0, replaced row 1 and added a row. */
const INSERTED: Entry[] = [
  [keyOf(1), rowOf(ROWS + 2)],
  ...[...Array(ROWS).keys()].slice(2).map((i): Entry => [keyOf(i), rowOf(i)]),
  ['new', rowOf(ROWS + 1)],
];
const SORTED = INSERTED.toSorted(([a], [b]) => (a < b ? -1 : 1));
/** The numbers of the jobs and of the nodes in the namespace. */
const ITEMS = [...Array(1000).keys()];

const released = suite('released indexed store');

function keyOf(i: number): string {
  return `key ${(i * 7919) % ROWS}`;
}

function rowOf(i: number) {
  const text = 'row '.repeat(i % 5000 === 0 ? 50_000 : 50);
  return { i, tags: [`a${i % 10}`, `é${i % 7}`], when: new Date(i), text };
}

function unpackStore(): string {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'log'), LOG);
  copyFileSync(join(FOLDER, 'lock'), join(directory, 'lock'));
  return directory;
}

async function checkMaps(tango: Tango, isOriginal: boolean): Promise<void> {
  let calls = 0;
  function counted<Value>(value: Value): Value {
    calls++;
    return value;
  }
  const stored = { version: 1, stored: true };
  const indexes = {
    rest: { by: (row: Row) => counted(row.i % 100), ...stored },
    tag: { each: (row: Row) => counted(row.tags), ...stored },
    pair: { by: (row: Row) => counted([row.tags[0], row.when]), ...stored },
  };
  checkMap(await tango.map<string, Row>('map', { indexes }), INSERTED);
  checkMap(await tango.sortedMap<string, Row>('sorted', { indexes }), SORTED);
  // The original indexes have no checksum of their functions.
  assert.is(calls >= ROWS / 2, isOriginal, `the indexes are rebuilt once: calls=${calls}`);
}

function checkMap(
  map: TangoMap<string, Row> | TangoSortedMap<string, Row>,
  expected: Entry[],
): void {
  const withRest = (divisor: number, rest: number) =>
    expected.filter(([, { i }]) => i % divisor === rest);
  deepStrictEqual([...map], expected);
  for (const rest of [0, 1, 2]) deepStrictEqual(map.find('rest', rest), withRest(100, rest));
  deepStrictEqual(
    [...map.keys({ index: 'tag', equals: 'é3' })],
    withRest(7, 3).map(([key]) => key),
  );
  deepStrictEqual(map.find('pair', ['a7', new Date(77)]), [[keyOf(77), rowOf(77)]]);
  assert.is(map.count({ index: 'pair', prefix: ['a1'] }), withRest(10, 1).length);
}

async function checkJobsAndNodes(tango: Tango): Promise<void> {
  const jobs = await tango.jobs('jobs');
  const tree = await tango.namespace('tree');
  for (const i of ITEMS) {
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
      await checkMaps(tango, isOriginal);
      await checkJobsAndNodes(tango);
      if (isOriginal) await tango.checkpoint();
    }
  });
}

released.run();
