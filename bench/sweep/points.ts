/** Builds the points of a sweep: every valid combination of the knob values. */
import { UsageError } from '../../common/text/option-values.ts';
import type { Workload } from '../workloads/workloads.ts';
import type { KnobLists } from './knob-options.ts';
import type { Point } from './trial.ts';

/** The limit catches mistakes: with the default trials, this many points run for more than half a day. */
export const POINTS_MAX = 10_000;

export interface Combinations {
  /** Never empty. The last knob varies fastest. */
  readonly points: readonly Point[];
  /** The distinct error messages of the combinations that were omitted as invalid. */
  readonly leftOut: readonly string[];
}

/** Throws a UsageError if there are too many combinations or no valid one. */
export function combineKnobs(workload: Workload, lists: KnobLists, rate?: number): Combinations {
  const count = Object.values(lists).reduce((product, { length }) => product * length, 1);
  if (count > POINTS_MAX) {
    throw new UsageError(
      `a sweep has at most ${POINTS_MAX} points, but these lists yield ${count}`,
    );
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
      workload.check(point, rate);
      points.push(point);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      leftOut.add(error.message);
    }
  }
  if (points.length === 0) throw new UsageError([...leftOut][0]);
  return { points, leftOut: [...leftOut] };
}

/** Returns the names of the knobs that differ between the points, in their order. */
export function varyingKnobs(points: readonly Point[]): string[] {
  const names = new Set(points.flatMap(({ knobs }) => Object.keys(knobs)));
  return [...names].filter((name) => new Set(points.map(({ knobs }) => knobs[name])).size > 1);
}

/** Returns a label that distinguishes a point within its sweep, such as `clients=1 window=16`. */
export function labelOf({ workload, knobs }: Point, varying: readonly string[]): string {
  const assignments = varying
    .filter((name) => name in knobs)
    .map((name) => `${name}=${knobs[name]}`);
  return assignments.length === 0 ? workload : assignments.join(' ');
}
