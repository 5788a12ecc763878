/** The knobs that several workloads share, and functions to define, read and validate knobs. */
import { UsageError } from '../../common/text/option-values.ts';
import type { Knob, KnobSpecs, StandardKnobs, WorkloadDefinition } from '../define-workload.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';

export type Durability = StandardKnobs['durability'];

/** A knob with its camel-case name and all its required fields. */
export type KnobDefinition = Knob &
  Required<Pick<Knob, 'description' | 'values'>> & { name: string };

export type KnobRange = Omit<KnobDefinition, 'defaultValue'>;

const MIB = 2 ** 20;

export function range(description: string, defaultValue: number, min: number, max: number) {
  return { description, defaultValue, values: { min, max } };
}

/** Defines a knob whose default is the first of its words. */
export function choice<const W extends string>(description: string, values: readonly W[]) {
  return { description, defaultValue: values[0], values };
}

const STANDARD: Readonly<Record<string, Knob>> = {
  clients: range('clients that generate the load', 1, 1, 64),
  clientsAs: choice('where the clients run', ['threads', 'processes']),
  window: range('calls in flight per client', 1, 1, 4096),
  call: choice('usual: blocking calls at a window of 1, if there are any; promise: async calls', [
    'usual',
    'promise',
  ]),
  link: choice('how clients reach the sequencer and the storage units', ['direct', 'mailbox']),
  replicas: range('storage units that hold a copy of an entry', 2, 1, 8),
  units: range('storage units; must be a multiple of --replicas', 2, 1, 64),
  logBytes: {
    ...range('size limit of the log, per chain', 64 * MIB, MIB, 2048 * MIB),
    isBytes: true,
  },
  durability: choice('where the data is when a write completes', ['memory', 'disk', 'later']),
} satisfies Record<keyof StandardKnobs, Knob>;

/** The knobs that choose the layout of a log and its link, with their defaults. */
export const LOG_KNOBS = { replicas: 2, units: 2, link: 'direct' } as const;

export const entryBytes = { ...range('payload size of an entry', 64, 1, MIB), isBytes: true };
export const entries = range('entries in the log before the load starts', 100_000, 1, 10_000_000);
export const keys = range('number of keys', 10_000, 1, 10_000_000);
export const distribution = choice(
  'how keys are chosen; zipf: skewed, as in YCSB; strings: uniform, with string keys',
  ['uniform', 'zipf', 'strings'],
);

export const WARM_UP_KNOB = {
  name: 'warmUpMs',
  description: 'fixed duration of the warm-up; 0: none',
  values: { min: 0, max: 60_000 },
} satisfies KnobRange;

export const CHAINS_KNOB = {
  name: 'chains',
  description: 'chains of storage units; replaces --units with chains × replicas',
  values: { min: 1, max: 64 },
} satisfies KnobRange;

/**
 * Returns the knobs that a sweep adds to a workload's own, whose names take precedence. They have no default,
 * so a point has one only if its flag is given.
 */
export function optionalKnobs(own: readonly KnobRange[]): KnobRange[] {
  const has = (name: string): boolean => own.some((knob) => knob.name === name);
  const chains = has('units') && has('replicas') ? [CHAINS_KNOB] : [];
  return [...chains, WARM_UP_KNOB].filter(({ name }) => !has(name));
}

/** Expands the short forms of a definition's knobs, and adds the standard knobs. */
export function knobsOf({ knobs, standardKnobs = true }: WorkloadDefinition): KnobDefinition[] {
  const specs: KnobSpecs = { ...(standardKnobs ? STANDARD : {}), ...knobs };
  return Object.entries(specs).map(([name, spec]) => {
    const list = Array.isArray(spec) && { defaultValue: spec[0], values: spec };
    const knob = list || (typeof spec === 'object' ? (spec as Knob) : { defaultValue: spec });
    const isFraction = typeof knob.defaultValue === 'number' && knob.defaultValue % 1 !== 0;
    const values = { min: 0, max: Number.MAX_SAFE_INTEGER };
    return { description: name, values, isFraction, ...STANDARD[name], ...knob, name };
  });
}

/** Throws a UsageError for the first knob that is unknown or out of range. */
export function checkKnobs(point: Point, definitions: readonly KnobRange[]): void {
  for (const definition of definitions) checkValue(definition, point.knobs[definition.name]);
  for (const name of Object.keys(point.knobs)) {
    if (definitions.some((definition) => definition.name === name)) continue;
    throw new UsageError(`${point.workload} has no knob ${name}`);
  }
}

export function checkValue({ name, values, isFraction }: KnobRange, value?: KnobValue): void {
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
