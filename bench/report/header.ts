/** The header of a report: the main result, warnings, what was measured, and on which machine. */

import { count, humanise, percent } from '../../common/text/numbers.ts';
import { REPEATS_MIN } from '../compare/ratio.ts';
import { spreadOf } from '../harness/measure.ts';
import { SHARE_MIN } from '../run/other-load.ts';
import { isCoreToCore } from '../sweep/core-to-core.ts';
import {
  fastestPoint,
  hasMetrics,
  latenciesOf,
  type MeasuredPoint,
  type MeasuredRun,
  mergeNotes,
} from '../sweep/measured-run.ts';
import { fixedValues, knobValue, targetRates } from '../sweep/trial.ts';
import { warmUpWarnings } from '../sweep/warm-up-text.ts';
import type { PaperResults } from './paper-section.ts';
import { ABORTS } from './sweep-sections.ts';
import { describePauses, outagesOf } from './timeline-section.ts';
import {
  capitalize,
  describeKnob,
  describeMetric,
  latencySubject,
  listWords,
  operationsOf,
  showKnob,
  showMetric,
  wordsOf,
} from './words.ts';

/** The maximum number of trial notes that the header lists. */
const NOTES_MAX = 8;

/** A labelled value, such as the machine or the date, and its explanation in small print. */
type Fact = readonly [name: string, value: string, meaning?: string | undefined];

/** Returns a title such as `Appends by clients, window and link`, or the title of the paper's experiment. */
export function titleOf({ file, varying }: MeasuredRun, paper?: PaperResults): string {
  if (paper !== undefined) return `${paper.experiment.name}: ${paper.experiment.title}`;
  const [{ workload }] = file.points;
  const by = varying.length > 0 ? ` by ${listWords(varying.map(({ name }) => wordsOf(name)))}` : '';
  return capitalize(`${workload === 'failover' ? workload : operationsOf(workload)}${by}`);
}

/** Gives the main result, and the range of the aborts over the points if the workload counts them. */
export function headlineOf(run: MeasuredRun): string | undefined {
  const aborts = run.points.flatMap(({ metrics }) => metrics[ABORTS]?.median ?? []);
  if (aborts.length === 0) return describeResult(run);
  const { min, max } = spreadOf(aborts);
  const range = [...new Set([min, max].map((value) => showMetric(value, ABORTS)))].join(' to ');
  return `${describeResult(run) ?? ''} Aborted attempts: ${range}.`;
}

/** Describes the outage if a thread failed, and otherwise the rate. Returns undefined if there is neither. */
function describeResult(run: MeasuredRun): string | undefined {
  const outage = describeOutage(run);
  const best = fastestPoint(run);
  if (outage !== undefined || best === undefined) return outage;
  const rates = targetRates(run.file.points);
  const highest = best.metrics.rate_per_s.median;
  const showRate = (perS: number) => `${humanise(perS)} ${operationsOf(best.point.workload)}/s`;
  const latencies = latenciesOf(run);
  if (rates.length === 0)
    return `Highest rate: ${showRate(highest)}${describePoint(run, best, latencies[0])}.`;
  // Of the points that reached the highest target, name the point with the lowest tail latency.
  const tail = latencies.find((name) => name.includes('_p99_')) ?? latencies[0];
  const tailOf = ({ metrics }: MeasuredPoint) => metrics[tail]?.median ?? Number.POSITIVE_INFINITY;
  const targetOf = ({ point }: MeasuredPoint) => point.rate ?? 0;
  const [reached, second] = run.points
    .filter(({ isBehind }) => !isBehind)
    .sort((a, b) => targetOf(b) - targetOf(a) || tailOf(a) - tailOf(b));
  if (reached === undefined) {
    const missed =
      rates.length > 1 ? 'No target was' : `The target of ${showRate(rates[0])} was not`;
    return `${missed} reached. The highest rate was ${humanise(highest, '/s')}.`;
  }
  const target = showRate(targetOf(reached));
  const tie = second !== undefined && targetOf(second) === targetOf(reached) ? ', fastest' : '';
  const start =
    rates.length > 1
      ? `Highest target reached: ${target}${tie}`
      : `The target of ${target} was reached`;
  return `${start}${describePoint(run, reached, tail)}.`;
}

