/**
 * A store that two processes of commit 990de44e shared opens with all its contents. One process wrote before
 * a vacuum and the other after it, and both were killed (formats/README.md).
 */
import { deepStrictEqual } from 'node:assert';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { verifyStore } from './verify-store.ts';

const ROOT = findRoot(dirname(fileURLToPath(import.meta.url)));
const FOLDER = join(ROOT, 'cli/store-tools/formats/990de44e');
const WRITERS = [0, 1];
const ROWS = 24_000;
/** The numbers of the rows in each table. Each writer deleted the row with its own number. */
const REMAINING = [...Array(ROWS).keys()].slice(WRITERS.length);
/** The numbers of the jobs, the queued items and the values in the log. */
const ITEMS = [...Array(1000).keys()];

/** For each writer, the deadline of its key in the map and the due time of its cron job. */
const FACTS: { readonly expiresAt: number[]; readonly dueAt: number[] } = JSON.parse(
  readFileSync(join(FOLDER, 'facts.json'), 'utf8'),
);

type Row = ReturnType<typeof rowOf>;

const released = suite('released vacuumed store');

function rowOf(i: number) {
  const text = 'row '.repeat(i % 5000 === 0 ? 50_000 : 50);
  return { i, tags: [`a${i % 10}`, `b${i % 7}`], when: new Date(i), text };
}

async function checkIndexedMap(tango: Tango): Promise<void> {
  const indexes = {
    rest: { by: (row: Row) => row.i % 100, version: 1 },
    tag: { each: (row: Row) => row.tags, version: 1 },
  };
  const map = await tango.map<string, Row>('map', { indexes });
  const expected = new Map(REMAINING.map((i) => [`key ${(i * 7919) % ROWS}`, rowOf(i)]));
  for (const writer of WRITERS) {
    expected.set(`${writer}`, rowOf(ROWS + writer));
    assert.is(map.expiresAt(`${writer}`), FACTS.expiresAt[writer]);
  }
  deepStrictEqual([...map], [...expected]);
  const keysWhere = (matches: (row: Row) => boolean) =>
    [...expected].flatMap(([key, row]) => (matches(row) ? key : [])).sort();
  assert.equal(
    [...map.keys({ index: 'rest', equals: 1 })].sort(),
    keysWhere(({ i }) => i % 100 === 1),
  );
  assert.equal(
    [...map.keys({ index: 'tag', equals: 'b3' })].sort(),
    keysWhere(({ tags }) => tags.includes('b3')),
  );
}

async function checkOtherCollections(tango: Tango): Promise<void> {
  deepStrictEqual(
    [...(await tango.sortedMap('sorted'))],
    REMAINING.map((i) => [Buffer.of(i >> 8, i & 255), rowOf(i)]),
  );
  deepStrictEqual(
    [...(await tango.set('set'))],
    REMAINING.map((i) => `${i} ${'member '.repeat(30)}`),
  );
  const blobs = await tango.map('blobs', { values: 'log' });
  for (const i of ITEMS) deepStrictEqual(await blobs.get(i), rowOf(i));
}

async function checkJobs(tango: Tango): Promise<void> {
  const jobs = await tango.jobs('jobs');
  assert.equal(
    jobs
      .list('waiting')
      .filter(({ key }) => !key.endsWith('cron'))
      .map(({ key, data }) => [key, data]),
    ITEMS.map((i) => [`job ${i}`, i]),
  );
  for (const writer of WRITERS) assert.is(jobs.get(`${writer} cron`)?.dueAt, FACTS.dueAt[writer]);
}

for (const processes of [false, true]) {
  released(`990de44e: tables, indexes and jobs, with processes=${processes}`, async () => {
    const directory = temporaryDirectory();
    writeFileSync(join(directory, 'log'), gunzipSync(readFileSync(join(FOLDER, 'killed.log.gz'))));
    cpSync(join(FOLDER, 'processes'), join(directory, 'processes'), { recursive: true });
    assert.match(await verifyStore(directory), /^ok: /);
    // Open the original store first, then reopen it from the checkpoint that this version wrote.
    for (const isOriginal of [true, false]) {
      await using tango = await open({ directory, processes });
      await checkIndexedMap(tango);
      await checkOtherCollections(tango);
      await checkJobs(tango);
      const queue = await tango.queue('queue');
      if (isOriginal) await tango.checkpoint();
      else assert.equal(await tango.transact(() => ITEMS.map(() => queue.shiftSync())), ITEMS);
    }
  });
}

released.run();
