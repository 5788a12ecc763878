/**
 * The store of commit e0fbc7f3 opens with all its contents, and so does a restore of its incremental backup.
 * It has large objects of every kind, and its process was killed (formats/README.md).
 */
import { deepStrictEqual } from 'node:assert';
import { copyFileSync, globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { run } from './testing/run-command.ts';
import { verifyStore } from './verify-store.ts';

const FOLDER = join(findRoot(import.meta.dirname), 'cli/store-tools/formats/e0fbc7f3');
/** The elements below this number precede the vacuum. The others are only in the log. */
const CHECKPOINTED = 20_000;
const NUMBERS = [...Array(CHECKPOINTED + 500).keys()];
const FOLDERS = 50;
/** Delayed jobs are due after this time, which is in the year 2065. */
const DELAY_MS = 3e12;

const released = suite('released large store');

const textOf = (i: number) => `${i < CHECKPOINTED ? 0 : 1}:${i} ${'é row '.repeat(40)}`;
const rowOf = (i: number) => ({ i, rest: i % 100, tags: [`a${i % 10}`], text: textOf(i) });

function unpack(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true });
  writeFileSync(to, brotliDecompressSync(readFileSync(from)));
}

function unpackStore(): string {
  const directory = temporaryDirectory();
  unpack(join(FOLDER, 'killed.log.br'), join(directory, 'log'));
  copyFileSync(join(FOLDER, 'lock'), join(directory, 'lock'));
  return directory;
}

async function restoreBackup(): Promise<string> {
  const [cwd, backup] = [join(FOLDER, 'incremental'), temporaryDirectory()];
  for (const file of globSync('*/*.br', { cwd }))
    unpack(join(cwd, file), join(backup, file.replace(/\.br$/, '')));
  const directory = temporaryDirectory();
  const { code, err } = await run('restore', backup, directory);
  assert.equal([code, err], [0, '']);
  return directory;
}

async function checkCollections(tango: Tango): Promise<void> {
  const indexes = { rest: 'rest', tag: { each: 'tags' } } as const;
  const map = await tango.map<string, ReturnType<typeof rowOf>>('map', { indexes });
  const entries = NUMBERS.map((i) => [`key ${i}`, rowOf(i)] as const);
  deepStrictEqual([...map], entries);
  deepStrictEqual(
    map.find('rest', 7),
    entries.filter(([, row]) => row.rest === 7),
  );
  assert.is(map.count({ index: 'tag', equals: 'a3' }), NUMBERS.length / 10);
  deepStrictEqual(
    [...(await tango.map('documents', { values: 'log' }))],
    NUMBERS.map((i) => [i, textOf(i)]),
  );
  deepStrictEqual([...(await tango.list('list'))], NUMBERS);
  deepStrictEqual([...(await tango.queue('queue'))], NUMBERS.map(textOf));
  const ledgers = await tango.ledgers('ledgers');
  const [ledger, ...others] = ledgers.list();
  assert.equal(others, []);
  deepStrictEqual([...ledgers.read(ledger)].map(String), NUMBERS.map(String));
}

async function checkJobs(tango: Tango): Promise<void> {
  const jobs = await tango.jobs('jobs');
  for (const i of NUMBERS) {
    const { data, group, dueAt } = jobs.get(`job ${i}`)!;
    deepStrictEqual(
      [data, group, dueAt! > DELAY_MS],
      [textOf(i), i % 5 === 0 ? `g${i % 7}` : undefined, i % 4 === 0],
    );
  }
  // Each job has the priority i % 3, and `list` returns the highest priority first.
  deepStrictEqual(
    jobs.list('waiting').flatMap(({ key }) => (key === 'cron' ? [] : Number(key.slice(4)) % 3)),
    NUMBERS.map((i) => i % 3).sort((a, b) => b - a),
  );
  assert.match(jobs.get('failed')?.error ?? '', 'on purpose');
  const cron = jobs.get('cron');
  assert.equal([cron?.cron, cron?.timeZone], ['0 3 * * *', 'Europe/Berlin']);
}

/** Checks the nodes, and creates a sequential node. `added` is the number of earlier checks. */
async function checkNamespace(tango: Tango, added: number): Promise<void> {
  const nodes = await tango.namespace('nodes');
  for (const i of NUMBERS) {
    const node = nodes.get(`/d${i % FOLDERS}/n${i}`);
    deepStrictEqual([node?.data, node?.stat.version], i < 2 ? ['changed', 1] : [textOf(i), 0]);
  }
  assert.equal(
    nodes.children('/d0').filter((name) => name.startsWith('s-')),
    ['s-0000000400', 's-0000000411'],
  );
  assert.is(await nodes.create('/d1/s-', 0, { sequential: true }), `/d1/s-000000041${added}`);
}

for (const [name, create] of [
  ['the store', unpackStore],
  ['a restore of the incremental backup', restoreBackup],
] as const) {
  released(`${name} opens with all its contents`, async () => {
    const directory = await create();
    assert.match(await verifyStore(directory), /^ok: /);
    // Open the original store first, then reopen it from the checkpoint that this version wrote.
    for (const pass of [0, 1]) {
      await using tango = await open({ directory });
      await checkCollections(tango);
      await checkJobs(tango);
      await checkNamespace(tango, pass);
      if (pass === 0) await tango.checkpoint();
    }
  });
}

released.run();
