/** Tests the rules of the warm-up on recorded and generated rates, with a simulated clock. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import type { Settings, WorkloadDefinition } from '../define-workload.ts';
import type { Trial } from '../sweep/trial.ts';
import type { GroupLoad } from './client-group.ts';
import { LEVEL, LONG_DIPS, NOISY_FLAT, RECORDED_MS, RISING } from './testing/recorded-rates.ts';
import type { TrialPlan } from './trial-plan.ts';
import { WarmUpRunner } from './warm-up.ts';
import { type Knobs, pointOf, type Workload, workloadOf } from './workload.ts';
import { workloadNamed } from './workloads.ts';

const warmUps = suite('warm-up');

interface Setup extends Settings, Partial<Trial> {
  /** Returns the duration of a load that starts at `nowMs`, if it is not the requested duration. */
  readonly durationOf?: (nowMs: number) => number | undefined;
}

/** Warms up one client whose rate is a function of the time. */
async function simulate(rateAt: (ms: number) => number, setup: Setup = {}) {
  let nowMs = 0;
  const steps: string[] = [];
  const load = ({ ms, samples, isPaced }: GroupLoad) => {
    steps.push(isPaced ? `paced ${ms}` : `${ms}`);
    const rate = rateAt(nowMs);
    nowMs += setup.durationOf?.(nowMs) ?? ms;
    const rates = new Array(samples).fill(rate);
    return { answers: [{ rates }], records: [{ operations: (rate * ms) / 1000 }] };
  };
  const group = { load, startExtra: () => steps.push('extra') };
  const plan = { clients: 1, ...setup };
  const runner = new WarmUpRunner(group as never, plan as TrialPlan, setup as Trial, () => nowMs);
  return { ...(await runner.run()), steps };
}

function replay(rates: readonly number[]) {
  return simulate((ms) => rates[ms / RECORDED_MS], { durationOf: () => RECORDED_MS });
}

for (const [name, rates] of Object.entries(RISING)) {
  warmUps(`ends within 15 % of the rate after 10 s: ${name}`, async () => {
    const sumFrom = (ms: number) =>
      rates.slice(ms / RECORDED_MS, (ms + 2000) / RECORDED_MS).reduce((a, b) => a + b);
    const { ms } = await replay(rates);
    assert.ok(Math.abs(sumFrom(ms) / sumFrom(10_000) - 1) < 0.15, `ms=${ms}`);
  });
}

warmUps('ends after 3 s if the rate is level, and after 5 s if it falls', async () => {
  assert.is((await replay(LEVEL)).ms, 3000);
  assert.is((await simulate((ms) => 1 / (1000 + ms))).ms, 5000);
});

warmUps('waits for the end of a long dip, and reports the rise after it', async () => {
  for (const [series, rates] of LONG_DIPS.entries()) {
    const { ms, isRising } = await simulate((nowMs) => rates[nowMs / 250]);
    assert.equal([ms, isRising], [10_000, true], `series=${series}`);
  }
});

warmUps('ends before the limit if a short climb leads to an uneven rate', async () => {
  const { ms, isRising } = await simulate((nowMs) => (nowMs < 1000 ? 10 : 1000 - (nowMs % 500)));
  assert.equal([ms, isRising], [7000, false]);
});

warmUps('does not mistake noise after a long climb for a rise', async () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const rateAt = (ms: number) => Math.min(ms, 3000) * (80 + 40 * random.next());
    assert.not.ok((await simulate(rateAt)).isRising, `seed=${seed}`);
  }
});

warmUps('does not mistake noise for a rise', async () => {
  const { ms, isRising } = await replay(NOISY_FLAT);
  assert.ok(!isRising && ms < 7000, `ms=${ms}`);
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    assert.not.ok((await simulate(() => 70 + 60 * random.next())).isRising, `seed=${seed}`);
  }
});

warmUps(
  'reports a rate that is still rising, and keeps all its loads within the limit',
  async () => {
    for (const [setup, expectedMs] of [
      [{}, 10_000],
      [{ rate: 5, extraClientRate: 5 }, 9850],
      [{ durationOf: () => 1500 }, 9000],
      [{ durationOf: (nowMs: number) => (nowMs === 0 ? 6000 : undefined) }, 10_000],
    ] as const) {
      const { rule, ms, isRising, rates } = await simulate((nowMs) => 1.1 ** (nowMs / 1000), setup);
      assert.equal(
        [rule, ms, isRising, rates.at(-1)?.ms],
        ['steady', expectedMs, true, expectedMs],
      );
    }
  },
);

warmUps('runs a fixed or a short warm-up whatever the rate does', async () => {
  for (const [setup, expected] of [
    [{ warmUpMs: 0, rate: 5 }, ''],
    [{ warmUpMs: 11_000, hasShortWarmUp: true }, '5000,6000'],
    [{ warmUpMs: 700, rate: 5, extraClientRate: 5 }, '700,paced 100,extra,paced 700'],
    [{ hasShortWarmUp: true, extraClientRate: 5 }, '300,300,extra,paced 2000'],
  ] as const) {
    const { steps, isRising } = await simulate((ms) => 40_000 + 100 * ms, setup);
    assert.equal([steps.join(), isRising], [expected, false]);
  }
});

warmUps("the flag overrides a setting, unless that is 0 or the knob is the workload's own", () => {
  const plannedMs = (workload: Workload, knobs: Knobs) =>
    (workload.check(pointOf(workload, knobs)) as unknown as TrialPlan).warmUpMs;
  const own = (warmUpMs?: number, more: Partial<WorkloadDefinition> = {}) =>
    workloadOf(
      { name: 'own', client: () => () => {}, settings: () => ({ warmUpMs }), ...more },
      import.meta.url,
    );
  for (const [workload, ...expected] of [
    [own(), undefined, 50, 0],
    [own(700), 700, 50, 0],
    [own(0), 0, 0, 0],
    [own(700, { knobs: { warmUpMs: 1 } }), 700, 700, 700],
    [workloadNamed('startup'), 0, 0, 0],
    [workloadNamed('ycsb'), undefined, 50, undefined],
  ] as const) {
    const flags: Knobs[] = [{}, { warmUpMs: 50 }, { warmUpMs: 0 }];
    assert.equal(
      flags.map((knobs) => plannedMs(workload, knobs)),
      expected,
    );
  }
});

warmUps.run();
