import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import type { KnobValue, TrialResult } from '../sweep/trial.ts';
import { failover } from './failover.ts';
import { runTiny } from './testing/tiny-trial.ts';

const workload = suite('failover workload');

async function run(knobs: Readonly<Record<string, KnobValue>>): Promise<TrialResult> {
  const needs = knobs.kill === 'none' ? [] : ['kills'];
  const result = await runTiny(failover, { ...knobs, killEveryMs: 40 }, { seconds: 0.2, needs });
  const { timeline = [], figures, seconds } = result;
  const sum = timeline.reduce((all, { operations }) => all + operations, 0);
  assert.ok(Math.abs(sum - figures.rate_per_s * seconds) < 1e-6, 'each operation is in one row');
  assert.equal([timeline.length, timeline[0].ms, timeline[39].ms], [200 * seconds, 5, 200]);
  assert.ok(figures.gap_max_ms >= figures.gap_median_ms);
  return result;
}

for (const kill of someOf(['sequencer', 'unit', 'client'], 1)) {
  workload(`kills a ${kill} and marks the kill in the timeline`, async () => {
    const { timeline = [], figures } = await run({ kill });
    const events = timeline.flatMap(({ event }) => (event === undefined ? [] : [event]));
    assert.ok(figures.kills >= 1 && events.length >= 1);
    assert.ok(events.every((event) => event === `${kill} killed`));
  });
}

inLongRun(workload)('runs the same schedule without kills if the victim is none', async () => {
  const { timeline = [], figures } = await run({ kill: 'none', operation: 'transaction' });
  assert.is(figures.kills, 0);
  assert.ok(timeline.every(({ event }) => event === undefined));
});

workload.run();
