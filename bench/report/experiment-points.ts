/** Converts the results of an experiment into points of a sweep, so that the same plots can show them. */
import type { ExperimentRun } from '../harness/experiment.ts';
import type { ComparedResults } from '../papers/paper-experiment.ts';
import type { KnobValue } from '../sweep/trial.ts';
import { type MeasuredPoint, type Points, varyingKnobs } from './measured-run.ts';

/** An experiment as stored in experiments.json, which records the machine once for the whole run. */
export type ExperimentResults = Omit<ExperimentRun, 'machine'>;

/**
 * Returns one point for each result that is listed in `names`, with its value as the metric `y`. Times are
 * converted from nanoseconds to microseconds. Returns undefined if the experiment has none of these results.
 */
export function pointsOfResults(
  { name: workload, results }: ExperimentResults,
  { names, x, y, parameter }: ComparedResults,
): Points | undefined {
  const points = results
    .filter(({ name }) => names.includes(name))
    .map(({ name, unit, value, parameters, details = {} }): MeasuredPoint => {
      const knobs: Record<string, KnobValue> = { result: name };
      for (const [key, one] of Object.entries(parameters)) {
        knobs[key === parameter ? x : key] = typeof one === 'number' ? one : String(one);
      }
      const isTime = unit === 'ns';
      // The papers' latency axes, such as `latency_us`, are in microseconds.
      const median = isTime ? value / 1000 : value;
      // A time gets no spread, because its details are percentiles instead of a minimum and maximum.
      const [min, max] = isTime ? [median, median] : [details.min ?? value, details.max ?? value];
      const figures = { [y]: { median, min, max } };
      return { point: { workload, knobs }, trials: [], figures };
    });
  if (points.length === 0) return undefined;
  return { points, varying: varyingKnobs(points.map(({ point }) => point)) };
}
