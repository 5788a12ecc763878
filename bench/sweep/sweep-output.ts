/** The text that a sweep prints: its plan, its progress and its results. */

import { describeMachine } from '../../common/text/machine.ts';
import { count, percent } from '../../common/text/numbers.ts';
import { Progress, type ProgressStream } from '../../common/text/progress.ts';
import { textTable } from '../../common/text/table.ts';
import { listParameters } from '../harness/result-table.ts';
import { headingsOf, listWords, metricName, showMetric } from '../report/words.ts';
import { SHARE_MIN } from '../run/other-load.ts';
import { isCoreToCore } from './core-to-core.ts';
import { measurePoints, mergeNotes } from './measured-run.ts';
import { namesOf } from './results-folder.ts';
import type { RunFile } from './run-file.ts';
import { fixedValues, knobValue, targetRates, varyingKnobs } from './trial.ts';
import { summarizeWarmUp, warmUpWarnings } from './warm-up-text.ts';

/** Describes the machine, the size of the sweep, and the knobs and properties that all points share. */
export function formatSweepPlan(run: RunFile, seed: number): string {
  const { points, repeats, seconds, coreToCoreNs, machine } = run;
  const workloads = [...new Set(points.map(({ workload }) => workload))].join(', ');
  const rates = listWords(targetRates(points).map(String));
  const load = rates === '' ? 'at full speed' : `at ${rates} operations/s`;
  const trials = points.length * repeats;
  const lines = [
    describeMachine(machine),
    isCoreToCore(coreToCoreNs)
      ? `The core-to-core latency is ${coreToCoreNs} ns.`
      : 'The core-to-core latency is unknown, because the threads that measure it shared a core.',
    '',
    `${workloads}: ${count(points.length, 'point')} × ${count(repeats, 'repeat')} = ` +
      `${count(trials, 'trial')} of ${seconds} s, ${load}; --seed ${seed} reproduces their order`,
  ];
  const clients = Math.max(...points.map(({ knobs }) => Number(knobs.clients ?? 1)));
  if (clients > machine.cores) {
    lines.push(`Up to ${clients} clients compete for ${count(machine.cores, 'core')}.`);
  }
  const knobs = listParameters(fixedValues(points, 'knobs'));
  if (knobs !== '') lines.push(knobs);
  const properties = listParameters(fixedValues(points, 'properties'));
  if (properties !== '') lines.push(`Properties: ${properties}`);
  return lines.join('\n');
}

/** Returns the table of all points, followed by warnings and notes. */
export function formatSweepResults(run: RunFile, width: number): string {
  const { points, trials, repeats } = run;
  const planned = points.length * repeats;
  if (trials.length === 0) return '\nInterrupted before the first trial finished.';
  const lines = ['', sweepTable(run, width), ''];
  if (trials.some(({ repeat }) => repeat > 1)) {
    lines.push('Values are medians of the repeats, with their range in parentheses.');
  }
  if (trials.length < planned) {
    lines.push(`Interrupted: ${trials.length} of ${planned} trials were run.`);
  }
  const busy = trials.filter(({ otherLoad }) => otherLoad > SHARE_MIN).length;
  if (busy > 0) {
    const share = `more than ${percent(SHARE_MIN)} of the CPU`;
    lines.push(`Other processes used ${share} in ${busy} of ${count(trials.length, 'trial')}.`);
  }
  lines.push(...warmUpWarnings(measurePoints(run)), ...mergeNotes(trials));
  return lines.join('\n').trimEnd();
}

/** The heading of a column, followed by its cells. */
type Column = readonly string[];

/**
 * Formats the median, minimum and maximum of the repeats. A table that is wider than `width` characters is
 * split into several tables, each of which has the knobs and at least one metric.
 *
 *   clients                         rate                 latency p99
 *         1   310 K/s (301 K/s–315 K/s)   4.10 µs (3.90 µs–5.20 µs)
 */
function sweepTable(run: RunFile, width: number): string {
  const varying = varyingKnobs(run.points);
  const isMixed = run.points.some(({ workload }) => workload !== run.points[0].workload);
  const names = isMixed || varying.length === 0 ? ['workload', ...varying] : varying;
  const knobs = names.map((name) => [
    name,
    ...run.points.map((point) => `${knobValue(point, name) ?? ''}`),
  ]);
  const measured = measurePoints(run);
  const metricNames = namesOf(run.trials.map(({ figures }) => figures));
  const headings = headingsOf(metricNames, [...names, 'warm-up', 'trials'], metricName);
  const columns = metricNames.map((name, i): Column => {
    const cells = measured.map(({ metrics, trials }) => {
      if (!(name in metrics)) return '-';
      const { median, min, max } = metrics[name];
      const range = min === max ? '' : ` (${showMetric(min, name)}–${showMetric(max, name)})`;
      // For example, a trial with few operations has no high percentiles.
      const { length } = trials.filter(({ figures }) => Number.isFinite(figures[name]));
      const basis = length < trials.length ? ` in ${length} of ${trials.length} trials` : '';
      return showMetric(median, name) + range + basis;
    });
    return [headings[i], ...cells];
  });
  const warmUps = measured.map(summarizeWarmUp);
  const cells = warmUps.map((one) => [one?.duration ?? '-', one?.mark].filter(Boolean).join(', '));
  // The first metric is the rate, which the mark of the warm-up qualifies.
  if (warmUps.some(Boolean)) columns.splice(1, 0, ['warm-up', ...cells]);
  if (run.trials.length < run.points.length * run.repeats)
    columns.unshift(['trials', ...measured.map(({ trials }) => `${trials.length}`)]);
  const tables: Column[][] = [knobs];
  for (const column of columns) {
    const last = tables[tables.length - 1];
    const isTooWide = tableOf([...last, column])
      .split('\n')
      .some(({ length }) => length > width);
    if (isTooWide && last !== knobs) tables.push([...knobs, column]);
    else tables[tables.length - 1] = [...last, column];
  }
  return tables.map(tableOf).join('\n\n');
}

function tableOf(columns: readonly Column[]): string {
  const [heads, ...rows] = columns[0].map((_cell, row) => columns.map((column) => column[row]));
  return textTable(heads, rows);
}

/**
 * Yields the items of a long task, and shows which one is in progress. On a terminal it updates one line,
 * and otherwise it prints one line per item:
 *
 *   trial 7 of 40, 1 min 12 s left: clients=2 window=16, repeat 1
 *
 * `erase` removes the line from a terminal, so that the caller can print a message.
 */
export function* withItemProgress<T>(
  items: readonly T[],
  noun: string,
  labelOf: (item: T) => string,
  stream: ProgressStream,
  now = () => performance.now(),
): Generator<{ item: T; erase: () => void }> {
  const startMs = now();
  for (const [done, item] of items.entries()) {
    const msPerItem = (now() - startMs) / done;
    const line = (seconds: number) => {
      const leftMs = msPerItem * (items.length - done) - Math.min(seconds * 1000, msPerItem);
      const left = done === 0 ? '' : `, ${describeTime(leftMs)} left`;
      return `${noun} ${done + 1} of ${items.length}${left}: ${labelOf(item)}`;
    };
    const progress = new Progress(stream, line, {
      delayMs: 0,
      plainMs: Number.POSITIVE_INFINITY,
      now,
    });
    try {
      yield { item, erase: () => progress.stop() };
    } finally {
      progress.stop();
    }
  }
}

/** Formats a duration as `42 s`, `1 min 12 s` or `2 h 5 min`. */
function describeTime(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min ${seconds % 60} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
