/** Tests which calls the latency percentiles of a trial describe. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../define-workload.ts';
import { watchFailures } from './failed-calls.ts';
import { type LoadPlan, runLoad } from './load.ts';
import { emptyTotals, LoadRecord } from './load-record.ts';
import { resultOf } from './trial-result.ts';

const test = suite('latency percentiles');

/** Runs a load of 1,000 ms on a clock that only the calls and the waits advance. */
async function trialOf(
  clientOf: (clock: { ms: number }) => Client,
  plan: Partial<LoadPlan>,
  kinds?: string[],
) {
  const clock = { ms: 0 };
  const time = {
    now: () => clock.ms,
    yieldToEventLoop: async () => {},
    wait: async (untilMs: number) => {
      await new Promise(setImmediate);
      clock.ms = Math.max(clock.ms, untilMs);
    },
  };
  const client = clientOf(clock);
  const record = new LoadRecord({ ms: 1000, intervalMs: 100, kinds });
  watchFailures(client.counts ?? {}, record, (plan.window ?? 1) > 1);
  await runLoad(client, { endMs: 1000, window: 1, ...plan }, record, time);
  const totals = emptyTotals();
  record.addTo(totals);
  const rate = plan.pace && { rate: 1000 / plan.pace.everyMs };
  const trial = { point: { workload: 'append', knobs: {} }, repeat: 1, seconds: 1, ...rate };
  return { totals, ...resultOf(trial, totals) };
}

function assertNear(us: number, ms: number): void {
  assert.ok(Math.abs(us / 1000 - ms) <= ms / 100, `${us} µs is not ${ms} ms`);
}

for (const method of ['callSync', 'call']) {
  test(`include the calls that were due during a stall at the end, with ${method}`, async () => {
    const stalling = (clock: { ms: number }): Client => ({
      [method]: () => {
        if (clock.ms === 500) clock.ms = 2000;
        return clock.ms % 2 === 0 ? 'read' : 'write';
      },
    });
    const pace = { firstMs: 0, everyMs: 1 };
    const { figures, notes } = await trialOf(stalling, { pace }, ['read', 'write']);
    for (const name of ['latency', 'read', 'write']) assertNear(figures[`${name}_p90_us`], 1400);
    assert.is(figures.service_p90_us, 0);
    assert.equal([figures.count, figures.read_count, figures.write_count], [501, 251, 250]);
    assert.match(notes[1], /^499 calls were due but never started/);
  });
}

test('include a backlog of a billion calls', async () => {
  const slow = (clock: { ms: number }): Client => ({ callSync: () => (clock.ms += 100) });
  const { totals, figures } = await trialOf(slow, { pace: { firstMs: 0, everyMs: 2 ** -20 } });
  assert.is(totals.latency.totalCount, 1000 * 2 ** 20);
  assertNear(figures.latency_p50_us, 500);
});

for (const plan of [{}, { calls: 100 }, { pace: { firstMs: 0, everyMs: 10 } }]) {
  test(`omit the calls that failed, with ${JSON.stringify(plan)}`, async () => {
    const counts: Record<string, number> = {};
    let calls = 0;
    const failing = (clock: { ms: number }): Client => ({
      counts,
      callSync: () => {
        const hasFailed = calls++ % 4 > 0;
        if (hasFailed) counts.failed = (counts.failed ?? 0) + 1;
        clock.ms += hasFailed ? 1 : 5;
      },
    });
    const { totals, figures } = await trialOf(failing, plan);
    assertNear(figures.latency_mean_us, 5);
    if ('pace' in plan) assertNear(figures.service_mean_us, 5);
    assert.is(totals.latency.totalCount, figures.count / 4);
    assert.equal({ ...counts }, { failed: calls * 0.75 });
  });
}

test('omit exactly the calls that failed among calls that complete together', async () => {
  const counts = { failed: 0 };
  let calls = 0;
  const failing = (clock: { ms: number }): Client => ({
    counts,
    call: async () => {
      const hasFailed = calls++ % 2 > 0;
      await null;
      clock.ms++;
      if (hasFailed) counts.failed++;
      return hasFailed ? 'miss' : 'hit';
    },
  });
  const { totals, figures } = await trialOf(failing, { window: 8 }, ['hit', 'miss']);
  const { hit, miss } = totals.kinds;
  assert.equal([hit.totalCount, miss.totalCount], [figures.hit_count, 0]);
  assert.is(figures.miss_count, counts.failed);
});

test.run();
