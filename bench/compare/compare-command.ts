/**
 * `tangolog compare A B` shows which metrics differ between two sweeps by more than noise.
 *
 *   figure        A           B           B/A, 95 % confidence              point
 *   rate          1.20 M/s    1.45 M/s    1.21 (1.15–1.27)                  clients=2 window=16
 *   latency p99   12.1 µs     12.4 µs     no difference seen (0.95–1.11)    clients=2 window=16
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Command } from 'commander';
import { show } from '../../common/arguments.ts';
import { pathArgument } from '../../common/paths.ts';
import { count, percent } from '../../common/text/numbers.ts';
import { flagOf, UsageError } from '../../common/text/option-values.ts';
import { textTable } from '../../common/text/table.ts';
import { metricName, showMetric } from '../report/words.ts';
import { SHARE_MIN } from '../run/other-load.ts';
import { wrap } from '../run/run-report.ts';
import { isCoreToCore } from '../sweep/core-to-core.ts';
import { loadWorkloads } from '../sweep/load-workloads.ts';
import { RUN_FORMAT, type RunFile, type RunTrial } from '../sweep/run-file.ts';
import {
  hasChains,
  type KnobValue,
  type Point,
  TARGET_RATE,
  targetRates,
  varyingKnobs,
} from '../sweep/trial.ts';
import { pointOf } from '../workloads/workload.ts';
import { type Ratio, REPEATS_MIN, ratioOf } from './ratio.ts';
import { compareWarmUps, withoutWarmUpKnob } from './warm-ups.ts';

const WIDTH = 100;
/** The number of spaces that `textTable` puts between columns. */
const GAP = 3;
const HEADS = ['figure', 'A', 'B', 'B/A, 95 % confidence', 'point'];
/** The command warns if the core-to-core latencies of the runs differ by more than this factor. */
const CORE_TO_CORE_FACTOR = 2;

export interface CompareOptions {
  /** Compare the runs even if they come from different machines. */
  readonly anyway?: boolean;
}

interface Comparison extends Ratio {
  readonly metric: string;
  readonly point: Point;
}

export function compareCommand(): Command {
  return new Command('compare')
    .summary('compare two sweeps')
    .description('shows which results of two `bench --out` folders differ by more than noise')
    .argument('<A>', 'folder of the first sweep', pathArgument)
    .argument('<B>', 'folder of the second sweep', pathArgument)
    .option('--anyway', 'compare them even if they ran on different machines')
    .action(async (a: string, b: string, options: CompareOptions) => {
      await compareFolders(a, b, console.log, options);
    });
}

/** Prints the comparison. Throws a UsageError if the runs are not comparable. */
export async function compareFolders(
  a: string,
  b: string,
  print: (line: string) => void,
  { anyway = false }: CompareOptions = {},
): Promise<void> {
  const runs = [await readRun(a), await readRun(b)] as const;
  checkComparable(...runs, anyway);
  const points = commonPoints(...withoutWarmUpKnob(runs));
  const comparisons = comparePoints(points);
  if (comparisons.length === 0) {
    throw new UsageError(
      'A and B have no rate or latency in common, so there is nothing to compare',
    );
  }
  for (const line of [...describeRuns([a, b], runs), ...warnings(...runs, points), '']) print(line);
  for (const line of comparisonLines(comparisons, points)) print(line);
}

/**
 * Compares the rates and times (see COMPARED) that both runs have. The result lists significant
 * differences, then insignificant differences, then metrics with too few repeats. Within each group, the
 * largest difference comes first.
 */
export function comparePoints(points: readonly CommonPoint[]): Comparison[] {
  const comparisons = points.flatMap(({ point, a, b }) =>
    comparedMetrics([...a, ...b]).flatMap((metric) => {
      const [ofA, ofB] = [a, b].map((trials) => valuesOf(trials, metric));
      return ofA.length === 0 || ofB.length === 0 ? [] : [{ metric, point, ...ratioOf(ofA, ofB) }];
    }),
  );
  const rank = (one: Comparison): number =>
    one.interval === undefined ? 2 : Number(isInsignificant(one));
  const size = ({ ratio }: Comparison): number => Math.abs(Math.log(ratio));
  return comparisons.sort((one, other) => rank(one) - rank(other) || size(other) - size(one));
}

