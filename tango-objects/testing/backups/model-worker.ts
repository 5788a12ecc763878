/** The process that model.test.ts kills. It prints each finished step as a line of JSON. */
import { writeSync } from 'node:fs';
import { Random } from '../../../actors/simulation/random.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { changesOf, type FinishedStep, mapsOf, type Task } from './backup-model.ts';

const { seed, round, options, backup, keepMs, isWriter, hasWrongClocks } = JSON.parse(
  process.argv[2],
) as Task;
const random = new Random(seed, `${round} ${isWriter}`);
let [acknowledged, begun, clockErrorMs] = [0, 0, 0];
const [YEAR_MS, realNow] = [365 * 86_400_000, Date.now];
Date.now = () => realNow() + clockErrorMs;

type Maps = Awaited<ReturnType<typeof mapsOf>>;

const lastIn = (maps: Maps): number => Number(maps.plain.get('n') ?? 0);

async function main(): Promise<void> {
  const tango = await open(options);
  const maps = await mapsOf(tango);
  acknowledged = begun = lastIn(maps);
  await Promise.all([
    makeSteps(tango, maps),
    isWriter && makeChanges(tango, maps),
    isWriter && trim(tango),
  ]);
}

async function makeSteps(tango: Tango, maps: Maps): Promise<never> {
  for (let [end, before] = [Infinity, 0]; ; await sleep(random.below(4))) {
    const min = isWriter ? acknowledged : lastIn(maps);
    const isWrong = hasWrongClocks && random.chance(0.15);
    clockErrorMs = isWrong ? random.pick([-8, 16]) * YEAR_MS : 0;
    try {
      [before, end] = [end, await tango.backup(backup, { incremental: true, keepMs })];
    } catch (error) {
      // Trims may overtake all attempts of a step.
      if ((error as { code?: string }).code === 'ERR_TRIMMED') continue;
      throw error;
    }
    // A step without changes leaves them under the time of the step before it.
    if (isWrong || (hasWrongClocks && end <= before)) continue;
    // A step that begins later must get a later time than this one.
    const atMs = Date.now();
    while (Date.now() <= atMs) await sleep(1);
    const finished: FinishedStep = { min, atMs, max: options.processes ? lastIn(maps) + 1 : begun };
    writeSync(1, `${JSON.stringify(finished)}\n`);
  }
}

async function makeChanges(tango: Tango, maps: Maps): Promise<never> {
  for (; ; await sleep(random.below(2))) {
    const n = ++begun;
    await tango.transact(() => {
      for (const [map, key, value] of changesOf(seed, n))
        value === undefined ? maps[map].deleteSync(key) : maps[map].setSync(key, value);
    });
    acknowledged = n;
  }
}

async function trim(tango: Tango): Promise<never> {
  for (;;) {
    await sleep(20 + random.below(round % 2 === 0 ? 100 : 600));
    const kind = random.pick(['checkpoint', 'forget', 'vacuum']);
    if (kind === 'vacuum') await tango.vacuum().catch(unlessTimeout);
    else if (kind === 'forget') await tango.forget(await tango.checkpoint());
    else await tango.checkpoint();
  }
}

/** A vacuum times out if the other process is slow, or has been killed. */
function unlessTimeout(error: { code?: string }): void {
  if (error.code !== 'ERR_TIMEOUT') throw error;
}

void main();
