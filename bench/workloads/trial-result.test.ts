import hdr from 'hdr-histogram-js';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { emptyTotals, type LoadTotals } from './load-record.ts';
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
  assert.equal(tenths, [600, 400]);
  assert.equal([Object.keys(histograms), notes], [['latency'], []]);
  assert.is(hdr.decodeFromCompressedBase64(histograms.latency).totalCount, 1000);
});

results('omits percentiles for which there are too few operations', () => {
  const names = (count: number): string[] =>
    Object.keys(resultOf(TRIAL, measured(count, [count])).figures).filter((name) =>
      /_p\d/.test(name),
    );
  assert.equal(names(0), []);
  assert.equal(names(19), []);
  assert.equal(names(999), ['latency_p50_us', 'latency_p90_us']);
  assert.ok(names(10_000).includes('latency_p999_us'));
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

results('sums shorter intervals into tenths of a second', () => {
  const ended = Array.from({ length: 2000 }, (_, i) => (i < 1000 ? 1 : 2));
  const { tenths } = resultOf(TRIAL, measured(1, ended), {}, 0.1);
  assert.equal(tenths, [1000, 2000]);
});

results.run();
