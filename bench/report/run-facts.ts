/** The header of a report: what was measured, on which machine, and warnings about the results. */

import { REPEATS_MIN } from '../compare/ratio.ts';
import { spreadOf } from '../harness/measure.ts';
import { paperExperiments } from '../papers/paper-experiments.ts';
import { SHARE_MIN } from '../run/other-load.ts';
import { isCoreToCore } from '../sweep/core-to-core.ts';
import { mergeNotes } from '../sweep/trial-notes.ts';
import type { ExperimentResults } from './experiment-points.ts';
import { hasMetrics, type MeasuredRun, reachesRate } from './measured-run.ts';
import { showValue, threeDigits } from './page/numbers.ts';
import { capitalize, listWords, operationsOf, showKnob, wordsOf } from './words.ts';

/** The maximum number of trial notes that the header lists. */
const NOTES_MAX = 8;

/** A labelled value in the header, such as the machine or the date. */
export interface Fact {
  readonly name: string;
  readonly value: string;
  /** An explanation, shown in small print below the value. */
  readonly meaning?: string;
  readonly isCode?: boolean;
  /** True if the fact spans a whole row. */
  readonly isWide?: boolean;
}

function paperOf({ paper }: MeasuredRun['file']) {
  return paperExperiments.find(({ name }) => name === paper);
}

/** Returns a title such as `Appends by clients, window and link`, or the title of the paper's experiment. */
export function titleOf({ file, varying }: MeasuredRun): string {
  const paper = paperOf(file);
  if (paper !== undefined) return `${paper.name}: ${paper.title}`;
  const workloads = [...new Set(file.points.map(({ workload }) => workload))];
  const names = workloads.map((one) => (one === 'failover' ? 'failover' : operationsOf(one)));
  const subject = listWords([...new Set(names)]);
  const knobs = varying.filter(({ name }) => name !== 'workload').map(({ name }) => wordsOf(name));
  const by = knobs.length > 0 ? ` by ${listWords(knobs)}` : '';
  return capitalize(`${subject || 'nothing measured'}${by}`);
}

type Experiments = readonly ExperimentResults[];

/** Describes which knobs varied, which were fixed, and how often each point was measured. */
export function describeRun({ file, varying }: MeasuredRun, experiments: Experiments = []): string {
  const names = listWords(experiments.map(({ name }) => name));
  if (file.points.length === 0) {
    return names === '' ? 'This report has no measurements.' : `Experiments that ran: ${names}.`;
  }
  const { points, repeats, seconds, rate } = file;
  const times = repeats === 1 ? 'once' : `${repeats} times`;
  const length = showValue(seconds, 's');
  const count =
    points.length === 1
      ? `One point, measured ${times} for ${length}`
      : `${points.length} points, each measured ${times} for ${length}`;
  const load =
    rate === undefined ? 'at full speed' : `at a target rate of ${showValue(rate, 'per_s')}`;
  const varied = varying.map(
    ({ name, values }) => `${wordsOf(name)} ${listWords(values.map((one) => showKnob(name, one)))}`,
  );
  const fixed = Object.entries(points[0]?.knobs ?? {})
    .filter(([name]) => !varying.some((knob) => knob.name === name))
    .map(([name, value]) => `${wordsOf(name)} ${showKnob(name, value)}`);
  return [
    `${count}, ${load}.`,
    ...(varied.length > 0 ? [`Varied: ${varied.join('; ')}.`] : []),
    ...(fixed.length > 0
      ? [`${points.length === 1 ? 'Knobs' : 'Fixed'}: ${fixed.join(', ')}.`]
      : []),
  ].join(' ');
}

export function factsOf({ file }: MeasuredRun, experiments: Experiments = []): Fact[] {
  const { machine, versions, commit, coreToCoreNs, repeats } = file;
  const otherLoads = file.trials.map(({ otherLoad }) => otherLoad).filter(Number.isFinite);
  const seed = seedOf(file.command);
  const software = Object.entries(versions).map(([name, version]) => `${name} ${version}`);
  const commonFacts = [
    ...paperFacts(file),
    {
      name: 'Command',
      value: `tangolog ${file.command.join(' ')}`,
      isCode: true,
      isWide: true,
    },
    {
      name: 'Machine',
      value: `${machine.processor}, ${machine.cores} cores, ${machine.memoryGib} GiB`,
      meaning: machine.system,
    },
    {
      name: 'Versions',
      value: software.join(', ') || `Node ${machine.node}`,
      ...(commit !== undefined && { meaning: `commit ${commit.slice(0, 12)}` }),
    },
    { name: 'Date', value: machine.date.replace('T', ' ').replace('Z', ' UTC') },
  ];
  const hasSweep = file.points.length > 0;
  // If nothing was measured, omit the facts about noise, which does not affect modelled results.
  if (!hasSweep && experiments.length === 0) return commonFacts;
  return [
    ...commonFacts,
    {
      name: 'Core-to-core latency',
      value: isCoreToCore(coreToCoreNs) ? showValue(coreToCoreNs, 'ns') : 'unknown',
      meaning: isCoreToCore(coreToCoreNs)
        ? 'the time for a write to reach another core, which delays all communication between threads'
        : 'the machine was too busy to measure it',
    },
    ...(otherLoads.length > 0 ? [otherLoadFact(otherLoads)] : []),
    ...(hasSweep ? [repeatsFact(repeats, seed)] : []),
  ];
}

