/** English names for knobs, metrics and workloads. */
import type { KnobValue, Point } from '../sweep/trial.ts';
import { showBytes, showCount } from './page/numbers.ts';

const OPERATIONS: Readonly<Record<string, string>> = {
  append: 'appends',
  read: 'reads',
  fill: 'fills',
  playback: 'entries',
  transactions: 'transactions',
  startup: 'calls',
  views: 'changes',
};

/** Returns the plural name of a workload's operation, such as `appends`. */
export function operationsOf(workload: string): string {
  return OPERATIONS[workload] ?? 'operations';
}

/** Returns the operation name that all points share, or `operations` if they differ. */
export function operationsIn(points: readonly { readonly point: Point }[]): string {
  const names = new Set(points.map(({ point }) => operationsOf(point.workload)));
  const [name] = names;
  return names.size === 1 ? name : 'operations';
}

/**
 * Returns the plural name of what a workload's latency measures. This is not always what its rate counts:
 * `playback` counts entries, but times whole playbacks.
 */
export function latencySubject(workload: string): string {
  return ['playback', 'views'].includes(workload) ? 'playbacks' : operationsOf(workload);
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
  killEveryMs: (value) => `a kill every ${value} ms`,
};

/** Knobs that are counts, each with its singular noun. */
const COUNTED: Readonly<Record<string, string>> = {
  clients: 'client',
  calls: 'call',
  replicas: 'replica',
  units: 'unit',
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

/** Formats a knob value. Numbers below a million have all their digits, and byte counts get a unit. */
export function showKnob(name: string, value: KnobValue | undefined): string {
  if (value === undefined) return '–';
  if (typeof value === 'string') return value;
  if (name.endsWith('Bytes')) return showBytes(value);
  return value < 1e6 ? value.toLocaleString('en') : showCount(value);
}

/** Returns a phrase that can follow `with`: `2 clients`, `a window of 256`, `the direct link`. */
export function describeKnob(name: string, value: KnobValue | undefined): string {
  const shown = showKnob(name, value);
  if (Object.hasOwn(PHRASES, name)) return PHRASES[name](shown);
  if (Object.hasOwn(COUNTED, name)) return `${shown} ${value === 1 ? COUNTED[name] : name}`;
  return `${wordsOf(name)} ${shown}`;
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

const UNITS = ['per_s', 'percent', 'bytes', 'ns', 'us', 'ms', 's'] as const;

export interface MetricWords {
  /** The label for an axis or column, such as `latency, 99 %`. */
  readonly label: string;
  /** The name within a sentence, after `the`, such as `p99 latency` or `median gap`. */
  readonly phrase: string;
  /** A unit that `showValue` accepts. */
  readonly unit: string;
}

/** Describes a metric, given its name, such as `latency_p99_us`. */
export function describeMetric(name: string): MetricWords {
  const unit = UNITS.find((one) => name.endsWith(`_${one}`)) ?? '';
  const bare = unit === '' ? name : name.slice(0, -unit.length - 1);
  const [, whole, part] = /^(.*)_(median|mean|max)$/.exec(bare) ?? [];
  if (whole !== undefined) {
    const phrase = `${part === 'max' ? 'longest' : part} ${wordsOf(whole)}`;
    return { label: `${wordsOf(whole)}, ${part}`, phrase, unit };
  }
  const [, what, digits] = /^(.*)_p(\d+)$/.exec(bare) ?? [];
  // The `%` distinguishes `aborted_percent` from the count `aborted`.
  const label = unit === 'percent' ? `${wordsOf(bare)}, %` : wordsOf(bare);
  if (what === undefined) return { label, phrase: wordsOf(bare), unit };
  const quantity = what === 'service' ? 'service time' : wordsOf(what);
  if (digits === '50') return { label: `${quantity}, median`, phrase: `median ${quantity}`, unit };
  const percent = percentOf(digits);
  const phrase = `p${percent} ${quantity}`;
  return { label: `${quantity}, ${percent}\u00a0%`, phrase, unit };
}

/** Converts `999` to `99.9`. */
function percentOf(digits: string): string {
  return digits.length > 2 ? `${digits.slice(0, 2)}.${digits.slice(2)}` : digits;
}
