import hdr from 'hdr-histogram-js';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { Client } from '../define-workload.ts';
import { type LoadPlan, runLoad } from './load.ts';
import { emptyTotals, LoadRecord, type LoadTotals, watchFailures } from './load-record.ts';
import { resultOf } from './trial-result.ts';

const results = suite('result of a trial');

const POINT = { workload: 'append', knobs: {} };
const TRIAL = { point: POINT, repeat: 1, seconds: 0.2 };

/** Returns a measurement with `count` latencies of 1 µs, 2 µs and so on. */
function measured(count: number, ended: number[]): LoadTotals {
  const totals = emptyTotals();
  for (let i = 1; i <= count; i++) {
    totals.latency.recordValue(i * 1000);
    totals.service.recordValue(500);
  }
  return { ...totals, calls: count, ended };
}

results('reports the rate, latencies in microseconds, and counts per tenth of a second', () => {
  const result = resultOf(TRIAL, measured(1000, [600, 400]));
  const { figures, histograms, tenths, notes } = result;
  assert.is(figures.rate_per_s, 5000);
  assert.is(figures.count, 1000);
  assert.ok(Math.abs(figures.latency_p50_us - 500) < 1, `${figures.latency_p50_us}`);
  assert.ok(Math.abs(figures.latency_p99_us - 990) < 1, `${figures.latency_p99_us}`);
  assert.ok(Math.abs(figures.latency_max_us - 1000) < 1, `${figures.latency_max_us}`);
  assert.is(figures.latency_p999_us, undefined, 'there are too few operations for p99.9');
  assert.equal(tenths, [600, 400]);
  assert.equal([Object.keys(histograms), notes], [['latency'], []]);
  assert.is(hdr.decodeFromCompressedBase64(histograms.latency).totalCount, 1000);
});

results('reports service times as well if there is a target rate', () => {
  const trial = { ...TRIAL, rate: 5000 };
  const { figures, histograms, notes } = resultOf(trial, measured(1000, [500, 491]));
  assert.ok(Math.abs(figures.service_p50_us - 0.5) < 0.01);
  assert.equal([Object.keys(histograms), notes], [['latency', 'service'], []]);
});

results('adds a note if the target rate was missed', () => {
  const trial = { ...TRIAL, rate: 5000 };
  const { notes } = resultOf(trial, measured(989, [500, 489]));
  assert.is(notes.length, 1);
  assert.match(notes[0], /^The target was 5,000 appends per second, but only 4,945 completed/);
});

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
  results(
    `latency percentiles include the calls that were due during a stall at the end, with ${method}`,
    async () => {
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
    },
  );
}

results('latency percentiles include a backlog of a billion calls', async () => {
  const slow = (clock: { ms: number }): Client => ({ callSync: () => (clock.ms += 100) });
  const { totals, figures } = await trialOf(slow, { pace: { firstMs: 0, everyMs: 2 ** -20 } });
  assert.is(totals.latency.totalCount, 1000 * 2 ** 20);
  assertNear(figures.latency_p50_us, 500);
});

for (const plan of [{}, { calls: 100 }, { pace: { firstMs: 0, everyMs: 10 } }]) {
  results(
    `latency percentiles omit the calls that failed, with ${JSON.stringify(plan)}`,
    async () => {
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
    },
  );
}

results(
  'latency percentiles omit exactly the calls that failed among calls that complete together',
  async () => {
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
  },
);

results.run();
