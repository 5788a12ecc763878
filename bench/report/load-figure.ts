/**
 * Plots latency against throughput. Each curve follows one knob (see `mainKnob`) for one combination of the
 * other knobs.
 */
import { combine, filtersOf, mainKnob } from './combinations.ts';
import { highest, type Knob, knobValue, type MeasuredRun } from './measured-run.ts';
import type { Axis, Curve, Figure, View } from './plot.ts';
import { capitalize, describeMetric, operationsIn, showKnob, wordsOf } from './words.ts';

const RATE = 'rate_per_s';

/** Returns undefined if the run had a target rate, has only one point, or has no latencies. */
export function loadFigure(run: MeasuredRun): Figure | undefined {
  if (run.file.rate !== undefined || run.points.length < 2) return undefined;
  const latencies = latenciesOf(run);
  if (latencies.length === 0) return undefined;
  const along = mainKnob(run);
  return {
    id: 'load',
    title: 'Throughput and latency',
    choice: 'Latency',
    first: 0,
    views: latencies.map((latency) => loadView(run, latency, along)),
  };
}

/** Returns the names of the latency percentiles that the points have, lowest first. */
export function latenciesOf({ points }: MeasuredRun): string[] {
  const names = new Set(points.flatMap(({ figures }) => Object.keys(figures)));
  return [...names]
    .filter((name) => /^latency_p\d+_us$/.test(name))
    .sort((a, b) => quantileOf(a) - quantileOf(b));
}

/** Converts `latency_p999_us` to 0.999. */
function quantileOf(name: string): number {
  return Number(`0.${/_p(\d+)_/.exec(name)?.[1]}`);
}

/** Chooses a logarithmic scale if a linear scale would flatten the small values. */
export function scaleFor(values: readonly number[]): Axis['scale'] {
  const least = Math.min(...values);
  return least > 0 && Math.max(...values) / least >= 16 ? 'log' : 'linear';
}

function loadView(run: MeasuredRun, latency: string, along: Knob | undefined): View {
  const operations = operationsIn(run.points);
  const { label, unit } = describeMetric(latency);
  const curves = combine(run, along).map(({ appearance, points }): Curve => {
    const measured = points.filter(({ figures }) => RATE in figures && latency in figures);
    return {
      ...appearance,
      line: measured.map(({ point, figures }) => ({
        x: figures[RATE].median,
        y: figures[latency].median,
        ...(along && { label: showKnob(along.name, knobValue(point, along.name)) }),
      })),
      dots: measured.flatMap(({ trials }) =>
        trials.map(({ figures }) => [figures[RATE], figures[latency]] as const),
      ),
    };
  });
  const rates = curves.flatMap(({ line }) => line.map(({ x }) => x));
  const heights = curves.flatMap(({ line }) => line.map(({ y }) => y));
  const marks = along ? `, labelled with the ${wordsOf(along.name)}` : '';
  const isOnce = run.file.repeats === 1;
  const points = `Points are ${isOnce ? 'single trials' : 'medians'}${marks}`;
  return {
    name: label.replace('latency, ', ''),
    panels: [
      {
        x: { label: capitalize(operations), unit: 'per_s', scale: scaleFor(rates) },
        y: { label: capitalize(label), unit, scale: scaleFor(heights) },
        curves: curves.filter(({ line }) => line.length > 0),
        ...(along && { labelKnob: wordsOf(along.name) }),
      },
    ],
    ...filtersOf(run, along, highest(run.points, RATE)),
    caption: `The lower right corner is best. ${points}${isOnce ? '' : '; faint dots are single repeats'}.`,
  };
}
