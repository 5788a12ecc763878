/** English names and formats of knobs, metrics and workloads. */

import { grouped, humanise } from '../../common/text/numbers.ts';
import { showBytes } from '../../common/text/option-values.ts';
import type { Knob } from '../sweep/measured-run.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';
import { knobValue, TARGET_RATE } from '../sweep/trial.ts';

const OPERATIONS: Readonly<Record<string, string>> = {
  append: 'appends',
  read: 'reads',
  fill: 'fills',
  playback: 'entries',
  transactions: 'transactions',
  startup: 'calls',
  processes: 'calls',
  views: 'changes',
};

/** Returns the plural name of a workload's operation, such as `appends`. */
export function operationsOf(workload: string): string {
  return OPERATIONS[workload] ?? 'operations';
}

/** Returns the operation name that all points share, or `operations` if they differ. */
export function operationsIn(points: readonly Point[]): string {
  const names = new Set(points.map(({ workload }) => operationsOf(workload)));
  const [name] = names;
  return names.size === 1 ? name : 'operations';
}

/**
 * Returns the plural name of what a workload's latency measures. This is not always what its rate counts:
 * `playback` counts entries, but times whole playbacks.
 */
export function latencySubject(points: readonly Point[]): string {
  const isPlayback = points.every(({ workload }) => ['playback', 'views'].includes(workload));
  return isPlayback ? 'playbacks' : operationsIn(points);
}

/** Phrases for the values of the knob `kill` that do not name a thread. */
const KILLED: Readonly<Record<string, string>> = {
  none: 'no thread killed',
  handover: 'the sequencer replaced',
};

/** The phrase for each knob or result parameter that needs more than its name and value. */
const PHRASES: Readonly<Record<string, (value: string) => string>> = {
  workload: operationsOf,
  result: (value) => value,
  [TARGET_RATE]: (value) => `a target of ${value}`,
  call: (value) => `${value} calls`,
  writes_per_s: (value) => `${value} writes/s`,
  commandsPerSecond: (value) => `${value} commands/s per replica`,
  window: (value) => `a window of ${value}`,
  entryBytes: (value) => `entries of ${value}`,
  logBytes: (value) => `a log of ${value} per chain`,
  link: (value) => `the ${value} link`,
  distribution: (value) => `${value} keys`,
  durability: (value) => `durability ${value}`,
  writeRatio: (value) => `a write ratio of ${value}`,
  sharePercent: (value) => `${value} % shared`,
  object: (value) => `a ${value}`,
  store: (value) => value,
  operation: (value) => `${value}s`,
  fresh: (value) => `a fresh ${value}`,
  kill: (value) => KILLED[value] ?? `the ${value} killed`,
  burst: (value) => `bursts of ${value}`,
  warmUpMs: (value) => `a warm-up of ${value} ms`,
  killEveryMs: (value) => `a kill every ${value} ms`,
};

/** Knobs that are counts, each with its singular noun. */
const COUNTED: Readonly<Record<string, string>> = {
  clients: 'client',
  processes: 'process',
  calls: 'call',
  replicas: 'replica',
  units: 'unit',
  chains: 'chain',
  keys: 'key',
  streams: 'stream',
  entries: 'entry',
  reads: 'read',
  readers: 'reader',
  threads: 'thread',
  writers: 'writer',
  writes: 'write',
  objects: 'object',
};

/** Formats a knob value with all its digits. Byte counts and the target rate get a unit. */
export function showKnob(name: string, value: KnobValue | undefined): string {
  if (typeof value !== 'number') return value ?? '–';
  if (name.endsWith('Bytes')) return showBytes(value).replace(/^\d+/, '$& ').replace(/ $/, ' B');
  return (
    value.toLocaleString('en', { maximumFractionDigits: 9 }) + (name === TARGET_RATE ? '/s' : '')
  );
}

/** Returns a phrase that can follow `with`: `2 clients`, `a window of 256`, `the direct link`. */
export function describeKnob(name: string, value: KnobValue | undefined): string {
  const shown = showKnob(name, value);
  if (Object.hasOwn(PHRASES, name)) return PHRASES[name](shown);
  if (Object.hasOwn(COUNTED, name)) return `${shown} ${value === 1 ? COUNTED[name] : name}`;
  return `${wordsOf(name)} ${shown}`;
}

/** Lists a point's values of some knobs, without articles: `2 clients, window of 16`. */
export function describeKnobs(point: Point, knobs: readonly Knob[]): string {
  return knobs
    .filter(({ name }) => knobValue(point, name) !== undefined)
    .map(({ name }) => describeKnob(name, knobValue(point, name)).replace(/^(?:an?|the) /, ''))
    .join(', ');
}

/** Splits a name into words: `entryBytes` becomes `entry bytes`. */
export function wordsOf(name: string): string {
  return name
    .replace(/_/g, ' ')
    .replace(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase();
}

/** Joins words as `a, b and c`. */
export function listWords(words: readonly string[]): string {
  if (words.length < 2) return words.join('');
  return `${words.slice(0, -1).join(', ')} and ${words[words.length - 1]}`;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** For each suffix of a metric's name: the unit for `humanise`, and the factor that converts to it. */
const UNITS: readonly (readonly [suffix: string, unit: string, factor: number])[] = [
  ['_per_s', '/s', 1],
  ['_ns', 'ns', 1],
  ['_us', 'ns', 1e3],
  ['_ms', 'ns', 1e6],
  ['_s', 'ns', 1e9],
  ['_bytes', 'bytes', 1],
  ['_percent', '%', 1],
];

function unitOf(metric: string): (typeof UNITS)[number] {
  return UNITS.find(([suffix]) => metric.endsWith(suffix)) ?? ['', '', 1];
}

/** Formats a value in the unit that the metric's name ends with. */
export function showMetric(value: number, metric: string): string {
  const [, unit, factor] = unitOf(metric);
  return humanise(value * factor, unit);
}

/** Like `showMetric`, but a count has all its digits. */
export function showExactly(value: number, metric: string): string {
  const isCount = unitOf(metric)[0] === '' && Number.isInteger(value);
  return isCount ? grouped(value) : showMetric(value, metric);
}

/** Formats a metric's name without its unit: `latency_p99_us` becomes `latency p99`. */
export function metricName(metric: string): string {
  return metric.slice(0, metric.length - unitOf(metric)[0].length).replaceAll('_', ' ');
}

/**
 * Returns headings for metrics that differ from each other and from `others`. A metric whose short name is
 * ambiguous keeps its unit, as in `lag_ms` and `lag_bytes`.
 */
export function headingsOf(
  metrics: string[],
  others: string[] = [],
  nameOf = describeMetric,
): string[] {
  const names = metrics.map((name) => nameOf(name) + (name.endsWith('_percent') ? ', %' : ''));
  return metrics.map((metric, i) => {
    if ([...others, ...names].filter((name) => name === names[i]).length === 1) return names[i];
    return others.includes(metric) ? `${metric} (result)` : metric;
  });
}

/** Names a metric for an axis, a column or a sentence: `median latency`, `p99.9 service time`. */
export function describeMetric(metric: string): string {
  return metricName(metric)
    .replace(/^service /, 'service time ')
    .replace(/^(.*) (median|mean|max|p\d+)$/, '$2 $1')
    .replace(/^p50 /, 'median ')
    .replace(/^(p\d\d)(\d+) /, '$1.$2 ');
}