function paperFacts(file: MeasuredRun['file']): Fact[] {
  const paper = paperOf(file);
  if (paper === undefined) return [];
  const name = `The ${paper.name.startsWith('C') ? 'CORFU' : 'Tango'} paper`;
  return [
    { name, value: paper.paper, isWide: true },
    { name: 'Here', value: paper.here, isWide: true },
  ];
}

function repeatsFact(repeats: number, seed: string | undefined): Fact {
  const meaning = `of each point, in random order${seed === undefined ? '' : ` (seed ${seed})`}`;
  return { name: 'Repeats', value: String(repeats), meaning };
}

function otherLoadFact(otherLoads: readonly number[]): Fact {
  const { median, max } = spreadOf(otherLoads);
  const meaning = `of the CPU went to other processes (median); at most ${percent(max)} in a trial`;
  return { name: 'Other load', value: percent(median), meaning };
}

function percent(share: number): string {
  return `${share < 0.1 ? threeDigits(Math.round(share * 1000) / 10) : Math.round(share * 100)} %`;
}

/** Finds the seed in the command line, given as `--seed 7` or `--seed=7`. */
function seedOf(command: readonly string[]): string | undefined {
  const index = command.indexOf('--seed');
  if (index >= 0) return command[index + 1];
  return command.find((word) => word.startsWith('--seed='))?.slice('--seed='.length);
}

/** Returns the warnings as sentences, the most serious first. */
export function warningsOf(run: MeasuredRun, experiments: Experiments = []): string[] {
  const { file } = run;
  const planned = file.points.length * file.repeats;
  const done = file.trials.filter(hasMetrics);
  const failed = file.trials.length - done.length;
  const missing = planned - file.trials.length;
  const warnings = experimentWarnings(file, experiments);
  if (missing > 0) {
    const points = file.points.length - run.points.length;
    const without =
      points === 0 ? '' : `; ${points} of ${file.points.length} points have no results`;
    warnings.push(`Incomplete: ${missing} of ${planned} trials are missing${without}.`);
  }
  if (failed > 0) warnings.push(`${failed} of ${planned} trials failed and are omitted.`);
  if (file.rate !== undefined) warnings.push(...missedRate(run, file.rate));
  const crowded = done.filter(({ figures }) => figures.is_oversubscribed).length;
  if (crowded > 0)
    warnings.push(`Busy threads outnumbered the cores in ${crowded} of ${done.length} trials.`);
  const disturbed = done.filter(({ otherLoad }) => otherLoad > SHARE_MIN).length;
  if (disturbed > 0) {
    const most = percent(Math.max(...done.map(({ otherLoad }) => otherLoad)));
    const trials =
      disturbed === done.length ? 'every trial' : `${disturbed} of ${done.length} trials`;
    warnings.push(
      `Other processes used over ${percent(SHARE_MIN)} of the CPU in ${trials}, up to ${most}.`,
    );
  }
  if (file.repeats < REPEATS_MIN && done.length > 0) {
    const times = file.repeats === 1 ? 'once' : 'twice';
    warnings.push(`Each point was measured ${times}, so differences may be noise.`);
  }
  return warnings;
}

function experimentWarnings(file: MeasuredRun['file'], experiments: Experiments): string[] {
  const names = experiments.map(({ name }) => name);
  const missing = (paperOf(file)?.experiments ?? []).filter((name) => !names.includes(name));
  return [
    ...(missing.length > 0
      ? [`Incomplete: the results of ${listWords(missing)} are missing.`]
      : []),
    ...(experiments.some(({ quick }) => quick)
      ? ['The experiments ran with --quick, so their results are not meaningful.']
      : []),
  ];
}

function missedRate(run: MeasuredRun, rate: number): string[] {
  const { points } = run;
  const missed = points
    .filter((point) => !reachesRate(run, point))
    .flatMap(({ figures }) => figures.rate_per_s?.median ?? []);
  if (missed.length === 0) return [];
  const some =
    missed.length === points.length ? 'any point' : `${missed.length} of ${points.length} points`;
  const where = points.length === 1 ? '' : ` at ${some}`;
  const least = showValue(Math.min(...missed), 'per_s');
  return [
    `The target rate of ${showValue(rate, 'per_s')} was not reached${where}; ` +
      `the lowest rate was ${least}. ` +
      'Operations then queue up for as long as the trial runs, so their latency is not meaningful.',
  ];
}

/** Returns the notes that the trials reported. */
export function notesOf({ file }: MeasuredRun): string[] {
  const notes = mergeNotes(file.trials);
  if (notes.length <= NOTES_MAX) return notes;
  return [...notes.slice(0, NOTES_MAX), `${notes.length - NOTES_MAX} more notes are in run.json.`];
}
