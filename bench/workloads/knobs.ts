/** The knobs that several workloads share, and functions to read and validate knobs. */
import { UsageError } from '../../cli/text/option-values.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';
import type { KnobDefinition } from './workload.ts';

const MIB = 2 ** 20;

export const clients: KnobDefinition = {
  name: 'clients',
  what: 'threads that generate the load',
  usual: 1,
  values: { min: 1, max: 64 },
};

export const window: KnobDefinition = {
  name: 'window',
  what: 'operations in flight per client',
  usual: 1,
  values: { min: 1, max: 4096 },
};

export const entryBytes: KnobDefinition = {
  name: 'entryBytes',
  what: 'payload size of an entry',
  usual: 64,
  values: { min: 1, max: MIB },
  isBytes: true,
};

export const entries: KnobDefinition = {
  name: 'entries',
  what: 'entries in the log before the load starts',
  usual: 100_000,
  values: { min: 1, max: 10_000_000 },
};

export const replicas: KnobDefinition = {
  name: 'replicas',
  what: 'storage units that hold a copy of an entry',
  usual: 2,
  values: { min: 1, max: 8 },
};

export const units: KnobDefinition = {
  name: 'units',
  what: 'storage units, a multiple of the replicas',
  usual: 2,
  values: { min: 1, max: 64 },
};

export const link: KnobDefinition = {
  name: 'link',
  what: 'how clients reach the sequencer and the storage units',
  usual: 'direct',
  values: ['direct', 'mailbox'],
};

export const logBytes: KnobDefinition = {
  name: 'logBytes',
  what: 'memory of a storage unit',
  usual: 64 * MIB,
  values: { min: MIB, max: 2048 * MIB },
  isBytes: true,
};

/** With `later`, an operation completes first and is flushed to disk afterwards. */
export type Durability = 'memory' | 'disk' | 'later';

export const durability: KnobDefinition = {
  name: 'durability',
  what: 'where an operation is stored when it completes',
  usual: 'memory',
  values: ['memory', 'disk'],
};

export const CALLS = ['usual', 'promise'] as const;
export type Call = (typeof CALLS)[number];

export const call: KnobDefinition = {
  name: 'call',
  what: 'the call style; usual: blocking if the window is 1, otherwise a promise',
  usual: 'usual',
  values: CALLS,
};

export const keys: KnobDefinition = {
  name: 'keys',
  what: 'number of keys',
  usual: 10_000,
  values: { min: 1, max: 10_000_000 },
};

export const distribution: KnobDefinition = {
  name: 'distribution',
  what: "how keys are chosen; zipf is YCSB's skewed distribution",
  usual: 'uniform',
  values: ['uniform', 'zipf'],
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
    if (definitions.some((one) => one.name === name)) continue;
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
  if (values.some((one) => one === value)) return;
  throw new UsageError(`${name} must be ${values.join(' or ')}: ${name}=${value}`);
}
