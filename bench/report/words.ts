/** Names of knobs, figures and workloads in plain English. */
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

/** What a workload does many of: `appends`. */
export function operationsOf(workload: string): string {
  return OPERATIONS[workload] ?? 'operations';
}

/** Of all points of a run together. */
export function operationsIn(points: readonly { readonly point: Point }[]): string {
  const names = new Set(points.map(({ point }) => operationsOf(point.workload)));
  const [name] = names;
  return names.size === 1 ? name : 'operations';
}

/** What a latency is of, where that is not what the rate counts: `plays`. */
export function timedOf(workload: string): string {
  return ['playback', 'views'].includes(workload) ? 'playbacks' : operationsOf(workload);
}

const KILLED: Readonly<Record<string, string>> = {
  none: 'no thread killed',
  handover: 'the sequencer replaced',
};

const PHRASES: Readonly<Record<string, (value: string) => string>> = {
  workload: operationsOf,
  result: (value) => value,
  call: (value) => `${value} calls`,
  writes_per_s: (value) => `${value} writes/s`,
  commandsPerSecond: (value) => `${value} commands/s from each`,
  window: (value) => `a window of ${value}`,
  entryBytes: (value) => `entries of ${value}`,
  logBytes: (value) => `units of ${value}`,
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
  burst: (value) => `${value} in one go`,
  killEveryMs: (value) => `a death every ${value} ms`,
};

/** What is counted, with a word for one of it. */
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

/** Whole numbers below a million with all their digits, bytes in their unit. */
export function showKnob(name: string, value: KnobValue | undefined): string {
  if (value === undefined) return '–';
  if (typeof value === 'string') return value;
  if (name.endsWith('Bytes')) return showBytes(value);
  return value < 1e6 ? value.toLocaleString('en') : showCount(value);
}

/** To stand after `with`: `2 clients`, `a window of 256`, `the direct link`. */
export function describeKnob(name: string, value: KnobValue | undefined): string {
  const shown = showKnob(name, value);
  if (Object.hasOwn(PHRASES, name)) return PHRASES[name](shown);
  if (Object.hasOwn(COUNTED, name)) return `${shown} ${value === 1 ? COUNTED[name] : name}`;
  return `${wordsOf(name)} ${shown}`;
}

/** `entryBytes` is `entry bytes`. */
export function wordsOf(name: string): string {
  return name
    .replace(/_/g, ' ')
    .replace(/([a-z])([A-Z])/g, '$1 $2')
    .toLowerCase();
}

/** `a, b and c`. */
export function listWords(words: readonly string[]): string {
  if (words.length < 2) return words.join('');
  return `${words.slice(0, -1).join(', ')} and ${words[words.length - 1]}`;
}

export function capital(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const UNITS = ['per_s', 'percent', 'bytes', 'ns', 'us', 'ms', 's'] as const;

export interface FigureWords {
  /** `latency, 99 %`. */
  readonly label: string;
  /** The same in a sentence, after `the`: `99th percentile of the latency`, `median gap`. */
  readonly phrase: string;
  /** As showValue has it. */
  readonly unit: string;
}

/** Of a figure's name, as `latency_p99_us`. */
export function describeFigure(name: string): FigureWords {
  const unit = UNITS.find((one) => name.endsWith(`_${one}`)) ?? '';
  const bare = unit === '' ? name : name.slice(0, -unit.length - 1);
  const [, whole, part] = /^(.*)_(median|mean|max)$/.exec(bare) ?? [];
  if (whole !== undefined) {
    const phrase = `${part === 'max' ? 'longest' : part} ${wordsOf(whole)}`;
    return { label: `${wordsOf(whole)}, ${part}`, phrase, unit };
  }
  const [, what, digits] = /^(.*)_p(\d+)$/.exec(bare) ?? [];
  // `aborted` is a count, and `aborted_percent` stands beside it.
  const label = unit === 'percent' ? `${wordsOf(bare)}, %` : wordsOf(bare);
  if (what === undefined) return { label, phrase: wordsOf(bare), unit };
  const quantity = what === 'service' ? 'service time' : wordsOf(what);
  if (digits === '50') return { label: `${quantity}, median`, phrase: `median ${quantity}`, unit };
  const percent = percentOf(digits);
  const phrase = `p${percent} ${quantity}`;
  return { label: `${quantity}, ${percent}\u00a0%`, phrase, unit };
}

/** `999` is 99.9. */
function percentOf(digits: string): string {
  return digits.length > 2 ? `${digits.slice(0, 2)}.${digits.slice(2)}` : digits;
}

