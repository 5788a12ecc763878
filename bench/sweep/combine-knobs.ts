/** Expands the lists of knob values and target rates into the points of a sweep. */
import { UsageError } from '../../common/text/option-values.ts';
import { CHAINS_KNOB, optionalKnobs } from '../workloads/knobs.ts';
import type { Workload } from '../workloads/workload.ts';
import type { KnobLists, Point, Values } from './trial.ts';

/** The limit catches mistakes: with the default trials, this many points run for more than half a day. */
export const POINTS_MAX = 10_000;

interface Combinations {
  /** Never empty. The last list varies fastest. */
  readonly points: readonly Point[];
  /** The distinct error messages of the combinations that were omitted as invalid. */
  readonly leftOut: readonly string[];
}

/**
 * Combinations that differ only in knobs that do not apply to them become one point. Throws a UsageError if
 * there are too many combinations or no valid one.
 */
export function combineKnobs(
  workload: Pick<Workload, 'name' | 'check' | 'normalize'> & Partial<Pick<Workload, 'knobs'>>,
  lists: KnobLists,
  properties?: Values,
): Combinations {
  const count = Object.values(lists).reduce((product, { length }) => product * length, 1);
  if (count > POINTS_MAX) {
    throw new UsageError(
      `a sweep has at most ${POINTS_MAX} points: points=${count}; list fewer values`,
    );
  }
  let all: Values[] = [{}];
  for (const [name, values] of Object.entries(lists)) {
    all = all.flatMap((knobs) => values.map((value) => ({ ...knobs, [name]: value })));
  }
  const takesChains = optionalKnobs(workload.knobs ?? []).includes(CHAINS_KNOB);
  if (takesChains && 'chains' in lists)
    all = all.map((knobs) => ({ ...knobs, units: Number(knobs.chains) * Number(knobs.replicas) }));
  const points = new Map<string, Point>();
  const leftOut = new Set<string>();
  for (const { rate, ...knobs } of all) {
    const combined: Point = {
      workload: workload.name,
      knobs,
      ...(rate !== undefined && { rate: Number(rate) }),
      ...(properties && { properties }),
    };
    const point = workload.normalize?.(combined) ?? combined;
    try {
      workload.check(point, point.rate);
      points.set(JSON.stringify({ ...point, requested: undefined }), point);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      const flag = 'chains' in lists ? '--chains' : 'use --chains, which';
      const hasHint = takesChains && error.message.startsWith('units must be');
      leftOut.add(error.message + (hasHint ? `; ${flag} sets units to chains × replicas` : ''));
    }
  }
  if (points.size === 0) throw new UsageError([...leftOut][0]);
  return { points: [...points.values()], leftOut: [...leftOut] };
}