/** Describes how long no operation completed after a failure. Returns undefined if nothing failed. */
function describeOutage({ points }: MeasuredRun): string | undefined {
  const events = new Set<string>();
  const pausesMs = points.flatMap(({ trials, metrics }) => {
    const firsts = trials.flatMap(({ timeline = [] }) => outagesOf(timeline)[0] ?? []);
    for (const { event } of firsts) events.add(event);
    return firsts.length === 0
      ? []
      : (metrics.gap_median_ms ?? spreadOf(firsts.map(({ ms }) => ms))).median;
  });
  if (events.size === 0) return undefined;
  const event = events.size === 1 ? capitalize([...events][0]) : 'After a failure';
  return `${event}: ${describePauses(pausesMs, operationsOf(points[0].point.workload))}.`;
}

/** For example ` with 2 clients and a window of 256; the median latency is 120 µs`. */
function describePoint(
  { varying }: MeasuredRun,
  { point, metrics }: MeasuredPoint,
  latency: string,
): string {
  const values = varying
    .filter(({ name }) => name in point.knobs)
    .map(({ name }) => describeKnob(name, knobValue(point, name)));
  const knobs = values.length === 0 ? '' : ` with ${listWords(values)}`;
  if (!(latency in metrics)) return knobs;
  const timed = latencySubject([point]);
  const subject = timed === operationsOf(point.workload) ? '' : ` of ${timed}`;
  const value = showMetric(metrics[latency].median, latency);
  return `${knobs}; the ${describeMetric(latency)}${subject} is ${value}`;
}

/** Describes which knobs varied, which were fixed, and how often each point was measured. */
export function describeRun(run: MeasuredRun, paper?: PaperResults): string {
  const { file, varying } = run;
  const { points } = file;
  if (points.length === 0) {
    const names = listWords(paper?.experiments.map(({ name }) => name) ?? []);
    return names === '' ? 'This report has no measurements.' : `Experiments that ran: ${names}.`;
  }
  const rates = targetRates(points);
  const paced =
    rates.length > 1
      ? `${rates.length} target rates`
      : `a target rate of ${humanise(rates[0], '/s')}`;
  const load = `at ${rates.length === 0 ? 'full speed' : paced}`;
  const varied = varying.map(
    ({ name, values }) => `${wordsOf(name)} ${listWords(values.map((one) => showKnob(name, one)))}`,
  );
  // For `ycsb`, a `warmUpMs` of 0 stands for the default rule. The table has the real durations.
  const fixed = Object.entries(fixedValues(points, 'knobs'))
    .filter(([name, value]) => name !== 'warmUpMs' || value !== 0 || points[0].workload !== 'ycsb')
    .map(([name, value]) => `${wordsOf(name)} ${showKnob(name, value)}`);
  return [
    `${describeTrials(run)}, ${load}.`,
    varied.length > 0 ? `Varied: ${varied.join('; ')}.` : '',
    fixed.length > 0 ? `Fixed: ${fixed.join(', ')}.` : '',
  ].join(' ');
}

/** Counts the successful trials, as in `4 points with 2 trials and 5 points with 1 trial of 1 s each`. */
function describeTrials({ file, points }: MeasuredRun): string {
  const counts = points.map(({ trials }) => trials.length).sort((a, b) => b - a);
  while (counts.length < file.points.length) counts.push(0);
  const groups = [...new Set(counts)].map((trials) => {
    const { length } = counts.filter((one) => one === trials);
    return `${count(length, 'point')} with ${count(trials, 'trial')}`;
  });
  return `${listWords(groups)} of ${file.seconds} s${counts.length > 1 ? ' each' : ''}`;
}

export function factsOf({ file }: MeasuredRun, paper?: PaperResults): Fact[] {
  const { machine, versions, commit, coreToCoreNs, points, trials } = file;
  const software = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  const facts: Fact[] = [
    [
      'Machine',
      `${machine.processor}, ${machine.cores} cores, ${machine.memoryGib} GiB`,
      machine.system,
    ],
    ['Versions', software.join(', '), commit && `commit ${commit.slice(0, 12)}`],
    ['Date', machine.date.replace('T', ' ').replace('Z', ' UTC')],
  ];
  // Noise does not affect modelled results.
  if (points.length === 0 && !paper?.experiments.length) return facts;
  const delay =
    'the time for a write to reach another core, which delays all communication between threads';
  facts.push(
    isCoreToCore(coreToCoreNs)
      ? ['Core-to-core latency', humanise(coreToCoreNs, 'ns'), delay]
      : ['Core-to-core latency', 'unknown', 'the machine was too busy to measure it'],
  );
  if (trials.length === 0) return facts;
  const { median, max } = spreadOf(trials.map(({ otherLoad }) => otherLoad));
  const meaning = `of the CPU went to other processes (median); at most ${percent(max)} in a trial`;
  return [...facts, ['Other load', percent(median), meaning]];
}

