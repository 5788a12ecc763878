/** Lets `compare` match the points of runs with different warm-ups, and describes that difference. */
import { count } from '../../common/text/numbers.ts';
import { hasMetrics } from '../sweep/measured-run.ts';
import type { RunFile, RunTrial } from '../sweep/run-file.ts';
import { describeRule } from '../sweep/warm-up-text.ts';

type Pair<T> = readonly [a: T, b: T];

/**
 * Removes the knob `warmUpMs` from the points if each run has a single value, and these values differ. If a
 * run has several values, they still distinguish its points.
 */
export function withoutWarmUpKnob(runs: Pair<RunFile>): Pair<RunFile> {
  const [a, b] = runs.map(knobValuesOf);
  if (a.length > 1 || b.length > 1 || a[0] === b[0]) return runs;
  const without = (run: RunFile): RunFile => ({
    ...run,
    points: run.points.map(({ knobs: { warmUpMs, ...knobs }, ...point }) => ({ ...point, knobs })),
  });
  return [without(runs[0]), without(runs[1])];
}

function knobValuesOf({ points }: RunFile): string[] {
  return [...new Set(points.map(({ knobs }) => `${knobs.warmUpMs ?? 'not given'}`))];
}

/** `runs` still have their knob `warmUpMs`. `points` has the trials of each common point in both runs. */
export function compareWarmUps(
  runs: Pair<RunFile>,
  points: readonly Pair<readonly RunTrial[]>[],
): string[] {
  const found: string[] = [];
  const different = points
    .map((trials) => runs.map((run, i) => describeRules(run, trials[i])))
    .filter(([a, b]) => a !== '' && b !== '' && a !== b);
  if (different.length > 0) {
    const [a, b] = [0, 1].map((i) => [...new Set(different.map((rules) => rules[i]))].join(' or '));
    found.push(
      `The runs used different warm-up rules at ${different.length} of ${count(points.length, 'point')}, ` +
        `which is enough to change the results. A: ${a}. B: ${b}.`,
    );
  } else if (withoutWarmUpKnob(runs) !== runs) {
    // A workload may use a knob of this name for something other than the trial's warm-up.
    const [a, b] = runs.map(knobValuesOf);
    found.push(`--warm-up-ms is ${a} in A and ${b} in B.`);
  }
  for (const [i, name] of ['A', 'B'].entries()) {
    const { length } = points.flatMap((trials) =>
      trials[i].filter(({ warmUp }) => warmUp?.isRising),
    );
    if (length === 0) continue;
    found.push(
      `In ${count(length, 'trial')} of ${name}, the rate was still rising after the warm-up.`,
    );
  }
  return found;
}

function describeRules({ points }: RunFile, trials: readonly RunTrial[]): string {
  const rules = trials.filter(hasMetrics).map(({ point, warmUp }) => {
    if (warmUp) return describeRule(warmUp.rule);
    // Version 0.2.0 and earlier record no rule, but it follows from some points.
    const { workload, knobs } = points[point];
    if (workload === 'startup') return describeRule(0);
    if (Number(knobs.warmUpMs) > 0) return describeRule(Number(knobs.warmUpMs));
    return 'not recorded, but short by default before version 0.3.0';
  });
  return [...new Set(rules)].sort().join(' or ');
}
