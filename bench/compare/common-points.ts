/** Finds the points that two runs have in common, and checks that the runs are comparable. */

import { show } from '../../common/arguments.ts';
import { flagOf, UsageError } from '../../common/text/option-values.ts';
import type { RunFile, RunTrial } from '../sweep/run-file.ts';
import type { KnobValue, Point } from '../sweep/trial.ts';

/** A point with its trials in run A and in run B. */
export interface CommonPoint {
  readonly point: Point;
  readonly a: readonly RunTrial[];
  readonly b: readonly RunTrial[];
}

/** Returns the points that have trials in both runs, in A's order. Throws a UsageError if there are none. */
export function commonPoints(a: RunFile, b: RunFile): CommonPoint[] {
  const ofA = trialsByPoint(a);
  const ofB = trialsByPoint(b);
  const common = [...ofA].flatMap(([key, { point, trials }]) => {
    const other = ofB.get(key);
    return other === undefined ? [] : [{ point, a: trials, b: other.trials }];
  });
  if (common.length > 0) return common;
  throw new UsageError(explainNoCommonPoint(a, b));
}

interface PointTrials {
  readonly point: Point;
  readonly trials: RunTrial[];
}

function trialsByPoint(run: RunFile): Map<string, PointTrials> {
  const found = new Map<string, PointTrials>();
  for (const trial of run.trials) {
    const point = run.points[trial.point];
    const knobs = Object.entries(point.knobs).sort(([one], [other]) => (one < other ? -1 : 1));
    const key = JSON.stringify([point.workload, knobs]);
    const known = found.get(key);
    if (known === undefined) found.set(key, { point, trials: [trial] });
    else known.trials.push(trial);
  }
  return found;
}

function explainNoCommonPoint(a: RunFile, b: RunFile): string {
  for (const [name, run] of Object.entries({ A: a, B: b })) {
    if (run.trials.length === 0) return `${name} has no trials, so there is nothing to compare`;
  }
  const workloads = [a, b].map((run) => unique(run.points.map(({ workload }) => workload)));
  if (!workloads[0].some((one) => workloads[1].includes(one))) {
    return `the workloads differ: A has ${workloads[0].join(', ')}, B has ${workloads[1].join(', ')}`;
  }
  const names = unique([...a.points, ...b.points].flatMap(({ knobs }) => Object.keys(knobs)));
  for (const name of names) {
    const [ofA, ofB] = [a, b].map((run) => unique(run.points.map(({ knobs }) => knobs[name])));
    if (ofA.some((value) => ofB.includes(value))) continue;
    const format = (values: readonly (KnobValue | undefined)[]): string =>
      values.map((value) => (value === undefined ? 'not given' : value)).join(', ');
    return `no common point: ${flagOf(name).slice(2)} is ${format(ofA)} in A and ${format(ofB)} in B`;
  }
  return 'no common point: A and B use different combinations of knob values';
}

/**
 * Throws a UsageError if the runs differ in the duration of a trial or in the target rate. Unless
 * `anyMachine` is set, it also throws if they differ in the processor or the number of cores.
 */
export function checkComparable(a: RunFile, b: RunFile, anyMachine: boolean): void {
  if (a.seconds !== b.seconds) {
    throw new UsageError(
      `the trials lasted ${a.seconds} s in A and ${b.seconds} s in B: use the same --seconds`,
    );
  }
  if (a.rate !== b.rate) {
    const [ofA, ofB] = [a, b].map(({ rate }) => (rate === undefined ? 'no rate' : `rate ${rate}`));
    throw new UsageError(`A ran with ${ofA} and B with ${ofB}: use the same --rate`);
  }
  const differences = machineDifferences(a, b);
  if (differences.length === 0 || anyMachine) return;
  const differenceList = differences.join(', ');
  throw new UsageError(
    `A and B ran on different machines (${differenceList}): pass --anyway to compare them`,
  );
}

/** Returns a phrase for each difference in hardware, such as `2 and 8 cores`. */
export function machineDifferences({ machine: a }: RunFile, { machine: b }: RunFile): string[] {
  const differences: string[] = [];
  if (a.processor !== b.processor) {
    differences.push(`processor ${show(a.processor)} and ${show(b.processor)}`);
  }
  if (a.cores !== b.cores) differences.push(`${a.cores} and ${b.cores} cores`);
  return differences;
}

export function unique<T>(values: readonly T[]): T[] {
  return [...new Set(values)];
}
