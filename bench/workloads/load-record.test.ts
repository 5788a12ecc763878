import hdr from 'hdr-histogram-js';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { randomOf } from '../harness/random.ts';
import { emptyTotals, LoadRecord } from './load-record.ts';

const record = suite('load record');

record('yields the same histogram as an HdrHistogram of the same values', () => {
  const plan = { ms: 1000, intervalMs: 100 };
  const ours = new LoadRecord(plan);
  ours.begin(0);
  const theirs = emptyTotals().latency;
  const random = randomOf(1);
  const edges = [0, 1, 2047, 2048, 2049, 4095, 4096, 2 ** 31 - 1, 2 ** 31, 2 ** 32 + 7, 2 ** 41];
  const others = Array.from({ length: 20_000 }, () => Math.floor(2 ** (41 * random())));
  for (const nanoseconds of [...edges, ...others]) {
    // The extra 0.1 ns prevents the conversion to milliseconds and back from rounding down.
    ours.add(0, (nanoseconds + 0.1) / 1e6, 1);
    theirs.recordValue(nanoseconds);
  }
  const totals = emptyTotals();
  // Read the record through its buffer, as another thread would.
  new LoadRecord(plan, ours.buffer).addTo(totals);
  assert.is(hdr.encodeIntoCompressedBase64(totals.latency), hdr.encodeIntoCompressedBase64(theirs));
});

record('clamps values that are out of range', () => {
  const ours = new LoadRecord({ ms: 1, intervalMs: 1 });
  ours.begin(0);
  ours.add(5, 4, 1);
  ours.add(0, 1e10, 1);
  const totals = emptyTotals();
  ours.addTo(totals);
  const { totalCount, maxValue } = totals.latency;
  assert.equal([totalCount, totals.latency.getValueAtPercentile(50)], [2, 0]);
  assert.ok(Math.abs(maxValue / 2 ** 42 - 1) < 0.001, `${maxValue}`);
});

record('counts operations in the interval in which they completed, summed over clients', () => {
  const totals = emptyTotals();
  for (const [startMs, ends] of [
    [1000, [1000, 1099, 1250, 1301, 2000]],
    [0, [299.9]],
  ] as const) {
    const ours = new LoadRecord({ ms: 300, intervalMs: 100 });
    ours.begin(startMs);
    for (const endedMs of ends) ours.add(startMs, endedMs, 1);
    ours.addTo(totals);
  }
  assert.equal(totals.ended, [2, 0, 2]);
  assert.is(totals.latency.totalCount, 6, 'late operations still have a latency');
});

record('spreads the operations of a long call over its intervals', () => {
  const ours = new LoadRecord({ ms: 300, intervalMs: 100 });
  ours.begin(1000);
  ours.add(1050, 1200, 15);
  ours.addPaced(1100, 1200, 1700, 1000);
  const totals = emptyTotals();
  ours.addTo(totals);
  assert.equal(totals.ended, [5, 10, 200]);
  assert.is(ours.operations, 1015, 'all operations are counted');
});

record('has the rates of a warm-up that is longer than the measurement', () => {
  const one = new LoadRecord({ ms: 100, intervalMs: 100 });
  one.begin(0, 250);
  for (const endedMs of [10, 20, 300, 600, 900, 1000]) one.add(0, endedMs, 1);
  assert.equal(one.rates(3, 1000), [8, 4, 6]);
  one.begin(0);
  for (const endedMs of [10, 110]) one.add(0, endedMs, 1);
  const totals = emptyTotals();
  one.addTo(totals);
  assert.equal(totals.ended, [1]);
});

record('discards the warm-up', () => {
  const ours = new LoadRecord({ ms: 300, intervalMs: 100 });
  ours.begin(0);
  ours.addPaced(0, 1, 2, 1);
  ours.begin(100);
  const totals = emptyTotals();
  ours.addTo(totals);
  assert.equal([totals.latency.totalCount, totals.service.totalCount], [0, 0]);
  assert.equal(totals.ended, [0, 0, 0]);
});

record.run();
