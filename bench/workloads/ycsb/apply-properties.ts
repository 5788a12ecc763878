/** Decides for each property of `-P` and `-p` whether a sweep follows it, rejects it, or does not use it. */
import { nearestWord } from '../../../common/arguments.ts';
import {
  type Bounds,
  integerOption,
  UsageError,
  wordOption,
} from '../../../common/text/option-values.ts';
import type { AppliedProperties, GivenProperties } from '../../sweep/property-options.ts';
import type { KnobLists, KnobValue } from '../../sweep/trial.ts';
import { type CoreProperties, DEFAULTS, DISTRIBUTIONS, MIXES } from './core-properties.ts';

type Parser = (name: string, text: string) => KnobValue;

export const RECORDS: Bounds = { min: 1, max: 10_000_000 };
export const RECORD_BYTES_MAX = 2 ** 20;
const weight = doubleUpTo(1e9);

/** The properties that a sweep follows. */
const PARSERS: Readonly<Record<string, Parser>> = {
  recordcount: integerIn(RECORDS),
  fieldcount: integerIn({ min: 1, max: 1000 }),
  fieldlength: integerIn({ min: 1, max: RECORD_BYTES_MAX }),
  readproportion: weight,
  updateproportion: weight,
  scanproportion: weight,
  insertproportion: weight,
  readmodifywriteproportion: weight,
  maxscanlength: integerIn({ min: 1, max: 1_000_000 }),
  requestdistribution: (name, text) => wordOption(name, DISTRIBUTIONS)(text),
  hotspotdatafraction: doubleUpTo(1),
  hotspotopnfraction: doubleUpTo(1),
  threadcount: integerIn({ min: 1, max: 64 }),
  target: integerIn({ min: 0, max: 1e9 }),
} satisfies Record<keyof CoreProperties, Parser>;

/** The properties that have a flag of their own. */
const FLAGS = new Map([
  ['recordcount', 'records'],
  ['insertcount', 'records'],
  ['threadcount', 'clients'],
  ['target', 'rate'],
]);

/** The other properties that change YCSB's workload, with the values that describe what a trial does. */
const SUPPORTED = new Map([
  ['workload', ['site.ycsb.workloads.CoreWorkload', 'com.yahoo.ycsb.workloads.CoreWorkload']],
  ['dotransactions', ['true']],
  ['readallfields', ['true']],
  ['writeallfields', ['false']],
  ['dataintegrity', ['false']],
  ['fieldlengthdistribution', ['constant']],
  ['fieldnameprefix', ['field']],
  ['minscanlength', ['1']],
  ['scanlengthdistribution', ['uniform']],
  ['insertorder', ['hashed']],
  ['insertstart', ['0']],
  ['zeropadding', ['1']],
]);

const hasScans = (mix: CoreProperties): boolean => mix.scanproportion > 0;
const hasHotspot = (mix: CoreProperties): boolean => mix.requestdistribution === 'hotspot';

/** The properties that have an effect only on some mixes. */
const CONDITIONS = new Map<string, (mix: CoreProperties) => boolean>([
  ['maxscanlength', hasScans],
  ['minscanlength', hasScans],
  ['scanlengthdistribution', hasScans],
  ['hotspotdatafraction', hasHotspot],
  ['hotspotopnfraction', hasHotspot],
  [
    'readallfields',
    (mix) => mix.readproportion + mix.scanproportion + mix.readmodifywriteproportion > 0,
  ],
  ['writeallfields', (mix) => mix.updateproportion + mix.readmodifywriteproportion > 0],
]);

/** See `Workload.applyProperties`. A value that has no effect is not checked. */
export function applyProperties(given: GivenProperties, flags: KnobLists): AppliedProperties {
  const lists: Record<string, readonly KnobValue[]> = { mix: flags.mix ?? ['custom'] };
  const mixes = lists.mix.map((mix) => MIXES[mix]);
  const properties: Record<string, KnobValue> = {};
  const unused: string[] = [];
  const affectedBy = (name: string) =>
    mixes.filter((mix) => CONDITIONS.get(name)?.({ ...DEFAULTS, ...properties, ...mix }) ?? true);
  // YCSB loads and chooses only `insertcount` records, so that must be all of them.
  const records = given.get('recordcount')?.text ?? String(DEFAULTS.recordcount);
  const supported = new Map([...SUPPORTED, ['insertcount', [records]]]);
  // The conditional properties come last, because their conditions read the others.
  const ordered = [...given].sort(
    ([a], [b]) => Number(CONDITIONS.has(a)) - Number(CONDITIONS.has(b)),
  );
  for (const [name, { text, source }] of ordered) {
    const affected = affectedBy(name);
    const flag = overridingFlag(name, flags, affected);
    const allowed = supported.get(name);
    try {
      if (affected.length === 0) unused.push(name);
      else if (flag !== undefined) unused.push(`${name} (overridden by --${flag})`);
      else if (Object.hasOwn(PARSERS, name)) properties[name] = PARSERS[name](name, text);
      else if (allowed !== undefined) checkSupported(name, text, allowed);
      else unused.push(describeUnknown(name));
    } catch (error) {
      throw error instanceof UsageError ? new UsageError(`${source}: ${error.message}`) : error;
    }
  }
  // A `target` of 0 means full speed, so it sets no rate.
  for (const [name, flag] of FLAGS) if (properties[name]) lists[flag] = [properties[name]];
  return { lists, properties, unused };
}

function overridingFlag(
  name: string,
  flags: KnobLists,
  mixes: readonly object[],
): string | undefined {
  const flag = FLAGS.get(name);
  if (flag !== undefined && flag in flags) return flag;
  return mixes.every((mix) => Object.hasOwn(mix, name)) ? 'mix' : undefined;
}

function checkSupported(name: string, text: string, allowed: readonly string[]): void {
  // Java ignores the case of a boolean.
  if (allowed.includes(/^(true|false)$/i.test(text) ? text.toLowerCase() : text)) return;
  throw new UsageError(`${name}=${text} is not supported; remove it, or use ${name}=${allowed[0]}`);
}

function describeUnknown(name: string): string {
  const nearest = nearestWord(name, Object.keys(PARSERS));
  // YCSB has other properties with similar names, such as `minfieldlength`, but they differ in length.
  const isTypo = nearest !== undefined && Math.abs(nearest.length - name.length) < 2;
  return isTypo ? `${name} (did you mean ${nearest}?)` : name;
}

function integerIn(bounds: Bounds): Parser {
  return (name, text) => integerOption(name, bounds)(text);
}

/** Accepts the decimal forms of Java's `Double.parseDouble`, such as `.5`, `1.`, `5e-2` and `0.5f`. */
function doubleUpTo(max: number): Parser {
  return (name, text) => {
    const value = Number(/^(\+?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)[df]?$/i.exec(text)?.[1]);
    if (value <= max) return value;
    throw new UsageError(`${name} must be a number from 0 to ${max}: ${name}=${text}`);
  };
}
