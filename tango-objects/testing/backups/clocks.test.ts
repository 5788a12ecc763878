/** Tests `restore --at` and the expiry of old states, after steps whose clock was wrong. */
import * as fs from 'node:fs';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { restore } from '../../../runtime/store/incremental/restore.ts';
import { stepsAt } from '../../../runtime/store/incremental/step-times.ts';
import { amount, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import {
  backupSuite,
  clock,
  fieldsOf,
  filesIn,
  HOUR_MS,
  offeredTimes,
  restored,
  restoredWithLoss,
  START_MS,
  STEP,
  steps,
} from './backup-fixture.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'incremental backups with wrong clocks');
const [DAY_MS, YEAR_MS] = [24 * HOUR_MS, 8760 * HOUR_MS];
const [PAST, FUTURE, NOW] = [-1e6, 1e6, 5000];

const range = (from: number, to: number, by = 10): number[] =>
  Array.from({ length: (to - from) / by + 1 }, (_, i) => from + i * by);

for (const [what, times, at, expected] of [
  ['no wrong clock', [10, 20, 20, 30], 25, [20]],
  ['only later steps', [10, 20], 5, [undefined]],
  ['only later steps, one of them in the past', [10, 20, 30, PAST], 5, [undefined]],
  ['a small correction before a pause', [...range(10, 90), 61, 71], 500, [90, 71]],
  ['a correction before the present', [...range(10, 90), PAST], NOW, [PAST]],
  ['a step in the past after the mistake', [10, 20, 30, PAST, 40], 29, [20]],
  ['a step in the past with the mistake', [10, 20, PAST, 40], 29, [20]],
  ['a last step in the past', [10, 20, 30, PAST], 29, [20]],
  ['many steps in the past', [10, 20, 30, ...range(PAST, PAST + 9000), 40], 29, [20]],
  ['many steps in the past with the mistake', [10, 20, ...range(PAST, PAST + 9000), 40], 29, [20]],
  ['a step slightly behind', [...range(10, 90), 42, 110], 45, [40]],
  ['steps slightly behind with the mistake', [...range(10, 90), 41, 42, 120], 95, [90]],
  ['a first step in the future', [FUTURE, 20, 30], 25, [20]],
  ['a step in the future', [10, FUTURE, 30, 40], 35, [30]],
  ['many steps in the future', [10, ...range(FUTURE, FUTURE + 9000), 30], 35, [30]],
  ['a step slightly ahead', [10, 62, ...range(30, 90)], 65, [60]],
  ['steps slightly ahead', [10, 101, 102, 103, ...range(50, 200)], 65, [60]],
  ['one of two steps wrong', [10, 20, 40, 30, 50], 35, [20, 30]],
  ['one of two neighbours wrong', [10, 30, 20, 50], 35, [30, 20]],
  ['a clock that is set back', [...range(10, 200), ...range(104, 300, 7)], 147, [140, 146]],
  [
    'a clock that is set back, and faster steps',
    [...range(10, 200), ...range(101, 301, 4)],
    147,
    [140, 145],
  ],
] as const)
  test(`finds the step of a time despite ${what}`, () => {
    const found = stepsAt(times, at, NOW).map((i) => times[i]);
    assert.equal(found, expected);
  });

for (const seed of seedsOf(amount('SEEDS', { short: 1, long: 30 })))
  test(`no single wrong step misleads, nor do many that are wrong by years: seed ${seed}`, () => {
    const random = new Random(seed);
    for (let round = 0; round < 1000; round++) {
      let time = 0;
      const real = range(1, 5 + random.below(40), 1).map(() => (time += 2 + random.below(200)));
      const [times, single] = [[...real], random.below(real.length)];
      if (round % 2 === 0) times[single] = random.below(2 * time);
      else
        for (let i = 0; i < times.length; i++)
          if (random.chance(0.3)) times[i] += random.pick([-YEAR_MS, YEAR_MS]);
      for (const [i, at] of real.entries()) {
        if (times[i] !== at) continue;
        const found = stepsAt(times, at + 1, time + 2);
        const text = `at=${at + 1} in ${times}; repeat: SEED=${seed} node ${process.argv[1]}`;
        if (round % 2 === 1) assert.equal(found, [i], text);
        // Nothing shows that a clock was wrong if the times remain in order.
        else
          assert.ok(
            found.includes(i) || (found.length === 1 && found[0] === single && single === i + 1),
            text,
          );
      }
    }
  });

async function stepsAtTimes(
  tango: Tango,
  backup: string,
  times: number[],
  first = 1,
): Promise<void> {
  for (const [i, ms] of times.entries())
    await steps(tango, backup, first + i, first + i, ms - clock.ms);
}

function statesAt(backup: string, times: number[]): Promise<unknown[]> {
  return Promise.all(times.map((ms) => restored(backup, ms)));
}

test('a merge does not change the state of any time', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  const times = [
    16 * YEAR_MS,
    2000,
    3000,
    16 * YEAR_MS + 4000,
    5000,
    -YEAR_MS,
    7000,
    -YEAR_MS + 8000,
  ];
  await stepsAtTimes(tango, backup, times);
  await tango.vacuum();
  await stepsAtTimes(tango, backup, [9000], 9);
  const states = () => statesAt(backup, [...times, 2500, 4500, 6500, 8500]);
  const expected = [1, 2, 3, 4, 5, 6, 7, 8, 2, 3, 5, 7];
  assert.equal(await states(), expected);
  await steps(tango, backup, 10, 26);
  assert.is(fieldsOf(filesIn(backup)[1]).steps, 7);
  assert.equal(await states(), expected);
  assert.match(
    await restore(backup),
    /: 2029-\S+ to 2045-\S+, but the newest state is dated 2030-/,
  );
  // The damaged rest of a merged file may have any time.
  fs.truncateSync(filesIn(backup)[1], fieldsOf(filesIn(backup)[1]).bytes - 60);
  assert.is(await restoredWithLoss(backup, times[7]), 7);
});

