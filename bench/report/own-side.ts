/** What this run has for a plot of a paper: the same figure, along the same knob if it has one. */
import { combine, mainKnob } from './combinations.ts';
import { curvesOf, knobAxis, placeOf } from './knob-figure.ts';
import { scaleFor } from './load-figure.ts';
import type { Knob, MeasuredPoint, Points, Spread } from './measured-run.ts';
import type { Axis, Curve } from './plot.ts';
import { capital, describeFigure } from './words.ts';

export interface OwnSide {
  readonly curves: readonly Curve[];
  readonly x: Axis;
  readonly y: Axis;
  /** The knob that is the paper's x; undefined: this side has an axis of its own. */
  readonly common?: Knob;
}

/** Names as in paper-values.ts; undefined if there is no such figure. */
export function ownSide(measured: Points, xName: string, yName: string): OwnSide | undefined {
  const points = measured.points.map(withGoodput);
  const own = { ...measured, points };
  const figure = figureNamed(own, yName);
  if (figure === undefined) return undefined;
  const y = figureAxis(figure);
  const common = knobNamed(own, xName);
  const across = common === undefined ? figureNamed(own, xName) : undefined;
  if (across !== undefined) {
    const place = ({ figures }: MeasuredPoint) => figures[across]?.median ?? Number.NaN;
    const curves = curvesOf(combine(own, mainKnob(own)), figure, place);
    return { curves, y, x: axisFor(figureAxis(across), curves, 'x') };
  }
  const along = common ?? own.varying[0];
  const place = (point: MeasuredPoint) => (along === undefined ? 0 : placeOf(point, along));
  const curves = curvesOf(combine(own, along), figure, place);
  const x = along === undefined ? SINGLE : knobAxis(along);
  return { curves, y, x, ...(common && { common }) };
}

/** Of one point, which differs from no other. */
const SINGLE: Axis = { label: '', unit: '', scale: 'words', words: [''] };

/** `write_ratio` is the knob writeRatio. */
function knobNamed({ varying }: Points, name: string): Knob | undefined {
  const camel = name.replace(/_([a-z])/g, (_all, letter: string) => letter.toUpperCase());
  return varying.find((one) => one.isNumeric && [name, camel].includes(one.name));
}

/** `latency_us` is the median; where something was killed, how long nothing ended. */
function figureNamed({ points }: Points, name: string): string | undefined {
  const median = name.replace(/_([a-z]+)$/, '_p50_$1');
  const names = [...(name === 'latency_us' ? ['gap_median_ms'] : []), name, median];
  return names.find((one) => points.some(({ figures }) => one in figures));
}

/** The share of the attempts that took effect: the papers have it, and a trial what it lacks to 100 %. */
function withGoodput(point: MeasuredPoint): MeasuredPoint {
  const { aborted_percent: aborted } = point.figures;
  if (aborted === undefined) return point;
  const [median, max, min] = [aborted.median, aborted.min, aborted.max].map((part) => 100 - part);
  const goodput: Spread = { median, min, max };
  return { ...point, figures: { ...point.figures, goodput_percent: goodput } };
}

export function figureAxis(name: string): Axis {
  const { label, unit } = describeFigure(name);
  return { label: capital(label.replace(/, %$/, '')), unit, scale: 'linear' };
}

export function axisFor({ label, unit }: Axis, curves: readonly Curve[], side: 'x' | 'y'): Axis {
  const values = curves.flatMap(({ line }) => line.map((point) => point[side]));
  const scale = side === 'y' && unit === 'per_s' ? 'linear' : scaleFor(values);
  return { label, unit, scale, includes: values };
}
