/** The knobs that several workloads share, and functions to read and validate knobs. */
import { UsageError } from '../../cli/text/option-values.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';
import type { KnobDefinition } from './workload.ts';

const MIB = 2 ** 20;

export const clients: KnobDefinition = {
  name: 'clients',
  description: 'threads that generate the load',
  defaultValue: 1,
  values: { min: 1, max: 64 },
};

export const window: KnobDefinition = {
  name: 'window',
  description: 'calls in flight per client',
  defaultValue: 1,
  values: { min: 1, max: 4096 },
};

export const entryBytes: KnobDefinition = {
  name: 'entryBytes',
  description: 'payload size of an entry',
  defaultValue: 64,
  values: { min: 1, max: MIB },
  isBytes: true,
};

export const entries: KnobDefinition = {
  name: 'entries',
  description: 'entries in the log before the load starts',
  defaultValue: 100_000,
  values: { min: 1, max: 10_000_000 },
};

export const replicas: KnobDefinition = {
  name: 'replicas',
  description: 'storage units that hold a copy of an entry',
  defaultValue: 2,
  values: { min: 1, max: 8 },
};

export const units: KnobDefinition = {
  name: 'units',
  description: 'storage units; must be a multiple of --replicas',
  defaultValue: 2,
  values: { min: 1, max: 64 },
};

export const link: KnobDefinition = {
  name: 'link',
  description: 'how clients reach the sequencer and the storage units',
  defaultValue: 'direct',
  values: ['direct', 'mailbox'],
};

export const logBytes: KnobDefinition = {
  name: 'logBytes',
  description: 'size limit of the log, per chain of storage units',
  defaultValue: 64 * MIB,
  values: { min: MIB, max: 2048 * MIB },
  isBytes: true,
};

/**
 * Where the data is when an operation completes. With `later`, it is in memory and is flushed to disk
 * afterwards.
 */
export type Durability = 'memory' | 'disk' | 'later';

export const durability: KnobDefinition = {
  name: 'durability',
  description: 'where the data is when a write completes',
  defaultValue: 'memory',
  values: ['memory', 'disk'],
};

/**
 * `usual` makes blocking calls if the window is 1 and the store has them. `promise` makes async calls if the
 * store has them.
 */
export const CALLS = ['usual', 'promise'] as const;
export type Call = (typeof CALLS)[number];

export const call: KnobDefinition = {
  name: 'call',
  description:
    'usual: blocking calls if the window is 1 and the store has them; promise: async calls',
  defaultValue: 'usual',
  values: CALLS,
};

export const keys: KnobDefinition = {
  name: 'keys',
  description: 'number of keys',
  defaultValue: 10_000,
  values: { min: 1, max: 10_000_000 },
};

export const distribution: KnobDefinition = {
  name: 'distribution',
  description: 'how keys are chosen; zipf: skewed, as in YCSB; strings: uniform, with string keys',
  defaultValue: 'uniform',
  values: ['uniform', 'zipf', 'strings'],
};

/** Returns the value of a numeric knob. */
export function numberOf({ knobs }: Point, name: string): number {
  const value = knobs[name];
  if (typeof value === 'number') return value;
  throw new UsageError(`${name} must be a number: ${name}=${value}`);
}

/** Returns the value of a string knob. `W` is the type of its values, which `checkKnobs` has validated. */
export function wordOf<W extends string>({ knobs }: Point, name: string): W {
  return knobs[name] as W;
}

/** Throws a UsageError for the first knob that is missing, unknown or out of range. */
export function checkKnobs(point: Point, definitions: readonly KnobDefinition[]): void {
  for (const definition of definitions) checkValue(definition, point.knobs[definition.name]);
  for (const name of Object.keys(point.knobs)) {
    if (definitions.some((definition) => definition.name === name)) continue;
    throw new UsageError(`${point.workload} has no knob ${name}`);
  }
}

function checkValue({ name, values, isFraction }: KnobDefinition, value?: KnobValue): void {
  if ('min' in values) {
    const { min, max } = values;
    const isNumber = typeof value === 'number' && (isFraction || Number.isInteger(value));
    if (isNumber && value >= min && value <= max) return;
    const kind = isFraction ? 'a number' : 'an integer';
    throw new UsageError(`${name} must be ${kind} from ${min} to ${max}: ${name}=${value}`);
  }
  if (values.some((allowed) => allowed === value)) return;
  throw new UsageError(`${name} must be ${values.join(' or ')}: ${name}=${value}`);
}
