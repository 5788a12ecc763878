/** Plots the main metric against each knob, for example the rate by clients, by window and by link. */
import { type Combination, combine, filtersOf, mainKnob } from './combinations.ts';
import { latenciesOf, scaleFor } from './load-figure.ts';
import {
  highest,
  type Knob,
  knobValue,
  type MeasuredPoint,
  type MeasuredRun,
} from './measured-run.ts';
import type { Axis, Curve, Figure, View } from './plot.ts';
import { capitalize, describeMetric, operationsIn, wordsOf } from './words.ts';

const RATE = 'rate_per_s';
/** The main metric of a workload that kills threads: the time without operations after a kill. */
const GAP = 'gap_median_ms';
/** The number of segments of the `linearGrowth` line, which is curved if only one axis is linear. */
const GUIDE_STEPS = 24;

export function knobFigure(run: MeasuredRun): Figure | undefined {
  const metric = mainMetric(run);
  const main = mainKnob(run);
  if (metric === undefined || run.varying.length === 0) return undefined;
  // Order the views: clients, other numeric knobs, the main knob (which load-figure.ts also plots), and
  // knobs whose values are words.
  const rank = (knob: Knob) =>
    knob.name === 'clients' ? 0 : knob.isNumeric && knob !== main ? 1 : knob === main ? 2 : 3;
  const knobs = [...run.varying].sort((a, b) => rank(a) - rank(b));
  return {
    id: 'knobs',
    title: 'Effect of each knob',
    choice: 'By',
    first: 0,
    views: knobs.map((knob) => knobView(run, metric, knob)),
  };
}

/**
 * Chooses the metric to plot: the tail latency if the run had a target rate, otherwise the gap after a
 * failure if it was measured, and otherwise the rate. Without any of these, chooses the first metric.
 */
function mainMetric(run: MeasuredRun): string | undefined {
  const names = Object.keys(run.points[0]?.figures ?? {});
  const latencies = latenciesOf(run);
  if (run.file.rate !== undefined && latencies.length > 0) {
    return latencies.find((name) => name.includes('_p99_')) ?? latencies[latencies.length - 1];
  }
  return [GAP, RATE].find((name) => names.includes(name)) ?? names[0];
}

function knobView(run: MeasuredRun, metric: string, knob: Knob): View {
  const curves = curvesOf(combine(run, knob), metric, (point) => axisPositionOf(point, knob));
  const guide = metric === RATE && knob.name === 'clients' ? linearGrowth(curves) : [];
  const { label, unit } = describeMetric(metric);
  const heights = curves.flatMap(({ line }) => line.map(({ y }) => y));
  const yLabel = metric === RATE ? operationsIn(run.points) : label;
  const points =
    run.file.repeats === 1
      ? 'Each point was measured once.'
      : 'Points are medians, and bars span the minimum and maximum of the repeats.';
  return {
    name: wordsOf(knob.name),
    panels: [
      {
        x: knobAxis(knob),
        y: { label: capitalize(yLabel), unit, scale: scaleFor(heights) },
        curves: [...curves, ...guide],
      },
    ],
    ...filtersOf(run, knob, highest(run.points, RATE)),
    caption:
      guide.length > 0
        ? `${points} "Linear growth" scales the best starting rate by the number of clients.`
        : points,
  };
}

/** Builds curves from the medians and spreads of a metric. `xOf` returns the x value of a point. */
export function curvesOf(
  combinations: readonly Combination[],
  metric: string,
  xOf: (point: MeasuredPoint) => number,
): Curve[] {
  return combinations.map(({ appearance, points }) => ({
    ...appearance,
    line: points
      .filter((point) => metric in point.figures && Number.isFinite(xOf(point)))
      .map((point) => {
        const { median, min, max } = point.figures[metric];
        return { x: xOf(point), y: median, spread: [min, max] };
      }),
  }));
}

/** Returns the position of a point on the knob's axis. */
export function axisPositionOf(
  { point }: MeasuredPoint,
  { name, values, isNumeric }: Knob,
): number {
  const value = knobValue(point, name);
  return isNumeric ? Number(value) : values.indexOf(value ?? '');
}

export function knobAxis({ name, values, isNumeric }: Knob): Axis {
  const label = capitalize(wordsOf(name));
  if (!isNumeric) return { label, unit: '', scale: 'words', words: values.map(String) };
  const numbers = values.map(Number);
  const unit = name.endsWith('Bytes') ? 'bytes' : '';
  return { label, unit, scale: scaleFor(numbers), ticks: numbers };
}

/**
 * Builds a guide line on which the rate is proportional to the number of clients. It starts at the highest
 * rate that was measured with the fewest clients.
 */
function linearGrowth(curves: readonly Curve[]): Curve[] {
  const starts = curves.map(({ line }) => line[0]).filter((point) => point !== undefined);
  const start = starts.sort((a, b) => a.x - b.x || b.y - a.y)[0];
  const end = Math.max(...curves.flatMap(({ line }) => line.map(({ x }) => x)));
  if (start === undefined || end <= start.x) return [];
  const line = Array.from({ length: GUIDE_STEPS + 1 }, (_one, step) => {
    const x = start.x * (end / start.x) ** (step / GUIDE_STEPS);
    return { x, y: (start.y * x) / start.x };
  });
  return [{ name: 'linear growth', colour: -1, style: 'dotted', line, isGuide: true }];
}
