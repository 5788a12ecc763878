/**
 * The data that page.ts draws, and the functions that derive it from measured points.
 *
 *   Section ── the reader selects one ──▶ Chart ── side by side ──▶ Panel ──▶ Curve
 */

import type { Knob, MeasuredPoint, MeasuredPoints, MeasuredRun } from '../sweep/measured-run.ts';
import type { KnobValue } from '../sweep/trial.ts';
import { knobValue, TARGET_RATE } from '../sweep/trial.ts';
import {
  capitalize,
  describeKnobs,
  describeMetric,
  operationsIn,
  showKnob,
  wordsOf,
} from './words.ts';

export interface Section {
  /** The fragment identifier in the page's URL, as in `report.html#load`. */
  readonly id: string;
  readonly title: string;
  /** The label of the list of charts, such as `Latency` or `By`. */
  readonly choice: string;
  readonly charts: readonly Chart[];
  /** The index of the chart that is shown initially. Defaults to 0. */
  readonly first?: number;
  readonly results?: Results;
}

/** The data from which page.ts charts any metric. A chart for each metric and knob would be much larger. */
export interface Results extends Omit<MeasuredRun, 'file'> {
  /** The metrics that the reader can select. `Section.charts` show the first. */
  readonly metrics: string[];
  /** The knob of each of `Section.charts`. */
  readonly knobs: readonly string[];
}

export interface Chart {
  readonly name: string;
  readonly panels: readonly Panel[];
  /** Results that cannot be read from the panels, as sentences. */
  readonly findings?: readonly string[];
  /** Explains how to read the panels. */
  readonly caption: string;
}

export interface Panel {
  readonly heading?: string;
  /** Small print below the heading: the hardware, or the knob values of a facet. */
  readonly note?: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly curves: readonly Curve[];
  /** The names of the curves in the order of the palette, which `withSharedScales` sets. */
  readonly colours?: readonly string[];
  /** A reference line, which is not measured and may run off the panel. */
  readonly guide?: readonly CurvePoint[];
  /** Points in time that are marked with a vertical line. */
  readonly events?: readonly { readonly x: number; readonly text: string }[];
}

export interface Axis {
  /** The name of a knob or a metric, which determines the format of the values. */
  readonly name: string;
  readonly label: string;
  /**
   * By default, the scale is logarithmic if a linear scale would flatten the small values. On a `percentile`
   * scale, the value 100 is the 99th percentile, which one in 100 operations exceeds.
   */
  readonly scale?: 'linear' | 'log' | 'percentile';
  /** The values of a knob. Undefined for a metric. */
  readonly ticks?: readonly KnobValue[];
  /** The lowest and the highest value, which `withSharedScales` sets. */
  readonly range?: readonly number[];
}

export interface Curve {
  readonly name: string;
  /** By default, a curve is a solid line with a dot at each point. These styles have no dots. */
  readonly style?: 'solid' | 'dashed' | 'steps' | 'thin' | 'thick';
  readonly points: readonly CurvePoint[];
  /** The results of the individual repeats, which are drawn as faint dots. */
  readonly repeats?: readonly CurvePoint[];
}

export interface CurvePoint {
  readonly x: KnobValue;
  readonly y: number;
  /** The lowest and the highest y of the repeats. */
  readonly min?: number;
  readonly max?: number;
  /** Text that is drawn next to the point, such as `256`, and its long form for the tooltip. */
  readonly label?: string;
  readonly title?: string;
  /** True if the point did not reach its target rate. It is drawn as a cross instead of a dot. */
  readonly isBehind?: boolean;
  /** True if the rate was still rising at the limit of the warm-up. A ring is drawn around the point. */
  readonly isRising?: boolean;
}

/** The size of the palette. */
export const COLOURS = 8;

/**
 * Plots a metric against a knob, or against another metric if `x` is a string. In that case, the curves
 * follow the main knob, and each point is labelled with its value.
 */
export function metricPanels(run: MeasuredPoints, x: Knob | string, y: string): Panel[] {
  const isByMetric = typeof x === 'string';
  const along = isByMetric ? mainKnob(run) : x;
  const xName = isByMetric ? x : x.name;
  const curvePoint = ({ point, metrics, isBehind, isRising }: MeasuredPoint): CurvePoint[] => {
    const at = isByMetric ? metrics[xName]?.median : knobValue(point, xName);
    if (at === undefined || !(y in metrics)) return [];
    const { median, min, max } = metrics[y];
    const marks = { ...(isBehind && { isBehind }), ...(isRising && { isRising }) };
    const plain = { x: at, y: median, min, max, ...marks };
    if (!isByMetric || along === undefined) return [plain];
    const title = describeKnobs(point, [along]);
    // A target needs no label, because it equals the rate on the axis unless the point fell behind.
    if (along.name === TARGET_RATE || title === '') return [{ ...plain, title }];
    return [{ ...plain, title, label: showKnob(along.name, knobValue(point, along.name)) }];
  };
  const repeatsOf = ({ trials }: MeasuredPoint): CurvePoint[] =>
    trials.map(({ figures }) => ({ x: figures[xName], y: figures[y] }));
  const axes = { x: isByMetric ? metricAxis(x, run) : knobAxis(x), y: metricAxis(y, run) };
  return facetPanels(run, along, axes, (name, points) => [
    {
      name,
      points: points.flatMap(curvePoint),
      repeats: isByMetric ? points.flatMap(repeatsOf) : [],
    },
  ]);
}

