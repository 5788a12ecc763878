import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { newLatencies, percentileOf, recordLatency } from './latencies.ts';

const latencies = suite('latencies');

latencies('percentiles include the latencies recorded by all threads', () => {
  const threads = [newLatencies(), newLatencies()];
  assert.is(percentileOf(threads, 50), 0);
  const clones = structuredClone(threads);
  for (let ms = 1; ms <= 100; ms++) recordLatency(clones[ms % 2], ms);
  for (const percent of [1, 50, 99, 100]) {
    assert.ok(Math.abs(percentileOf(threads, percent) / 1e6 / percent - 1) < 0.003, `${percent}`);
  }
});

latencies('clamps an out-of-range latency', () => {
  const counts = newLatencies();
  for (const ms of [0, 1e9]) recordLatency(counts, ms);
  assert.is(percentileOf([counts], 50), 1);
  assert.ok(percentileOf([counts], 100) > 1e12);
});

latencies.run();
