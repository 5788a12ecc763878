/**
 * A store that two processes of commit d4e95d9 shared opens with all its contents. Each process wrote one
 * half, named `before` or `after` the checkpoint, and was then killed (formats/README.md).
 */
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { codeOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { verifyStore } from './verify-store.ts';

const ROOT = findRoot(import.meta.dirname);
const FOLDER = join(ROOT, 'cli/store-tools/formats/d4e95d9');
const HALVES = ['before', 'after'];
const ROWS = 24_000;

/** The values that the first process recorded before it was killed. */
const FACTS: {
  /** The first keys of the map. */
  readonly order: string[];
  /** For each half, the deadline of its key in the map. */
  readonly expiresAt: number[];
  /** For each half, the due time of its cron job. */
  readonly dueAt: number[];
} = JSON.parse(readFileSync(join(FOLDER, 'facts.json'), 'utf8'));

class Visits extends TangoObject<number> {
  static readonly typeName = 'visits';
  static readonly version: number = 3;
  #total = 0;
  get total(): number {
    return this.query(() => this.#total);
  }
  protected apply(visits: number): void {
    this.#total += visits;
  }
  protected checkpoint(): unknown {
    return this.#total;
  }
  protected restore(state: unknown): void {
    this.#total = state as number;
  }
}

class EarlierVisits extends Visits {
  static override readonly version = 2;
}

const released = suite('released shared store');

async function checkUpgrades(tango: Tango): Promise<void> {
  const step = async (): Promise<void> => assert.unreachable('a completed step ran again');
  assert.is(await codeOf(() => tango.upgrade({ step1: step })), 'ERR_OLD_VERSION');
  await tango.upgrade({ step1: step, step2: step });
}

async function checkMaps(tango: Tango): Promise<void> {
  const [map, sorted] = [await tango.map('map'), await tango.sortedMap('sorted')];
  assert.equal([map.size, sorted.size], [ROWS, ROWS - 100]);
  assert.equal([...map.keys()].slice(0, FACTS.order.length), FACTS.order);
  for (let i = 0; i < ROWS; i++) {
    const [key, row] = [`key ${(i * 7919) % ROWS}`, { i, text: 'row '.repeat(50) }];
    const isCleared = i >= 500 && i < 700 && i % 100 < 50;
    assert.equal(map.get(key), key === 'key 5' || key === 'key 6' ? undefined : row);
    assert.equal(sorted.get([i]), isCleared ? undefined : row);
  }
  const names = (await tango.objects()).map(({ object }) => object);
  for (const [i, half] of HALVES.entries()) {
    assert.equal([map.get(half), map.expiresAt(half)], [half, FACTS.expiresAt[i]]);
    assert.is((await tango.map(`new ${half}`)).get(1), half);
    assert.equal(
      names.filter((name) => name.endsWith(half)),
      [`new ${half}`],
    );
  }
}

async function checkJobs(tango: Tango): Promise<void> {
  const [jobs, results] = [await tango.jobs('jobs'), await tango.jobs('results')];
  for (const [i, half] of HALVES.entries()) {
    assert.is(jobs.get(`${half} cron`)?.dueAt, FACTS.dueAt[i]);
    assert.equal(await results.result(half), { made: half });
  }
  let lines = '';
  for await (const text of tango.export({ objects: ['jobs'] })) lines += text;
  assert.match(lines, /"queue":\{"paused":true,"concurrency":1[,}]/);
  assert.is(lines.match(/"cron":"0 3 29 2 \*","timeZone":"Europe\/Berlin"/g)?.length, 2);
  for (const option of [
    '"group":"one"',
    '"timeoutMs":60000',
    '"jitter":0.25',
    '"backoffMsMax":5000',
  ])
    assert.is(lines.split(option).length - 1, 4, option);
}

/** Resumes the queue, and returns the keys of its four grouped jobs in the order in which they ran. */
async function runGroup(tango: Tango): Promise<string[]> {
  const jobs = await tango.jobs('jobs');
  const keys: string[] = [];
  const stop = new AbortController();
  const run = ({ key }: { key: string }): void => {
    if (!key.endsWith('cron') && keys.push(key) === 4) stop.abort();
  };
  const working = jobs.work(run, { signal: stop.signal, concurrency: 4 });
  await jobs.resume();
  await within(20_000, 'the jobs', working);
  return keys;
}

for (const processes of [false, true]) {
  released(`d4e95d9: tables, jobs and versions, with processes=${processes}`, async () => {
    const directory = temporaryDirectory();
    writeFileSync(join(directory, 'log'), gunzipSync(readFileSync(join(FOLDER, 'killed.log.gz'))));
    cpSync(join(FOLDER, 'processes'), join(directory, 'processes'), { recursive: true });
    assert.match(await verifyStore(directory), /^ok: /);
    // Open the original store first, then reopen it from the checkpoint that this version wrote.
    for (const isOriginal of [true, false]) {
      await using tango = await open({ directory, processes });
      await checkUpgrades(tango);
      await checkMaps(tango);
      await checkJobs(tango);
      assert.is((await tango.object(Visits, 'visits')).total, 11);
      if (!isOriginal)
        assert.equal(await runGroup(tango), ['before 1', 'before 2', 'after 1', 'after 2']);
      await tango.checkpoint();
    }
    {
      await using tango = await open({ directory, processes });
      const read = async () => (await tango.object(EarlierVisits, 'visits')).total;
      assert.is(await codeOf(read), 'ERR_OLD_VERSION');
    }
  });
}

released.run();
