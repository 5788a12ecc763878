/**
 * The stores of commits 990de44e and 18a8d578 open with all their contents. In each, one process wrote before
 * a vacuum and another after it, and both were killed (formats/README.md).
 */
import { deepStrictEqual } from 'node:assert';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { verifyStore } from './verify-store.ts';

const ROOT = findRoot(import.meta.dirname);
const FOLDER = join(ROOT, 'cli/store-tools/formats');
const WRITERS = [0, 1];
const ROWS = 24_000;
/** The numbers of the rows in each table. Each writer deleted the row with its own number. */
const REMAINING = [...Array(ROWS).keys()].slice(WRITERS.length);
/** The numbers of the jobs, the queued items and the values in the log. */
const ITEMS = [...Array(1000).keys()];

/** The values that the writers recorded before they were killed. */
interface Facts {
  /** For each writer, the deadline of its key in the map. */
  readonly expiresAt: number[];
  /** For each writer, the due time of its cron job. */
  readonly dueAt: number[];
}

/** The additional facts of 18a8d578, about transactions that shared rounds. */
interface RoundFacts {
  /** The range of the transactions in the log. */
  readonly from: number;
  readonly to: number;
  readonly acknowledged: Addition[];
}

/** A transaction added its number to the sum under a key, which was `before` until then. */
type Addition = [number: number, key: number | string, before: number];
type Row = ReturnType<typeof rowOf>;

const released = suite('released vacuumed store');

function rowOf(i: number) {
  const text = 'row '.repeat(i % 5000 === 0 ? 50_000 : 50);
  return { i, tags: [`a${i % 10}`, `b${i % 7}`], when: new Date(i), text };
}

async function checkIndexedMap(tango: Tango, facts: Facts): Promise<void> {
  const indexes = {
    rest: { by: (row: Row) => row.i % 100, version: 1 },
    tag: { each: (row: Row) => row.tags, version: 1 },
  };
  const map = await tango.map<string, Row>('map', { indexes });
  const expected = new Map(REMAINING.map((i) => [`key ${(i * 7919) % ROWS}`, rowOf(i)]));
  for (const writer of WRITERS) {
    expected.set(`${writer}`, rowOf(ROWS + writer));
    assert.is(map.expiresAt(`${writer}`), facts.expiresAt[writer]);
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

async function checkJobs(tango: Tango, facts: Facts): Promise<void> {
  const jobs = await tango.jobs('jobs');
  assert.equal(
    jobs
      .list('waiting')
      .filter(({ key }) => !key.endsWith('cron'))
      .map(({ key, data }) => [key, data]),
    ITEMS.map((i) => [`job ${i}`, i]),
  );
  for (const writer of WRITERS) assert.is(jobs.get(`${writer} cron`)?.dueAt, facts.dueAt[writer]);
}

/** Checks that exactly the acknowledged transactions took effect, in a serial order. */
async function checkRounds(tango: Tango, { from, to, acknowledged }: RoundFacts): Promise<void> {
  const trail = [...(await tango.list<Addition>('trail'))];
  deepStrictEqual(
    trail.toSorted(([a], [b]) => a - b),
    acknowledged,
  );
  const notes = await tango.map('notes', { values: 'log' });
  deepStrictEqual(
    [...notes],
    trail.map(([i]) => [i, rowOf(i)]),
  );
  const sums = new Map<number | string, number>();
  for (const [i, key, before] of trail) {
    assert.is(before, sums.get(key) ?? 0);
    sums.set(key, before + i);
  }
  deepStrictEqual([...(await tango.map('sums'))], [...sums]);
  const operations: unknown[] = [];
  for await (const { updates } of tango.changes({ from, to, objects: ['trail'] })) {
    operations.push(updates.find(({ object }) => object === 'trail')?.operation);
  }
  deepStrictEqual(
    operations,
    trail.map((addition) => ({ append: [addition] })),
  );
}

async function checkFailedJob(tango: Tango): Promise<void> {
  const failed = (await tango.jobs('failing')).list('failed');
  assert.equal(
    failed.map(({ error }) => error),
    ['Error: no route'],
  );
  assert.match(failed[0].stack ?? '', 'at sendMail (mail.js:1:1)');
}

async function checkStore(commit: string, processes: boolean): Promise<void> {
  const [folder, directory] = [join(FOLDER, commit), temporaryDirectory()];
  const facts = JSON.parse(readFileSync(join(folder, 'facts.json'), 'utf8'));
  writeFileSync(join(directory, 'log'), gunzipSync(readFileSync(join(folder, 'killed.log.gz'))));
  cpSync(join(folder, 'processes'), join(directory, 'processes'), { recursive: true });
  assert.match(await verifyStore(directory), /^ok: /);
  // Open the original store first, then reopen it from the checkpoint that this version wrote.
  for (const isOriginal of [true, false]) {
    await using tango = await open({ directory, processes });
    if (commit === '18a8d578') {
      await checkRounds(tango, facts);
      await checkFailedJob(tango);
    }
    await checkIndexedMap(tango, facts);
    await checkOtherCollections(tango);
    await checkJobs(tango, facts);
    const queue = await tango.queue('queue');
    if (isOriginal) await tango.checkpoint();
    else assert.equal(await tango.transact(() => ITEMS.map(() => queue.shiftSync())), ITEMS);
  }
}

for (const commit of ['990de44e', '18a8d578']) {
  for (const processes of [false, true]) {
    released(`${commit}: tables, indexes and jobs, with processes=${processes}`, () =>
      checkStore(commit, processes),
    );
  }
}

released.run();