/** Returns the warnings as sentences, the most serious first. */
export function warningsOf({ file, points }: MeasuredRun, paper?: PaperResults): string[] {
  const { repeats, trials } = file;
  const warnings: string[] = [];
  const ran = paper?.experiments ?? [];
  const notRun = paper?.experiment.experiments?.filter(
    (name) => !ran.some((one) => one.name === name),
  );
  if (notRun?.length) warnings.push(`Incomplete: the results of ${listWords(notRun)} are missing.`);
  if (ran.some(({ quick }) => quick)) {
    warnings.push('The experiments ran with --quick, so their results are not meaningful.');
  }
  const planned = file.points.length * repeats;
  if (trials.length < planned) {
    const empty = file.points.length - points.length;
    const without = empty === 0 ? '' : `; ${empty} of ${file.points.length} points have no results`;
    warnings.push(
      `Incomplete: ${planned - trials.length} of ${planned} trials are missing${without}.`,
    );
  }
  const done = trials.filter(hasMetrics);
  const failed = trials.length - done.length;
  if (failed > 0) warnings.push(`${failed} of ${planned} trials failed and are omitted.`);
  const rates = targetRates(file.points);
  warnings.push(...missedRates(points, rates), ...warmUpWarnings(points));
  const sparse = points.filter(({ metrics }) => !('latency_p99_us' in metrics)).length;
  if (rates.length > 1 && sparse > 0) {
    warnings.push(
      `The charts omit percentiles of ${sparse} of ${points.length} points, which made too few calls. ` +
        'Raise --seconds or --rate.',
    );
  }
  const crowded = done.filter(({ figures }) => figures.is_oversubscribed).length;
  if (crowded > 0)
    warnings.push(`Busy threads outnumbered the cores in ${crowded} of ${done.length} trials.`);
  const loads = done.map(({ otherLoad }) => otherLoad).filter((load) => load > SHARE_MIN);
  if (loads.length > 0) {
    const where = `${loads.length} of ${count(done.length, 'trial')}, up to ${percent(spreadOf(loads).max)}`;
    warnings.push(`Other processes used over ${percent(SHARE_MIN)} of the CPU in ${where}.`);
  }
  const few = points.map((point) => point.trials.length).filter((n) => n < REPEATS_MIN);
  if (few.length > 0) {
    const some = count(few.length, 'point was', 'points were');
    const which = few.length < file.points.length ? some : 'Each point was';
    const times = ['once', 'twice'].filter((_word, i) => few.includes(i + 1)).join(' or ');
    warnings.push(`${which} measured ${times}, so differences may be noise.`);
  }
  return warnings;
}

function missedRates(points: readonly MeasuredPoint[], rates: readonly number[]): string[] {
  const missed = points
    .filter(({ isBehind }) => isBehind)
    .flatMap(({ metrics }) => metrics.rate_per_s?.median ?? []);
  if (missed.length === 0) return [];
  const where = points.length === 1 ? '' : ` at ${missed.length} of ${points.length} points`;
  const what =
    rates.length > 1
      ? `The target rate was not reached${where}.`
      : `The target rate of ${humanise(rates[0], '/s')} was not reached${where}; ` +
        `the lowest rate was ${humanise(Math.min(...missed), '/s')}.`;
  return [
    `${what} Operations then queue up for as long as the trial runs, so their latency is not meaningful.`,
  ];
}

/** Returns the notes that the trials reported. */
export function notesOf({ file }: MeasuredRun): string[] {
  const notes = mergeNotes(file.trials);
  if (notes.length <= NOTES_MAX) return notes;
  return [...notes.slice(0, NOTES_MAX), `${notes.length - NOTES_MAX} more notes are in run.json.`];
}