/** Returns true if the confidence interval includes 1. Returns false if there is no interval. */
export function isInsignificant({ interval }: Ratio): boolean {
  return interval !== undefined && interval.low <= 1 && interval.high >= 1;
}

/** Matches rates, time percentiles and gaps after a failure: `rate_per_s`, `latency_p99_us`, `gap_max_ms`. */
const COMPARED = /(^|_)per_s$|(^|_)p\d+(_\d+)?_(ns|us|ms|s)$|^gap_(median|max)_ms$/;

function comparedMetrics(trials: readonly RunTrial[]): string[] {
  const names = trials.flatMap(({ figures }) => Object.keys(figures));
  return unique(names).filter((name) => COMPARED.test(name));
}

/** Returns the metric's value in each trial. Skips 0 and missing values, which have no logarithm. */
function valuesOf(trials: readonly RunTrial[], metric: string): number[] {
  return trials.map(({ figures }) => figures[metric]).filter((value) => value > 0);
}

function describeRuns(folders: readonly string[], runs: readonly RunFile[]): string[] {
  return runs.flatMap(({ machine, commit, trials, coreToCoreNs }, i) => {
    const source = commit === undefined ? [] : [`commit ${commit.slice(0, 10)}`];
    const ns = isCoreToCore(coreToCoreNs) ? `${Math.round(coreToCoreNs)} ns` : 'unknown';
    const cores = `core-to-core latency ${ns}`;
    const measured = [count(trials.length, 'trial'), machine.date, ...source, machine.node, cores];
    return [`${'AB'[i]}: ${folders[i]}`, `   ${measured.join(', ')}`];
  });
}

function warnings(a: RunFile, b: RunFile, points: readonly CommonPoint[]): string[] {
  const found: string[] = [];
  const machines = machineDifferences(a, b);
  if (machines.length > 0) found.push(`The machines differ: ${machines.join(', ')}.`);
  const factor = b.coreToCoreNs / a.coreToCoreNs;
  const isKnown = isCoreToCore(a.coreToCoreNs) && isCoreToCore(b.coreToCoreNs);
  if (isKnown && Math.max(factor, 1 / factor) > CORE_TO_CORE_FACTOR) {
    const message =
      'The core-to-core latency was more than twice as long in one run as in the other';
    found.push(`${message}, which is enough to change multi-threaded results.`);
  }
  const trials = points.map((point) => [point.a, point.b] as const);
  found.push(...compareWarmUps([a, b], trials));
  found.push(...trialWarnings('a', points), ...trialWarnings('b', points));
  if (points.some((point) => [...point.a, ...point.b].some(isDisturbed))) {
    found.push('Load from other processes can cause some of the differences below.');
  }
  return found.length === 0 ? [] : ['', ...found.flatMap((line) => linesOf(line, WIDTH))];
}

/** Returns true if other processes used a significant share of the CPU during the trial. */
function isDisturbed({ otherLoad }: RunTrial): boolean {
  return otherLoad > SHARE_MIN;
}