test('a time that the clock has shown twice is an error, which names both states', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await stepsAtTimes(tango, backup, [1000, 2000, 4000, 3000, 5000]);
  const error = String(await restored(backup, 3500));
  assert.match(error, /^ERR_INVALID_ARGUMENT: the clock was set back/);
  const states = await statesAt(
    backup,
    offeredTimes(error).map((time) => time - START_MS),
  );
  assert.equal(states, [2, 4]);
});

/** Makes two steps, whose files a vacuum and a third step leave unneeded after `keepMs`. */
async function trimmedBackup(tango: Tango): Promise<string> {
  const backup = temporaryDirectory();
  await steps(tango, backup, 1, 2);
  await tango.vacuum();
  await steps(tango, backup, 3);
  return backup;
}

for (const [aheadMs, count] of [
  [2 * DAY_MS, 1],
  [16 * YEAR_MS, 5],
])
  test(`${count} steps with a clock that is ${aheadMs} ms ahead remove no state`, async () => {
    const tango = await logs.openWithThreads();
    const backup = await trimmedBackup(tango);
    for (const isIdle of [true, false, true]) {
      clock.ms += aheadMs;
      for (let i = 0; i < count; i++)
        await (isIdle ? tango.backup(backup, STEP) : steps(tango, backup, 4));
      clock.ms += 1000 - aheadMs;
      await tango.backup(backup, STEP);
    }
    assert.is(await restored(backup, 1500), 1);
  });

for (const pauseMs of [2 * DAY_MS, YEAR_MS])
  test(`states expire after a pause of ${pauseMs} ms, with each step idle and in a new run`, async () => {
    const options = { directory: logs.directory };
    const first = await open(options);
    const backup = await trimmedBackup(first).finally(() => first.close());
    for (const ms of [pauseMs, pauseMs === YEAR_MS ? DAY_MS : 1]) {
      assert.is(await restored(backup, 1500), 1);
      clock.ms += ms;
      await using tango = await open(options);
      await tango.backup(backup, STEP);
    }
    assert.match(String(await restored(backup, 1500)), /^ERR_INVALID_ARGUMENT: .*no state/);
    assert.is(await restored(backup), 3);
    assert.not.match(fs.readdirSync(backup, { recursive: true }).join(), 'expiry');
  });

test('removes what no state within keepMs needs, also with a wrong clock', async () => {
  const [tango, backup] = [await logs.openOnDisk('commit'), temporaryDirectory()];
  const hasSecret = () => filesIn(backup).some((file) => fs.readFileSync(file).includes('secret'));
  await (await tango.map('map')).set('n', 'secret');
  await tango.backup(backup, STEP);
  await steps(tango, backup, 1, 1, 9000 * HOUR_MS);
  await tango.vacuum();
  await stepsAtTimes(
    tango,
    backup,
    [HOUR_MS, -8999 * HOUR_MS, HOUR_MS, 24 * HOUR_MS, 24 * HOUR_MS],
    2,
  );
  assert.ok(hasSecret());
  assert.is(await restored(backup), 6);
  await stepsAtTimes(tango, backup, [26 * HOUR_MS, 26 * HOUR_MS], 7);
  assert.not.ok(hasSecret());
  assert.equal([await restored(backup), await restored(backup, 2 * HOUR_MS)], [8, 4]);
});

test('a step that is dated in the past does not expire the state before it', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await steps(tango, backup, 1);
  await (await tango.map('map')).set('n', 0);
  await tango.vacuum();
  await stepsAtTimes(
    tango,
    backup,
    [-DAY_MS, 23 * HOUR_MS, 25 * HOUR_MS, 26 * HOUR_MS, 46 * HOUR_MS, 46.5 * HOUR_MS],
    2,
  );
  assert.is(await restored(backup, 1000), 1);
});

test('a state does not lose the files that it needs', async () => {
  const [tango, backup] = [await logs.openWithThreads(), temporaryDirectory()];
  await stepsAtTimes(tango, backup, [0, 1000, 2 * DAY_MS, 2 * DAY_MS + 1]);
  assert.equal([await restored(backup), await restored(backup, DAY_MS)], [4, 2]);
});

test.run();
