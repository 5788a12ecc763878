/**
 * Checks incremental backups against a model. A process runs numbered transactions, trims and steps, and is
 * killed. In a shared store, a second process makes steps into the same directory. Otherwise some steps
 * have a wrong clock. Every restore must then equal the model after a transaction that is neither older
 * than a finished step, nor missing in the source. The seed determines everything but the timing.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { sleep, until } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { fieldsOf, filesIn, offeredTimes, problemsIn, readRestored } from './backup-fixture.ts';
import { checkStore, type FinishedStep, type Task } from './backup-model.ts';

const WORKER = fileURLToPath(new URL(`./model-worker${extname(import.meta.url)}`, import.meta.url));
const MODES = [{}, { durability: 'later' }, { processes: true }] as const;
const ROUNDS = 3;
const test = suite('a model of incremental backups');

/** Runs a process, kills it `ms` after it has finished `count` steps, and resolves to its steps. */
async function runAndKill(task: Task, count: number, ms: number): Promise<FinishedStep[]> {
  const child = spawn(process.execPath, [WORKER, JSON.stringify(task)]);
  const closed = once(child, 'close');
  let [out, err] = ['', ''];
  child.stdout.on('data', (text) => (out += text));
  child.stderr.on('data', (text) => (err += text));
  try {
    for (let lines = 1; lines <= count; lines++)
      await until('a step', () => child.exitCode !== null || out.split('\n').length > lines);
    await sleep(ms);
  } finally {
    child.kill('SIGKILL');
  }
  assert.is((await closed)[1], 'SIGKILL', `the process has failed: ${err}`);
  return out
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
}

/** Copies a backup as an interrupted rsync would: some of the newest files are missing or truncated. */
function copyPartly(backup: string, random: Random): string {
  const [files, copy] = [filesIn(backup).filter(fieldsOf), temporaryDirectory()];
  for (const [i, file] of files.entries()) {
    const [bytes, fate] = [fs.readFileSync(file), i < files.length - 4 ? 0 : random.below(3)];
    const to = join(copy, /\d{16}-[^/\\]*$/.exec(file)![0]);
    if (fate < 2)
      fs.writeFileSync(to, bytes.subarray(0, fate ? random.below(bytes.length) : undefined));
  }
  return copy;
}

async function runScenario(seed: number): Promise<void> {
  const [random, mode] = [new Random(seed), MODES[seed % MODES.length]];
  const [directory, backup] = [temporaryDirectory(), temporaryDirectory()];
  const options = { directory, ...mode, historyBytes: random.pick([0, 2 ** 20, undefined]) };
  const writers = 'processes' in mode ? [true, false] : [true];
  // With several writers, keepMs must be longer than a step.
  const keepMs = writers.length === 1 && random.chance(0.5) ? 0 : 1e9;
  const hasWrongClocks = writers.length === 1 && keepMs > 0;
  const check = (tango: Tango): Promise<number> => checkStore(seed, tango);
  const steps: FinishedStep[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    const count = random.pick([1, 20, 50]);
    const task = { seed, round, options, backup, keepMs, hasWrongClocks };
    const runs = writers.map((isWriter) =>
      runAndKill({ ...task, isWriter }, count, random.below(20)),
    );
    steps.push(...(await Promise.all(runs)).flat());
    const source = await open(options);
    const inSource = await check(source).finally(() => source.close());
    const min = Math.max(...steps.map((step) => step.min));
    const { found: newest } = await readRestored(backup, check);
    assert.ok(newest >= min && newest <= inSource, `n=${newest}, min=${min}, source=${inSource}`);
    assert.equal(await problemsIn(backup), []);
    if (keepMs === 0) continue;
    for (const step of [random.pick(steps), random.pick(steps)]) {
      const { found } = await readRestored(backup, check, step.atMs).catch((error) => {
        // The times of two writers may overlap by the duration of a step.
        if (writers.length === 1 || !/clock was set back/.test(error.message)) throw error;
        return readRestored(backup, check, offeredTimes(error)[0]);
      });
      // If two writers have continued the same file, a merge may leave only one of their steps.
      assert.ok(writers.length > 1 || found >= step.min, `n=${found}, ${JSON.stringify(step)}`);
      assert.ok(found <= step.max, `n=${found}, ${JSON.stringify(step)}`);
    }
    if (steps.length < 20) continue;
    const copy = copyPartly(backup, random);
    const partial = await readRestored(copy, check).catch((error) => {
      // The oldest file may be among the last four.
      if (error.code !== 'ERR_CORRUPT' && error.code !== 'ERR_NO_STORE') throw error;
      const [atMs] = offeredTimes(error);
      return atMs === undefined ? undefined : readRestored(copy, check, atMs);
    });
    assert.ok((partial?.found ?? 0) <= newest);
  }
  for (const folder of [directory, backup]) fs.rmSync(folder, { recursive: true });
}

for (const seed of seedsOf(amount('SEEDS', { short: 3, long: 45 })))
  test(`every restore equals the model after kills: seed ${seed}`, () =>
    runScenario(seed).catch((error) => {
      error.message += `\nrepeat: SEED=${seed} node ${process.argv[1]}`;
      throw error;
    }));

test.run();