/** Warns of CPU load, notes and missing metrics in the trials of one run. */
function trialWarnings(run: 'a' | 'b', points: readonly CommonPoint[]): string[] {
  const trials = points.flatMap((point) => point[run]);
  const others = points.flatMap((point) => point[run === 'a' ? 'b' : 'a']);
  const disturbed = trials.filter(isDisturbed);
  // Skip notes that both runs have, such as which call was measured: they explain no difference.
  const common = new Set(others.flatMap(({ notes = [] }) => notes));
  const notes = trials.flatMap(({ notes = [] }) => notes.find((one) => !common.has(one)) ?? []);
  // For example, a trial with few operations has no p99.
  const missing = points.flatMap((point) => {
    const names = comparedMetrics([...point.a, ...point.b]);
    return point[run].flatMap(({ figures }) => names.find((name) => !(figures[name] > 0)) ?? []);
  });
  const some = ({ length }: readonly unknown[]) =>
    `${count(length, 'trial')} of ${run.toUpperCase()}`;
  const found: string[] = [];
  if (disturbed.length > 0) {
    found.push(
      `In ${some(disturbed)}, other processes used over ${percent(SHARE_MIN)} of the CPU.`,
    );
  }
  if (notes.length > 0) found.push(`There are notes in ${some(notes)}, for example: ${notes[0]}`);
  if (missing.length > 0) {
    const example = metricName(missing[0]);
    found.push(`In ${some(missing)}, a metric such as ${example} is 0 or missing and was skipped.`);
  }
  return found;
}

/** Returns the knobs that all points share, the table, and a summary. */
function comparisonLines(
  comparisons: readonly Comparison[],
  points: readonly CommonPoint[],
): string[] {
  const varying = varyingKnobs(points.map(({ point }) => point));
  if (unique(points.map(({ point }) => point.workload)).length > 1) varying.push('workload');
  const rows = comparisons.map((one) => [
    metricName(one.metric),
    showMetric(one.a, one.metric),
    showMetric(one.b, one.metric),
    showRatio(one),
    showKnobs(one.point, (name) => varying.includes(name)),
  ]);
  const significant = comparisons.filter(
    (one) => one.interval !== undefined && !isInsignificant(one),
  ).length;
  const withInterval = comparisons.filter(({ interval }) => interval !== undefined).length;
  const summary = [
    `Significant differences: ${significant} of ${count(withInterval, 'metric')} tested.`,
    'About 1 in 20 unchanged metrics appears to differ by chance.',
  ];
  if (withInterval < comparisons.length) {
    const withoutInterval = comparisons.length - withInterval;
    summary.push(
      `Not tested: ${count(withoutInterval, 'metric')} with fewer than ${REPEATS_MIN} repeats. ` +
        'These ratios may be noise.',
    );
  }
  if (unique(points.flatMap(({ point }) => point.knobs.units ?? [])).length > 1)
    varying.push('units');
  const fixedKnobs = showKnobs(points[0].point, (name) => !varying.includes(name));
  const head = linesOf(`all points: ${fixedKnobs}`, WIDTH);
  return [...(fixedKnobs === '' ? [] : [...head, '']), ...tableLines(rows), '', ...summary];
}

/** Formats the table. The last column is wrapped to the remaining width. */
function tableLines(rows: readonly (readonly string[])[]): string[] {
  const hasPointColumn = rows.some((row) => row[4] !== '');
  const heads = hasPointColumn ? HEADS : HEADS.slice(0, 4);
  const usedWidth = [0, 1, 2, 3].reduce((sum, column) => {
    const cells = [HEADS, ...rows].map((row) => row[column].length);
    return sum + Math.max(...cells) + GAP;
  }, 0);
  const lines = rows.flatMap((row) =>
    linesOf(row[4], WIDTH - usedWidth).map((part, i) => [
      ...(i === 0 ? row.slice(0, 4) : EMPTY_CELLS),
      part,
    ]),
  );
  return textTable(heads, lines).split('\n');
}

const EMPTY_CELLS = ['', '', '', ''];

function linesOf(text: string, width: number): string[] {
  return wrap(text, 0, width).split('\n');
}

function showKnobs({ workload, knobs, rate }: Point, isShown: (name: string) => boolean): string {
  const shown = Object.entries(knobs).filter(([name]) => isShown(name));
  const words = shown.map(([name, value]) => `${flagOf(name).slice(2)}=${value}`);
  if (rate !== undefined && isShown(TARGET_RATE)) words.push(`rate=${rate}`);
  return [...(isShown('workload') ? [workload] : []), ...words].join(' ');
}

