/** Unit tests of the calculations and formats behind a report. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type MeasuredRun, summarizeRun } from './measured-run.ts';
import {
  horizontalTicks,
  labelAt,
  positionOnAxis,
  ticksBetween,
  verticalTicks,
} from './page/axes.ts';
import { showValue } from './page/numbers.ts';
import { parsePercentiles, valueAt } from './percentile-table.ts';
import type { Axis } from './plot.ts';
import { pointsCsv } from './points-table.ts';
import { shapes, syntheticRun } from './testing/synthetic-runs.ts';
import { outagesOf } from './timeline-figure.ts';

const figures = suite('figures of a report');

figures('reads a percentile only if at least ten values lie above it', () => {
  const { histograms } = syntheticRun(shapes.single);
  const [text] = [...histograms.values()];
  const table = parsePercentiles(text);
  assert.ok(table);
  assert.is(table.rows[table.rows.length - 1][0], 1);
  const median = valueAt(table, 0.5) ?? 0;
  assert.ok(median > 15 && median < 40, `${median} is microseconds`);
  assert.type(valueAt(table, 1 - 11 / table.count), 'number');
  assert.is(valueAt(table, 1 - 9 / table.count), undefined);
  assert.is(parsePercentiles('nothing\n#[Mean = 1]\n'), undefined);
});

figures('finds the longest outage between one event and the next', () => {
  const operations = [5, 0, 5, 0, 0, 5, 0, 0, 0, 5, 5];
  const events = new Map([
    [3, 'a'],
    [6, 'b'],
    [9, 'c'],
  ]);
  const rows = operations.map((count, index) => {
    const event = events.get(index);
    return { ms: (index + 1) * 10, operations: count, ...(event && { event }) };
  });
  assert.equal(
    outagesOf(rows).map(({ event, atMs, ms }) => [event, atMs, ms]),
    [
      ['a', 30, 20],
      ['b', 60, 30],
      ['c', 90, 0],
    ],
  );
});

figures('labels axes with round values', () => {
  const linear: Axis = { label: '', unit: 'per_s', scale: 'linear' };
  const labels = (axis: Axis, from: number, to: number, length: number) =>
    ticksBetween(axis, from, to, length, 70).map((place) => labelAt(axis, place));
  assert.equal(labels(linear, 0, 1.6e6, 300), ['0', '500\u00a0K/s', '1\u00a0M/s', '1.5\u00a0M/s']);
  const log: Axis = { label: '', unit: 'us', scale: 'log' };
  assert.equal(labels(log, 0.9, 3.1, 200), ['10\u00a0µs', '100\u00a0µs', '1\u00a0ms']);
  // 174 pixels is the height of a printed plot.
  const onPaper = verticalTicks(log, 0.9, 4.6, 174).map((place) => labelAt(log, place));
  assert.equal(onPaper, ['10\u00a0µs', '100\u00a0µs', '1\u00a0ms', '10\u00a0ms']);
  const keys: Axis = { label: '', unit: '', scale: 'log', ticks: [10, 100, 1e3, 1e4, 1e5, 1e6] };
  const narrow = horizontalTicks(keys, 0.8, 6.2, 300).map((place) => labelAt(keys, place));
  assert.equal(narrow, ['10', '1,000', '100,000'], 'labels do not overlap');
  const nines: Axis = { label: '', unit: 'percent', scale: 'percentile' };
  assert.ok(Math.abs(positionOnAxis(nines, 99) - 2) < 1e-9);
  assert.equal(labels(nines, 0, 3, 300), ['0 %', '90 %', '99 %', '99.9 %']);
});

figures('formats values with three significant digits', () => {
  assert.equal(
    [
      showValue(1_934_000, 'per_s'),
      showValue(999_900, 'per_s'),
      showValue(0.0834, 'us'),
      showValue(4096, 'bytes'),
      showValue(Number.NaN, 'us'),
    ].map((text) => text.replace('\u00a0', ' ')),
    ['1.93 M/s', '1.00 M/s', '83.4 ns', '4 KiB', '–'],
  );
});

function measured(): MeasuredRun {
  const knobs = { clients: [1, 2, 4], store: ['a,"b"'] };
  return summarizeRun(
    '',
    syntheticRun({ workload: 'append', knobs, repeats: 4, paper: 'T0' }).file,
  );
}

figures('writes the points as valid CSV', () => {
  const lines = pointsCsv(measured()).split('\r\n');
  assert.match(lines[0], /^workload,clients,store,repeats,rate_per_s_median,rate_per_s_min,/);
  assert.match(lines[1], /^append,1,"a,""b""",4,\d+/);
  assert.is(lines.length, 5);
});

figures.run();
