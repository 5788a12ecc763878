/** Runs the history guide's recipe for a copy, as it is printed there, against a model. */
import { deepEqual, equal } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../../tango-objects/tango.ts';
import { OpenedLogs } from '../../../tango-objects/testing/support/opened-logs.ts';
import { findRoot } from '../../../tools/tidy/source-tree.ts';
import { run } from '../testing/run-command.ts';

type Entries = Map<unknown, unknown>;
type Maintain = (name: string, copy: Entries) => Promise<void>;

const NAMES = ['a', 'b', 'c'];
const STEPS = 150;
const GUIDE = readFileSync(join(findRoot(import.meta.dirname), 'docs/guides/history.md'), 'utf8');
const RECIPE = /^async function loadAndFollow[\s\S]*?(?=^const copy)/m.exec(GUIDE)?.[0];

const logs = new OpenedLogs();
const test = logs.suite('copies that follow feeds');

function recipeOn(tango: Tango): Maintain {
  return new Function('tango', `${RECIPE}; return maintain;`)(tango);
}

/** Makes one random change to the store, and the same change to the model. */
async function step(tango: Tango, model: Map<string, Entries>, random: Random): Promise<void> {
  const [name, to] = [random.pick(NAMES), random.pick(NAMES)];
  const [key, value, choice] = [`key ${random.below(5)}`, random.word(), random.below(20)];
  const known = model.get(name);
  if (choice < 4) {
    const isRenamed = await tango.rename(name, to).then(
      () => true,
      () => false,
    );
    equal(isRenamed, known !== undefined && !model.has(to));
    if (isRenamed) model.set(to, known as Entries).delete(name);
  } else if (choice < 7) {
    equal(await tango.drop(name), model.delete(name));
  } else if (choice < 8) {
    await tango.forget(await tango.checkpoint());
  } else if (choice < 10 && known === undefined) {
    const file = join(temporaryDirectory(), 'records.jsonl');
    writeFileSync(file, `${JSON.stringify({ key, value })}\n`);
    const { code, err } = await run('import', logs.directory, file, '--map', name, '--key', 'key');
    equal(code, 0, err);
    model.set(name, new Map([[key, { key, value }]]));
    await tango.sync();
  } else {
    const [map, entries] = [await tango.map(name), known ?? new Map()];
    model.set(name, entries);
    if (choice === 10) await map.clear().then(() => entries.clear());
    else if (choice === 11) equal(await map.delete(key), entries.delete(key));
    else if (choice === 12) {
      await Promise.all([map.setIfAbsent(key, value), map.setIfAbsent(key, 'second')]);
      if (!entries.has(key)) entries.set(key, value);
    } else if (choice === 13) {
      const version = map.versionOf(key);
      await Promise.all([value, 'second'].map((one) => map.setIfVersion(key, one, version)));
      entries.set(key, value);
    } else if (choice === 14) {
      equal(await map.touch(key, 1), entries.delete(key));
      await until('the key has expired', () => !map.has(key));
    } else await map.set(key, value).then(() => entries.set(key, value));
  }
}

for (const seed of seedsOf(amount('SEEDS', { short: 2, long: 40 }))) {
  test(`each copy equals its model. To repeat: SEED=${seed} node ${process.argv[1]}`, async () => {
    const random = new Random(seed);
    const options = { directory: logs.directory, processes: true };
    const tango = await logs.openWithThreads(options);
    // A second open() acts as another process, which has its own trim mark.
    const reader = await (seed % 2 ? logs.attach(tango) : logs.openWithThreads(options));
    const model = new Map<string, Entries>();
    const copies = NAMES.map((): Entries => new Map());
    const followers = Promise.all(NAMES.map((name, i) => recipeOn(reader)(name, copies[i])));
    for (let i = 1; i <= STEPS; i++) {
      await step(tango, model, random);
      if (i < STEPS && random.chance(0.5)) continue;
      const expected = NAMES.map((name) => model.get(name) ?? new Map());
      const caughtUp = until('the copies are right', () => isDeepStrictEqual(copies, expected));
      await Promise.race([caughtUp.catch(() => {}), followers]);
      deepEqual(copies, expected, `step=${i}`);
    }
    await reader.close();
    await within(20_000, 'the end of the recipe', followers);
  });
}

test('the recipe loads a read-only log once, and finishes', async () => {
  const { directory } = logs;
  await (await (await logs.openWithThreads({ directory })).map('a')).set('key', 1);
  const [reader, copy] = [await logs.openWithThreads({ directory, readOnly: true }), new Map()];
  await within(20_000, 'the end of the recipe', recipeOn(reader)('a', copy));
  deepEqual([...copy], [['key', 1]]);
});

test.run();
