import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../../index.ts';
import { newHistogram } from '../../shared-memory/histogram.ts';
import { evidenceOf, watchLog } from './evidence.ts';
import { type Experiment, runExperiment } from './experiment.ts';
import { measureCheckedGets, measureCopy, measurePieceCopies } from './limits.ts';
import { latencyResult, latencySpread, measureRate, recordLatencies, spreadOf } from './measure.ts';
import { resultTable } from './result-table.ts';

const harness = suite('bench harness');

/** Returns a clock that advances by the next element of `elapsedMs` at every second reading. */
function clockOf(elapsedMs: readonly number[]): () => number {
  let readings = 0;
  let now = 1000;
  return () => {
    if (readings % 2 === 1) now += elapsedMs[(readings - 1) / 2];
    readings++;
    return now;
  };
}

harness('reports the median, min and max rate of the rounds after the warm-up', async () => {
  const clock = clockOf([9999, 10, 20, 40]);
  const rate = await measureRate(() => 100, { warmUp: 1, rounds: 3 }, clock);
  assert.equal(rate, { median: 5000, min: 2500, max: 10_000, operations: 400 });
});

harness('averages the middle two values of an even count', () => {
  assert.equal(spreadOf([4, 1, 3, 2]), { median: 2.5, min: 1, max: 4 });
});

harness('records latencies in nanoseconds', () => {
  const histogram = newHistogram();
  recordLatencies(histogram, 2, () => {}, clockOf([0.001, 0.002]));
  const { max, count } = histogram;
  const p50 = histogram.percentile(50);
  assert.is(count, 2);
  assert.ok(Math.abs(p50 - 1000) <= 1000 / 64, `${p50} is near 1000`);
  assert.ok(Math.abs(max - 2000) < 1, `${max} is near 2000`);
});

/** Returns the times `count` ms down to 1 ms. */
function timesMs(count: number): number[] {
  return Array.from({ length: count }, (_, i) => count - i);
}

harness('computes the percentiles of a few times by rank', () => {
  const { value, details } = latencySpread('gap', timesMs(1000), {});
  assert.is(value, 500e6);
  assert.equal(details, { p90: 900e6, p99: 990e6, max: 1000e6, count: 1000 });
});

harness('omits a percentile that has fewer than ten values above it', () => {
  const namesOf = (count: number): string[] => {
    const histogram = newHistogram();
    for (const ms of timesMs(count)) histogram.record(ms);
    const names = Object.keys(latencyResult('append', histogram, {}).details ?? {});
    assert.equal(Object.keys(latencySpread('gap', timesMs(count), {}).details ?? {}), names);
    return names;
  };
  assert.equal(namesOf(5), ['max', 'count']);
  assert.equal(namesOf(99), ['max', 'count']);
  assert.equal(namesOf(100), ['p90', 'max', 'count']);
  assert.equal(namesOf(999), ['p90', 'max', 'count']);
  assert.equal(namesOf(10_000), ['p90', 'p99', 'p99.9', 'max', 'count']);
});

harness('measures plausible limits', async () => {
  const once = { warmUp: 0, rounds: 1 };
  assert.ok((await measureCopy(once)) > 1000);
  assert.ok((await measureCheckedGets(new Int32Array(1000), 10, once)) > 1000);
  assert.ok((await measurePieceCopies({ pieceBytes: 64, pieces: 100 }, once)) > 1000);
});

harness('shows the ratio of a result to each peer', () => {
  const result = { name: 'get', unit: 'gets/s', value: 8e6, parameters: {} };
  const text = resultTable([{ ...result, peers: { lmdb: 2e6, other: 5e6 } }]);
  assert.is(text.split('\n')[1], 'get    8 M/s   lmdb 2 M/s (4 ×), other 5 M/s (1.60 ×)');
});

harness('shows the details of a ratio in their own unit', () => {
  const details = { N: 1500, '10 N': 3000 };
  const result = { name: 'get', unit: '×', value: 2, parameters: {}, details, detailsUnit: 'ns' };
  assert.is(resultTable([result]).split('\n')[1], 'get      2 ×   N 1.50 µs, 10 N 3 µs');
});

harness('shows the evidence of a result, and rejects a result without work', () => {
  const work = { succeeded: 10, failed: 1, retried: 2, messages: 60, threads: 3 };
  const evidence = evidenceOf('get', work, 2);
  const text = resultTable([{ name: 'get', unit: '', value: 7, parameters: {}, evidence }]);
  assert.match(text, /^get +7 +10 +1 +2 +6\.00 +3 > 2 cores$/m);
  assert.throws(() => evidenceOf('get', { ...work, succeeded: 0 }), /no operation succeeded/);
});

harness('rejects operations that did not use their link', async () => {
  await using tango = await open({ link: 'direct' });
  const workOf = watchLog(tango, 1, 'mailbox');
  for (let i = 0; i < 100; i++) tango.log.appendSync(new Uint8Array(1));
  assert.throws(() => workOf(100), /did not use their link: link=mailbox/);
});

harness('runs an experiment with the parameters of each size', async () => {
  const parameters = { a: { quick: 1, default: 10, full: 100 }, b: { quick: 4, full: 400 } };
  const experiment: Experiment<typeof parameters> = {
    ...{ name: 'x', title: 'X', description: 'Adds one result.', parameters },
    async run({ a: value, b: limit }, report) {
      report.add(
        { name: 'x', unit: '', value, limit, parameters: {} },
        { succeeded: 5, threads: 1 },
      );
      report.note('done');
    },
  };
  const ratios = { quick: 1 / 4, default: 1 / 40, full: 1 / 4 };
  for (const size of ['quick', 'default', 'full'] as const) {
    const { results, notes } = await runExperiment(experiment, size);
    assert.equal(
      [results[0].ratio, results[0].evidence?.succeeded, notes],
      [ratios[size], 5, ['done']],
    );
  }
});

harness.run();
