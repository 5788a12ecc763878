/** The output of `tangolog simulate`: its header, progress line, summary and failure message. */

import {
  faultsOf,
  type SeedFailure,
  type SeedOutcome,
} from '../../actors/simulation/simulate-seeds.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { count, grouped, humanise, threeDigits } from '../../common/text/numbers.ts';
import { textTable } from '../../common/text/table.ts';

export interface SimulateOptions {
  /** The first seed. */
  readonly from: number;
  /** The number of seeds. */
  readonly seeds: number;
  /** True if --seed selected a single seed. */
  readonly single: boolean;
  /** The maximum number of events per seed. */
  readonly steps?: number;
  /** Whether to record a longer trace, and print it even if the seed passes. */
  readonly trace: boolean;
}

export interface SimulateReport {
  /** The totals over the seeds that passed. */
  readonly totals: Totals;
  /** The elapsed wall-clock time. */
  readonly seconds: number;
  readonly stoppedEarly: boolean;
  /** The outcome of the last seed that ran, or undefined if that seed failed. */
  readonly last: SeedOutcome | undefined;
  readonly failure: SeedFailure | undefined;
}

/** How often one kind of fault or rare event occurred. */
interface Tally {
  times: number;
  /** The number of seeds in which it occurred. */
  seeds: number;
}

/** FNV-1a, 64 bits. */
const FNV_OFFSET_BASIS = 0xcbf29ce484222325n;
const FNV_PRIME = 0x100000001b3n;

/**
 * Statistics summed over the seeds of a run. A seed runs one or more `Simulation`s, called its worlds. A step
 * is one simulated event, and a mark is the name under which a world counts a rare event.
 */
export class Totals {
  seeds = 0;
  /** The number of events in all simulated worlds. */
  steps = 0;
  virtualMs = 0;
  /** The number of seeds that reached the event limit. */
  cutShort = 0;
  /** Includes the kinds of fault that never occurred, with a count of zero. */
  readonly faults = new Map<string, Tally>();
  /** The rare events. */
  readonly marks = new Map<string, Tally>();
  #hash = FNV_OFFSET_BASIS;

  /** The given `marks` are listed even if they never occur. */
  constructor(marks: readonly string[] = []) {
    for (const mark of marks) this.marks.set(mark, { times: 0, seeds: 0 });
  }

  /** A hash of all events, as 16 hexadecimal digits. Identical runs have equal hashes. */
  get traceHash(): string {
    return this.#hash.toString(16).padStart(16, '0');
  }