function showRatio(one: Ratio): string {
  const { ratio, interval } = one;
  if (interval === undefined) return `${formatRatio(ratio)}, too few repeats`;
  const range = `${formatRatio(interval.low)}–${formatRatio(interval.high)}`;
  return isInsignificant(one)
    ? `no difference seen (${range})`
    : `${formatRatio(ratio)} (${range})`;
}

/** Formats a ratio with two decimals: fewer if it is 10 or more, and more if it is close to 0 or 1. */
function formatRatio(ratio: number): string {
  if (ratio >= 100) return ratio.toFixed(0);
  if (ratio >= 10) return ratio.toFixed(1);
  const isNear = Math.abs(ratio - 1) < 0.02;
  return ratio < 0.1 ? ratio.toPrecision(2) : ratio.toFixed(isNear ? 3 : 2);
}

/** A point with its trials in run A and in run B. */
interface CommonPoint {
  readonly point: Point;
  readonly a: readonly RunTrial[];
  readonly b: readonly RunTrial[];
}

/** Returns the points that have trials in both runs, in A's order. Throws a UsageError if there are none. */
export function commonPoints(a: RunFile, b: RunFile): CommonPoint[] {
  const trialsOf = ({ trials }: RunFile, index: number) =>
    trials.filter(({ point }) => point === index);
  // The preferred keys come last, so that they replace the others.
  const indexInB = new Map([1, 0].flatMap((k) => b.points.map((one, i) => [keysOf(one)[k], i])));
  const common = a.points
    .map((point, index) => ({
      point,
      a: trialsOf(a, index),
      b: trialsOf(b, keysOf(point).flatMap((key) => indexInB.get(key) ?? [])[0]),
    }))
    .filter((one) => one.a.length > 0 && one.b.length > 0);
  if (common.length > 0) return common;
  throw new UsageError(explainNoCommonPoint(a, b));
}

/** Returns the keys by which points match: preferably the knobs as requested, otherwise as they ran. */
function keysOf({ workload, knobs, requested, rate, properties }: Point): string[] {
  const all = { ...knobs, ...properties, chains: hasChains(knobs) ? undefined : knobs.chains };
  return [{ ...all, ...requested }, all].map((one) =>
    JSON.stringify([workload, rate, Object.entries(one).sort()]),
  );
}

function explainNoCommonPoint(a: RunFile, b: RunFile): string {
  for (const [name, run] of Object.entries({ A: a, B: b })) {
    if (run.trials.length === 0) return `${name} has no trials, so there is nothing to compare`;
  }
  const workloads = [a, b].map((run) => unique(run.points.map(({ workload }) => workload)));
  if (!workloads[0].some((one) => workloads[1].includes(one))) {
    return `the workloads differ: A has ${workloads[0].join(', ')}, B has ${workloads[1].join(', ')}`;
  }
  const reason =
    describeDisjoint(a, b, 'knobs') ??
    describeDisjoint(a, b, 'properties') ??
    'run both sweeps with the same knob values';
  return `A and B have no point in common: ${reason}`;
}

/** Describes the first knob or property of which the runs have no value in common. */
function describeDisjoint(
  a: RunFile,
  b: RunFile,
  part: 'knobs' | 'properties',
): string | undefined {
  const names = unique(
    [...a.points, ...b.points].flatMap((point) => Object.keys(point[part] ?? {})),
  );
  const format = (values: readonly (KnobValue | undefined)[]): string =>
    values.map((value) => value ?? 'not given').join(', ');
  for (const name of names) {
    const [ofA, ofB] = [a, b].map((run) => unique(run.points.map((point) => point[part]?.[name])));
    if (ofA.some((value) => ofB.includes(value))) continue;
    return `${part === 'knobs' ? flagOf(name) : name} is ${format(ofA)} in A and ${format(ofB)} in B`;
  }
  return undefined;
}

/**
 * Throws a UsageError if the runs differ in the duration of a trial or share no target rate. Unless
 * `anyMachine` is set, it also throws if they differ in the processor or the number of cores.
 */
