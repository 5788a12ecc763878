/** Makes seeded histories of changes, trims and steps. Every backup must verify, and restore every step. */
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { backupSuite, clock, problemsIn, restored, STEP, steps } from './backup-fixture.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'histories of incremental backups');
const STEPS = 60;

test('a merge before a full copy retains the state of a step that only trims', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1, 3);
  await (await tango.map('map')).set('n', 4);
  const position = await tango.checkpoint();
  for (const ms of [4000, 5000]) {
    clock.ms = ms;
    await tango.backup(backup, STEP);
    await tango.forget(position);
  }
  await (await tango.map('map')).set('n', 0);
  await tango.vacuum();
  await steps(tango, backup, 6, 24);
  assert.equal(await problemsIn(backup), []);
  for (const ms of [4000, 5000]) assert.is(await restored(backup, ms), 4);
});

async function trim(tango: Tango, random: Random, positions: number[]): Promise<void> {
  const kind = random.pick(['checkpoint', 'checkpoint', 'forget', 'forget', 'vacuum']);
  if (kind === 'checkpoint') positions.push(await tango.checkpoint());
  else if (kind === 'forget' && positions.length > 0) await tango.forget(positions.shift()!);
  else if (kind === 'vacuum') await tango.vacuum().then(() => positions.splice(0));
}

async function runHistory(seed: number): Promise<void> {
  const [random, backup] = [new Random(seed), temporaryDirectory()];
  const tango = await logs.openWithThreads();
  const [writers, map] = [[tango, await logs.attach(tango)], await tango.map('map')];
  const keepMs = random.pick([Infinity, 30_000, 5000]);
  const [states, positions] = [new Map<number, number>(), [] as number[]];
  await map.set('n', 0);
  for (let i = 1; i <= STEPS; i++) {
    if (random.chance(0.7)) await map.set('n', i);
    while (random.chance(0.3)) await trim(tango, random, positions);
    states.set((clock.ms += 1000), Number(map.get('n')));
    await random.pick(writers).backup(backup, { ...STEP, keepMs });
    if (i % 5 === 0) assert.equal(await problemsIn(backup), [], `step ${i}`);
  }
  for (const [ms, n] of states)
    if (ms > clock.ms - keepMs) assert.is(await restored(backup, ms), n, `at ${ms} ms`);
}

for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 30 })))
  test(`every step within keepMs is restored: seed ${seed}`, () =>
    runHistory(seed).catch((error) => {
      error.message += `\nrepeat: SEED=${seed} node ${process.argv[1]}`;
      throw error;
    }));

test.run();
