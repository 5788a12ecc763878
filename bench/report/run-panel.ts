/**
 * The panel that shows this run next to a paper's plot. Its y axis shows the same metric as the paper's.
 * Its x axis shows the same knob or metric as the paper's if the run has values for it, and otherwise the
 * first knob that varies.
 */
import { combine, mainKnob } from './combinations.ts';
import { axisPositionOf, curvesOf, knobAxis } from './knob-figure.ts';
import { scaleFor } from './load-figure.ts';
import type { Knob, MeasuredPoint, Points, Spread } from './measured-run.ts';
import type { Axis, Curve } from './plot.ts';
import { capitalize, describeMetric } from './words.ts';

export interface RunPanel {
  readonly curves: readonly Curve[];
  readonly x: Axis;
  readonly y: Axis;
  /** The knob that matches the paper's x axis. Undefined if this panel has its own x axis. */
  readonly sharedKnob?: Knob;
}

/** `xName` and `yName` are the paper's axis names. Returns undefined if the run lacks the y metric. */
export function runPanel(measured: Points, xName: string, yName: string): RunPanel | undefined {
  const points = measured.points.map(withGoodput);
  const run = { ...measured, points };
  const metric = findMetric(run, yName);
  if (metric === undefined) return undefined;
  const y = metricAxis(metric);
  const sharedKnob = findKnob(run, xName);
  const xMetric = sharedKnob === undefined ? findMetric(run, xName) : undefined;
  if (xMetric !== undefined) {
    const xOf = ({ figures }: MeasuredPoint) => figures[xMetric]?.median ?? Number.NaN;
    const curves = curvesOf(combine(run, mainKnob(run)), metric, xOf);
    return { curves, y, x: axisFor(metricAxis(xMetric), curves, 'x') };
  }
  const along = sharedKnob ?? run.varying[0];
  const xOf = (point: MeasuredPoint) => (along === undefined ? 0 : axisPositionOf(point, along));
  const curves = curvesOf(combine(run, along), metric, xOf);
  const x = along === undefined ? SINGLE : knobAxis(along);
  return { curves, y, x, ...(sharedKnob && { sharedKnob }) };
}

/** The axis for a run with a single point. */
const SINGLE: Axis = { label: '', unit: '', scale: 'words', words: [''] };

/** Finds a varying numeric knob by its name in the paper's data: `write_ratio` is the knob `writeRatio`. */
function findKnob({ varying }: Points, name: string): Knob | undefined {
  const camel = name.replace(/_([a-z])/g, (_all, letter: string) => letter.toUpperCase());
  return varying.find((one) => one.isNumeric && [name, camel].includes(one.name));
}

/**
 * Finds a metric by its name in the paper's data. `latency_us` maps to the gap after a failure if the run
 * measured it. Otherwise the exact name is tried first, and then the median, such as `latency_p50_us`.
 */
function findMetric({ points }: Points, name: string): string | undefined {
  const median = name.replace(/_([a-z]+)$/, '_p50_$1');
  const names = [...(name === 'latency_us' ? ['gap_median_ms'] : []), name, median];
  return names.find((one) => points.some(({ figures }) => one in figures));
}

/**
 * Adds the goodput, the percentage of attempts that committed. The paper reports goodput, whereas a trial
 * reports the percentage that aborted.
 */
function withGoodput(point: MeasuredPoint): MeasuredPoint {
  const { aborted_percent: aborted } = point.figures;
  if (aborted === undefined) return point;
  const [median, max, min] = [aborted.median, aborted.min, aborted.max].map((part) => 100 - part);
  const goodput: Spread = { median, min, max };
  return { ...point, figures: { ...point.figures, goodput_percent: goodput } };
}

export function metricAxis(name: string): Axis {
  const { label, unit } = describeMetric(name);
  return { label: capitalize(label.replace(/, %$/, '')), unit, scale: 'linear' };
}

/** Returns the axis with a scale and a range that suit the x or y values of `curves`. */
export function axisFor({ label, unit }: Axis, curves: readonly Curve[], side: 'x' | 'y'): Axis {
  const values = curves.flatMap(({ line }) => line.map((point) => point[side]));
  const scale = side === 'y' && unit === 'per_s' ? 'linear' : scaleFor(values);
  return { label, unit, scale, includes: values };
}