function checkComparable(a: RunFile, b: RunFile, anyMachine: boolean): void {
  if (a.seconds !== b.seconds) {
    throw new UsageError(
      `the trials lasted ${a.seconds} s in A and ${b.seconds} s in B: use the same --seconds`,
    );
  }
  const rates = [a, b].map(({ points }) => targetRates(points));
  if (rates.flat().length > 0 && !rates[0].some((rate) => rates[1].includes(rate))) {
    const [ofA, ofB] = rates.map((list) => (list.length === 0 ? 'no rate' : `rate ${list}`));
    throw new UsageError(`A ran with ${ofA} and B with ${ofB}: use the same --rate`);
  }
  const differences = machineDifferences(a, b);
  if (differences.length === 0 || anyMachine) return;
  const differenceList = differences.join(', ');
  throw new UsageError(
    `A and B ran on different machines (${differenceList}): pass --anyway to compare them`,
  );
}

/** Returns a phrase for each difference in hardware, such as `2 and 8 cores`. */
function machineDifferences({ machine: a }: RunFile, { machine: b }: RunFile): string[] {
  const differences: string[] = [];
  if (a.processor !== b.processor) {
    differences.push(`processor ${show(a.processor)} and ${show(b.processor)}`);
  }
  if (a.cores !== b.cores) differences.push(`${a.cores} and ${b.cores} cores`);
  return differences;
}

function unique<T>(values: readonly T[]): T[] {
  return [...new Set(values)];
}

/** Reads a sweep's run.json. Rejects with a UsageError if it is missing, damaged or in another format. */
export async function readRun(folder: string): Promise<RunFile> {
  const path = join(folder, 'run.json');
  let run: unknown;
  try {
    run = JSON.parse(await readFile(path, 'utf8'));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') {
      throw new UsageError(`${show(folder)} is not the folder of a sweep: it has no run.json`);
    }
    if (code !== undefined) throw new UsageError(`${path} cannot be read: ${code}`);
  }
  if (!isObject(run)) throw new UsageError(`${path} is damaged: it is not a JSON object`);
  if (run.format !== RUN_FORMAT) {
    const found = run.format === undefined ? 'none' : show(run.format);
    throw new UsageError(
      `${path} has an unsupported format: expected ${RUN_FORMAT}, found ${found}`,
    );
  }
  const invalid = invalidField(run);
  if (invalid)
    throw new UsageError(`${path} is damaged: the field "${invalid}" is missing or invalid`);
  // Fill in the knobs, the properties and the target rate that the points of an older version lack.
  const workloads = await loadWorkloads();
  const file = run as unknown as RunFile;
  const points = file.points.map((stored) => {
    const point = { ...(file.rate !== undefined && { rate: file.rate }), ...stored };
    const workload = workloads.find(({ name }) => name === point.workload);
    return workload ? pointOf(workload, point.knobs, point, file.machine.cores) : point;
  });
  return { ...file, points };
}

/** Checks the fields that a comparison reads. Returns the name of the first invalid field, if any. */
function invalidField({
  machine,
  seconds,
  coreToCoreNs,
  points,
  trials,
}: Record<string, unknown>): string | undefined {
  if (
    !isObject(machine) ||
    typeof machine.processor !== 'string' ||
    !Number.isFinite(machine.cores)
  )
    return 'machine';
  if (!Number.isFinite(seconds)) return 'seconds';
  if (!Number.isFinite(coreToCoreNs)) return 'coreToCoreNs';
  const isPoint = (one: unknown) =>
    isObject(one) && typeof one.workload === 'string' && isObject(one.knobs);
  if (!Array.isArray(points) || !points.every(isPoint)) return 'points';
  const isTrial = (one: unknown) =>
    isObject(one) && isObject(one.figures) && points[one.point as number] !== undefined;
  return Array.isArray(trials) && trials.every(isTrial) ? undefined : 'trials';
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
