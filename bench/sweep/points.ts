/** The points of a sweep: every combination of the knobs' values that can exist. */
import { UsageError } from '../../cli/text/option-values.ts';
import type { Workload } from '../workloads/workloads.ts';
import type { KnobLists } from './knob-options.ts';
import type { Point } from './trial.ts';

/** Half a day of trials of a second, repeated five times. */
export const POINTS_MAX = 10_000;

export interface Combinations {
  /** At least one. The last knob changes first. */
  readonly points: readonly Point[];
  /** Why some were left out, a sentence for each reason. */
  readonly leftOut: readonly string[];
}

/** Throws UsageError if there are too many, or none that can exist. */
export function combineKnobs(workload: Workload, lists: KnobLists): Combinations {
  const count = Object.values(lists).reduce((product, { length }) => product * length, 1);
  if (count > POINTS_MAX) {
    throw new UsageError(`a sweep has at most ${POINTS_MAX} points: these lists make ${count}`);
  }
  let all: Point['knobs'][] = [{}];
  for (const [name, values] of Object.entries(lists)) {
    all = all.flatMap((knobs) => values.map((value) => ({ ...knobs, [name]: value })));
  }
  const points: Point[] = [];
  const leftOut = new Set<string>();
  for (const knobs of all) {
    const point = { workload: workload.name, knobs };
    try {
      workload.check(point);
      points.push(point);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      leftOut.add(error.message);
    }
  }
  if (points.length === 0) throw new UsageError([...leftOut][0]);
  return { points, leftOut: [...leftOut] };
}

/** The knobs that tell the points from each other, in their order. */
export function varyingKnobs(points: readonly Point[]): string[] {
  const names = new Set(points.flatMap(({ knobs }) => Object.keys(knobs)));
  return [...names].filter((name) => new Set(points.map(({ knobs }) => knobs[name])).size > 1);
}

/** `clients=1 window=16`: what tells this point from the others of its sweep. */
export function labelOf({ workload, knobs }: Point, varying: readonly string[]): string {
  const named = varying.filter((name) => name in knobs).map((name) => `${name}=${knobs[name]}`);
  return named.length === 0 ? workload : named.join(' ');
}
