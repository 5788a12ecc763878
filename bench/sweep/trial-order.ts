/**
 * Chooses the order of the trials. The speed of a machine drifts, so each repeat runs every point once, in
 * its own random order. Slow drift then affects all points equally.
 */
import { Random } from '../../actors/simulation/random.ts';

export interface PlannedTrial {
  /** The index of the point. */
  readonly point: number;
  /** The number of the repeat, starting at 1. */
  readonly repeat: number;
}

/** Returns all trials in the order in which they run. `seed`, a non-negative safe integer, determines it. */
export function orderTrials(points: number, repeats: number, seed: number): PlannedTrial[] {
  const random = new Random(seed);
  const order: PlannedTrial[] = [];
  for (let repeat = 1; repeat <= repeats; repeat++) {
    const round = Array.from({ length: points }, (_, point) => ({ point, repeat }));
    // A Fisher-Yates shuffle, so that every order is equally likely.
    for (let last = round.length - 1; last > 0; last--) {
      const other = random.below(last + 1);
      [round[last], round[other]] = [round[other], round[last]];
    }
    order.push(...round);
  }
  return order;
}
