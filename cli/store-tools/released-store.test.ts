/**
 * Stores written by commits 043dbf7 and 51ba2f9 open with all their contents. Their processes were killed
 * in the middle of changes, while holding locks, ephemeral nodes or jobs (formats/README.md).
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoObject } from '../../runtime/objects/base/tango-object.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { exportStore } from './export-store.ts';

const FOLDER = join(findRoot(import.meta.dirname), 'cli/store-tools/formats');
/** The values that each store's last process recorded before it was killed. */
const RECORDED = {
  small: {
    token: 5,
    number: 91,
    ledger: 4,
    checkpoint: 1479,
    entries: [1740, 1742, 1743, 1745],
    tail: 1756,
  },
  usual: {
    token: 5,
    number: 91,
    ledger: 4,
    checkpoint: 1696,
    entries: [2725, 2727, 2728, 2730],
    tail: 2743,
  },
};
type Recorded = (typeof RECORDED)['small'];

class Journal extends TangoObject<unknown> {
  static readonly typeName = 'journal';
  #lines: unknown[] = [];
  get lines(): unknown[] {
    return this.query(() => [...this.#lines]);
  }
  protected apply(line: unknown): number {
    return this.#lines.push(line);
  }
  protected checkpoint(): unknown {
    return this.#lines;
  }
  protected restore(state: unknown): void {
    this.#lines = state as unknown[];
  }
}

const released = suite('released store');

function unpacked(name: string): Buffer {
  return gunzipSync(readFileSync(join(FOLDER, `${name}.gz`)));
}

/** Returns an export's lines without its first and last line. */
function objectLines(text: string): string[] {
  return text.split('\n').filter((line) => !line.startsWith('{"tangolog"'));
}

async function exported(directory: string): Promise<string[]> {
  let text = '';
  await exportStore(directory, async (more) => {
    text += more;
  });
  return objectLines(text);
}

async function checkPast(tango: Tango, recorded: Recorded): Promise<void> {
  const entries: [number, string][] = [];
  for await (const { position, payload } of tango.log.entries({ streams: [70] })) {
    entries.push([position, Buffer.from(payload).toString()]);
  }
  const numbers = [0, 2, 3, 5];
  assert.equal(
    entries,
    recorded.entries.map((position, i) => [position, `own ${numbers[i]}`]),
  );
  const before = await (await tango.at(recorded.checkpoint)).map('a');
  assert.is(before.has('after'), false);
  const changes: unknown[] = [];
  const to = await tango.sync();
  for await (const { updates } of tango.changes({
    from: recorded.checkpoint,
    to,
    objects: ['a'],
  })) {
    changes.push(...updates.map(({ operation }) => operation));
  }
  const [first, second] = [1, 2].map((value) => ({ set: 'after', value }));
  assert.equal(changes, [first, second, { delete: 'k0' }]);
}

async function checkNumbers(tango: Tango, recorded: Recorded): Promise<void> {
  assert.ok((await tango.log.tail()) >= recorded.tail);
  assert.ok((await (await tango.counter('counter')).next()) > recorded.number);
  assert.ok((await (await tango.ledgers('ledgers')).create()) > recorded.ledger);
  for (const name of ['lock', 'lock 2']) {
    const lock = await tango.lock(name);
    const hold = await lock.tryAcquire();
    assert.ok(hold !== undefined, `${name} is free, as its holder was killed`);
    if (name === 'lock') assert.ok(hold.token > recorded.token);
  }
}

for (const [name, recorded] of Object.entries(RECORDED)) {
  released(`${name}: objects and history are intact, and counters resume`, async () => {
    const directory = temporaryDirectory();
    writeFileSync(join(directory, 'log'), unpacked(`043dbf7/${name}.log`));
    const lines = objectLines(unpacked(`043dbf7/${name}.jsonl`).toString());
    assert.ok(lines.length > 3900);
    assert.equal(await exported(directory), lines);

    const tango = await open({ directory });
    const journal = await tango.object(Journal, 'own');
    assert.equal(journal.lines, ['one', { two: 2 }, 'after the checkpoint']);
    await checkPast(tango, recorded);
    await checkNumbers(tango, recorded);
    await tango.close();
  });
}

/** The values that the 51ba2f9 store's process recorded before it was killed. */
interface Facts {
  /** The position right after its checkpoint. */
  readonly position: number;
  readonly dueAt: Record<string, number>;
  /** The first keys of the map `many`. */
  readonly order: string[];
  readonly token: number;
  /** Two deadlines and a version for each map, before and after the checkpoint. */
  readonly [map: `${string} ${string}`]: number[];
}

async function checkMaps(tango: Tango, facts: Facts): Promise<void> {
  const sorted = await tango.sortedMap('sorted');
  const maps = {
    plain: await tango.map('plain'),
    sorted,
    log: await tango.map('log', { values: 'log' }),
  };
  // Each map was written once before the checkpoint and once after it.
  for (const half of ['before', 'after']) {
    for (const [name, map] of Object.entries(maps)) {
      const keys = ['lasts', 'is due', 'touched', 'for ever'].map((key) => `${half} ${key}`);
      const [lasts, , touched, forEver] = keys;
      assert.equal(
        keys.map((key) => map.get(key)),
        [1, undefined, 3, 4],
      );
      const found = [map.expiresAt(lasts), map.expiresAt(touched), map.versionOf(touched)];
      assert.equal(found, facts[`${name} ${half}`]);
      assert.is(map.expiresAt(forEver), undefined);
    }
    assert.equal(
      Array.from(sorted.range({ prefix: [half] }), ([, value]) => value),
      [0, 1, 9],
    );
  }
  const many = await tango.map('many');
  assert.equal([many.size, many.get('key 1'), many.get('key 7919')], [19_998, 'after', { i: 1 }]);
  assert.equal([...many.keys()].slice(0, facts.order.length), facts.order);
}

async function checkJobsAndPermits(tango: Tango, facts: Facts): Promise<void> {
  const waiting = (await tango.jobs('jobs')).list('waiting');
  assert.equal(Object.fromEntries(waiting.map(({ key, dueAt }) => [key, dueAt])), facts.dueAt);
  const failed = (await tango.jobs('broken')).list('failed');
  assert.equal(failed.map(({ key }) => key).sort(), ['after', 'before']);
  for (const { key, error } of failed) assert.match(JSON.stringify(error), `broke ${key}`);
  const lock = await tango.lock('uploads', { permits: 2 });
  const holds = [await lock.acquire(), await lock.acquire()];
  assert.ok(holds[0].token > facts.token);
  for (const hold of holds) await hold.release();
}

/** Runs the next `count` jobs, and returns their keys and attempt numbers. */
async function nextJobs(tango: Tango, name: string, count: number): Promise<string[]> {
  const taken: string[] = [];
  const stop = new AbortController();
  const take = ({ key, attempt }: { key: string; attempt: number }): void => {
    if (taken.push(`${key} ${attempt}`) === count) stop.abort();
  };
  await within(20_000, 'the jobs', (await tango.jobs(name)).work(take, { signal: stop.signal }));
  return taken;
}

released('51ba2f9: deadlines, cleared ranges, jobs and permits', async () => {
  const directory = temporaryDirectory();
  writeFileSync(join(directory, 'log'), unpacked('51ba2f9/killed.log'));
  const facts: Facts = JSON.parse(readFileSync(join(FOLDER, '51ba2f9/facts.json'), 'utf8'));
  // Open the original store first, then reopen it from the checkpoint that this version wrote.
  for (const isOriginal of [true, false]) {
    await using tango = await open({ directory });
    if (isOriginal)
      assert.is((await (await tango.at(facts.position)).map('many')).get('key 1'), 'before');
    await checkMaps(tango, facts);
    await checkJobsAndPermits(tango, facts);
    await tango.checkpoint();
    if (isOriginal) continue;
    const byPriority = ['before high 1', 'after high 1', 'before low 1', 'after low 1'];
    assert.equal(await nextJobs(tango, 'jobs', 4), byPriority);
    assert.equal(await nextJobs(tango, 'running', 1), ['running 2']);
  }
});

released.run();