/**
 * Groups the points that differ only in the knob `along`, and passes each group to `curvesOf`. The first of
 * the other knobs are shown by colour, as far as the palette allows. Each combination of the remaining
 * knobs gets its own panel, called a facet.
 */
export function facetPanels(
  { points, varying }: MeasuredPoints,
  along: Knob | undefined,
  axes: Pick<Panel, 'x' | 'y'>,
  curvesOf: (name: string, points: readonly MeasuredPoint[]) => Curve[],
): Panel[] {
  const others = varying.filter((knob) => knob !== along);
  const coloured = others.filter(
    (_knob, i) => i === 0 || groupByKnobs(points, others.slice(0, i + 1)).length <= COLOURS,
  );
  const faceted = others.slice(coloured.length);
  const panels = groupByKnobs(points, faceted).map((facet) => {
    const curves = groupByKnobs(facet, coloured).flatMap((group) => {
      const sorted = along === undefined ? group : groupByKnobs(group, [along]).flat();
      return curvesOf(nameOf(group, coloured), sorted);
    });
    const note = capitalize(nameOf(facet, faceted));
    return { ...axes, note, curves: curves.filter((curve) => curve.points.length > 0) };
  });
  return withSharedScales(panels.filter(({ curves }) => curves.length > 0));
}

/** Names a group by its values of `knobs`. If none applies to it, the name is, for example, `no link`. */
function nameOf([{ point }]: readonly MeasuredPoint[], knobs: readonly Knob[]): string {
  return describeKnobs(point, knobs) || knobs.map(({ name }) => `no ${wordsOf(name)}`).join(', ');
}

/** Returns one group for each combination of the knobs' values that occurs, in the order of the values. */
export function groupByKnobs(
  points: readonly MeasuredPoint[],
  [knob, ...rest]: readonly Knob[],
): (readonly MeasuredPoint[])[] {
  if (points.length === 0) return [];
  if (knob === undefined) return [points];
  // A knob may not apply to a workload or a store.
  return [...knob.values, undefined].flatMap((value) => {
    const group = points.filter(({ point }) => knobValue(point, knob.name) === value);
    return groupByKnobs(group, rest);
  });
}

/** Gives the panels the same ranges on both axes, and the same colour for curves of the same name. */
export function withSharedScales(panels: readonly Panel[]): Panel[] {
  const curves = panels.flatMap((panel) => panel.curves);
  const colours = [...new Set(curves.map(({ name }) => name))];
  const points = curves.flatMap((curve) => [...curve.points, ...(curve.repeats ?? [])]);
  const xs = rangeOf(points.map(({ x }) => Number(x)));
  const ys = rangeOf(points.flatMap(({ y, min = y, max = y }) => [min, max]));
  return panels.map((panel) => {
    return { ...panel, colours, x: { ...panel.x, range: xs }, y: { ...panel.y, range: ys } };
  });
}

function rangeOf(values: readonly number[]): number[] {
  const sorted = values.filter(Number.isFinite).sort((a, b) => a - b);
  return [sorted[0], sorted[sorted.length - 1]];
}

/**
 * Chooses the numeric knob that curves follow. Prefers the target rate, then the knobs that change the number
 * of operations in flight, and among them the knob with the most values. Returns undefined if no numeric knob
 * varies.
 */
export function mainKnob({ varying }: MeasuredPoints): Knob | undefined {
  const target = varying.find(({ name }) => name === TARGET_RATE);
  if (target !== undefined) return target;
  const numeric = varying.filter(({ isNumeric }) => isNumeric);
  const load = ['window', 'clients'].flatMap((name) =>
    numeric.filter((knob) => knob.name === name),
  );
  return (load.length > 0 ? load : numeric).sort((a, b) => b.values.length - a.values.length)[0];
}

function knobAxis({ name, values }: Knob): Axis {
  return { name, label: capitalize(wordsOf(name)), ticks: values };
}

/** If `run` is given, its rate is labelled with the name of its operations, such as `Appends`. */
export function metricAxis(name: string, run?: MeasuredPoints): Axis {
  const operations =
    run && name === 'rate_per_s' && operationsIn(run.points.map(({ point }) => point));
  const label = operations || describeMetric(name);
  return { name, label: capitalize(label), ...(name.endsWith('_percent') && { scale: 'linear' }) };
}
