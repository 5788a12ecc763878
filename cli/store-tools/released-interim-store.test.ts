/**
 * The stores of commit afcbd622 open with all their contents. One has two interim checkpoints, and its
 * process was killed. The other is its backup without history (formats/README.md).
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
import { tableViewOf } from '../../tango-objects/testing/support/file-tables.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { verifyStore } from './verify-store.ts';

type Row = ReturnType<typeof rowOf>;
type Entry = [key: string, row: Row];
type Rows = TangoMap<string, Row> | TangoSortedMap<string, Row>;
type StoreName = 'killed' | 'backup';

const ROOT = findRoot(import.meta.dirname);
const FOLDER = join(ROOT, 'cli/store-tools/formats/afcbd622');
const ROWS = 30_000;
/** The number of changes in each round: the table, two interim checkpoints, and the end of the log. */
const ROUNDS = [ROWS, 9000, 3000, 50];
const JOBS = 40;
const { model, deleted } = replayRounds();
const INSERTED: Entry[] = [...model];
const SORTED = INSERTED.toSorted(([a], [b]) => (a < b ? -1 : 1));
const indexes = { rest: 'at.rest', tag: { each: 'tags' } } as const;
const cacheBytes = 2 ** 20;

const released = suite('released interim store');

function rowOf(i: number, round: number) {
  const [tags, text] = [[`a${i % 10}`, `é${round}`], 'row '.repeat(80)];
  return { i, round, at: { rest: (i + round) % 100 }, tags, text };
}

/** Repeats the changes that each map has received. */
function replayRounds() {
  const [model, deleted] = [new Map<string, Row>(), new Set<string>()];
  for (const [round, count] of ROUNDS.entries()) {
    for (let n = 0; n < count; n++) {
      const i = round === 0 ? n : (n * (2 * round + 5) + round) % (ROWS + 500);
      const key = i < ROWS ? `key ${(i * 7919) % ROWS}` : `new ${i}`;
      if (round === 0 || n % 11 !== 0) model.set(key, rowOf(i, round));
      else if (model.delete(key)) deleted.add(key);
    }
  }
  return { model, deleted };
}

function unpackStore(name: StoreName): string {
  const directory = temporaryDirectory();
  const log = brotliDecompressSync(readFileSync(join(FOLDER, `${name}.log.br`)));
  writeFileSync(join(directory, 'log'), log);
  if (name === 'killed') copyFileSync(join(FOLDER, 'lock'), join(directory, 'lock'));
  return directory;
}

function checkMap(map: Rows, expected: Entry[]): void {
  const where = (matches: (row: Row) => boolean) => expected.filter(([, row]) => matches(row));
  deepStrictEqual([...map], expected);
  for (const key of deleted) deepStrictEqual(map.get(key), model.get(key));
  for (const rest of [0, 1, 99]) {
    deepStrictEqual(
      map.find('rest', rest),
      where((row) => row.at.rest === rest),
    );
  }
  for (const round of [1, 2, 3]) {
    deepStrictEqual(
      [...map.keys({ index: 'tag', equals: `é${round}` })],
      where((row) => row.round === round).map(([key]) => key),
    );
  }
}

async function checkObjects(tango: Tango): Promise<void> {
  checkMap(await tango.map<string, Row>('map', { indexes }), INSERTED);
  checkMap(await tango.sortedMap<string, Row>('sorted', { indexes }), SORTED);
  const jobs = await tango.jobs('jobs');
  assert.is(jobs.stats().waiting, JOBS);
  for (let i = 0; i < JOBS; i++) {
    const job = jobs.get(`job ${i}`);
    assert.equal([job?.data, job?.group], [i, `g${i % 3}`]);
  }
}

for (const name of ['killed', 'backup'] as const) {
  released(`${name} passes verification`, async () => {
    assert.match(await verifyStore(unpackStore(name)), /^ok: /);
  });
}

released('loads the interim checkpoints instead of playing their changes', async () => {
  const directory = unpackStore('killed');
  await using tango = await open({ directory, cacheBytes, compaction: false });
  await tango.map('map', { indexes });
  assert.ok(tableViewOf(tango, 'map').levels.length > 1, 'the table has deltas');
});

for (const [name, options] of [
  ['killed', {}],
  ['killed', { cacheBytes }],
  ['backup', { cacheBytes, processes: true }],
] as const) {
  released(`${name} opens with all its contents: ${JSON.stringify(options)}`, async () => {
    const directory = unpackStore(name);
    // Open the original store first, then reopen it from the checkpoint that this version wrote.
    for (const isOriginal of [true, false]) {
      await using tango = await open({ directory, ...options });
      await checkObjects(tango);
      if (isOriginal) await tango.checkpoint();
    }
  });
}

released.run();