  add({ worlds, marks, steps, cutShort }: SeedOutcome): void {
    this.seeds += 1;
    this.steps += steps;
    if (cutShort) this.cutShort += 1;
    for (const simulation of worlds) {
      this.virtualMs += simulation.now();
      for (const digit of simulation.traceHash) {
        const mixed = (this.#hash ^ BigInt(digit.charCodeAt(0))) * FNV_PRIME;
        this.#hash = BigInt.asUintN(64, mixed);
      }
    }
    tally(this.faults, worlds.map(faultsOf).map(Object.entries));
    const returned = marks instanceof Map ? marks.entries() : Object.entries(marks ?? {});
    tally(this.marks, [...worlds.map((simulation: Simulation) => simulation.marks), returned]);
  }
}

/** Adds one seed's counts. A seed with several worlds still counts as one seed. */
function tally(into: Map<string, Tally>, parts: Iterable<[string, number]>[]): void {
  const seen = new Set<string>();
  for (const part of parts) {
    for (const [name, times] of part) {
      const sum = into.get(name) ?? { times: 0, seeds: 0 };
      into.set(name, sum);
      sum.times += times;
      if (times > 0 && !seen.has(name)) sum.seeds += 1;
      if (times > 0) seen.add(name);
    }
  }
}

export function formatHeader({ from, seeds, steps }: SimulateOptions): string {
  const last = from + seeds - 1;
  const which = seeds === 1 ? `seed ${from}` : `seeds ${grouped(from)} to ${grouped(last)}`;
  const limit = steps === undefined ? '' : `, at most ${count(steps, 'event')} per seed`;
  return `the whole log in the simulator: ${which}${limit}`;
}

export function describeProgress(totals: Totals, seeds: number, seconds: number): string {
  return [
    `${seconds.toFixed(1)} s`.padStart(8),
    `${grouped(totals.seeds)} of ${count(seeds, 'seed')}`,
    `${threeDigits(totals.seeds / seconds)} seeds/s`,
    `${humanise(totals.steps, 'events')}`,
  ].join('   ');
}

/** Formats the summary. Its last line is `ok` unless a seed failed. */
export function summarise(options: SimulateOptions, report: SimulateReport): string {
  const { totals, failure } = report;
  // If the first seed failed, there are no totals to report.
  if (failure !== undefined && totals.seeds === 0) return '';
  const { single } = options;
  return [
    '',
    ...tallyTable('fault', totals.faults, single),
    ...tallyTable('rare event', totals.marks, single),
    formatTotals(options, report),
    ...cutShortLines(totals, options),
    `trace hash ${totals.traceHash}`,
    ...(failure === undefined ? ['ok'] : []),
  ].join('\n');
}

function formatTotals({ seeds, single }: SimulateOptions, report: SimulateReport): string {
  const { totals, seconds, stoppedEarly } = report;
  const work = [
    count(totals.steps, 'event'),
    `${threeDigits(totals.virtualMs / 1000)} s of virtual time`,
  ];
  const duration = `in ${humanise(seconds * 1e9, 'ns')}`;
  if (single) return `${work.join(', ')}, ${duration}`;
  const early = stoppedEarly ? `, stopped early: ${grouped(seeds)} were planned` : '';
  const rate = `${threeDigits(totals.seeds / seconds)} seeds/s`;
  return `${count(totals.seeds, 'seed')}, ${work.join(', ')}, ${duration}, ${rate}${early}`;
}

/** Formats the tallies, most frequent first. For a single seed, omits the rows that never occurred. */
function tallyTable(head: string, tallies: ReadonlyMap<string, Tally>, single: boolean): string[] {
  const rows = [...tallies]
    .filter(([, { times }]) => !single || times > 0)
    .sort(([, a], [, b]) => b.times - a.times)
    .map(([name, { times, seeds }]) => [name, grouped(times), ...(single ? [] : [grouped(seeds)])]);
  if (rows.length === 0) return [];
  return [textTable([head, 'times', ...(single ? [] : ['in seeds'])], rows), ''];
}

function cutShortLines(totals: Totals, { single }: SimulateOptions): string[] {
  if (totals.cutShort === 0) return [];
  const subject = single ? '' : `${count(totals.cutShort, 'seed')} `;
  return [`${subject}cut short by --steps, without the checks at the end of a seed`];
}

/**
 * Formats a failure with its reason and the command that reproduces it.
 *
 * @param includeTrace Whether to include the trace and the stack. It is true if --seed was given.
 */
export function explainFailure(
  { seed, reason, trace, cause }: SeedFailure,
  command: string,
  includeTrace: boolean,
): string {
  const steps = trace === '' ? [] : ['the last steps, in virtual time:', trace];
  return [
    `seed ${seed} failed: ${reason}`,
    ...(includeTrace ? [...steps, ...stackFramesOf(cause)] : []),
    `repeat: ${command}`,
  ].join('\n');
}

/** Returns the stack frames of the error's root cause. */
function stackFramesOf(error: unknown): string[] {
  let origin = error;
  while (origin instanceof Error && origin.cause instanceof Error) origin = origin.cause;
  if (!(origin instanceof Error)) return [];
  const frames = origin.stack?.split('\n').filter((line) => /^ +at /.test(line)) ?? [];
  return frames.length === 0 ? [] : ['thrown:', ...frames];
}
