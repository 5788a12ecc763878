/** The output of `tangolog simulate`: its header, progress line, summary and failure message. */
import type { SeedFailure, SeedOutcome } from '../../actors/simulation/simulate-seeds.ts';
import { count, humanise } from '../../common/text/numbers.ts';
import { textTable } from '../../common/text/table.ts';
import type { Tally, Totals } from './totals.ts';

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

export function formatHeader({ from, seeds, steps }: SimulateOptions): string {
  const last = from + seeds - 1;
  const which =
    seeds === 1 ? `seed ${from}` : `seeds ${formatNumber(from)} to ${formatNumber(last)}`;
  const limit = steps === undefined ? '' : `, at most ${count(steps, 'event')} per seed`;
  return `the whole log in the simulator: ${which}${limit}`;
}

export function describeProgress(totals: Totals, seeds: number, seconds: number): string {
  return [
    `${seconds.toFixed(1)} s`.padStart(8),
    `${formatNumber(totals.seeds)} of ${count(seeds, 'seed')}`,
    `${formatNumber(totals.seeds / seconds)} seeds/s`,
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
    `${formatNumber(totals.virtualMs / 1000)} s of virtual time`,
  ];
  const duration = `in ${humanise(seconds * 1e9, 'ns')}`;
  if (single) return `${work.join(', ')}, ${duration}`;
  const early = stoppedEarly ? `, stopped early: ${formatNumber(seeds)} were planned` : '';
  const rate = `${formatNumber(totals.seeds / seconds)} seeds/s`;
  return `${count(totals.seeds, 'seed')}, ${work.join(', ')}, ${duration}, ${rate}${early}`;
}

/** Formats the tallies, most frequent first. For a single seed, omits the rows that never occurred. */
function tallyTable(head: string, tallies: ReadonlyMap<string, Tally>, single: boolean): string[] {
  const rows = [...tallies]
    .filter(([, { times }]) => !single || times > 0)
    .sort(([, a], [, b]) => b.times - a.times)
    .map(([name, { times, seeds }]) => [
      name,
      formatNumber(times),
      ...(single ? [] : [formatNumber(seeds)]),
    ]);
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

function formatNumber(number: number): string {
  return number.toLocaleString('en', { maximumFractionDigits: number < 10 ? 3 : 0 });
}
