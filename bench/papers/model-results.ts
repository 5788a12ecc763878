/** Computes the model's values, and compares them with the values in the papers. */

import { setImmediate } from 'node:timers/promises';
import type { Cell } from '../../common/text/csv.ts';
import { count } from '../../common/text/numbers.ts';
import { textTable } from '../../common/text/table.ts';
import { spreadOf } from '../harness/measure.ts';
import { showMetric } from '../report/words.ts';
import { withItemProgress } from '../sweep/sweep-output.ts';
import { isGiven, type ModelParameters, ORIGINS } from './model/parameters.ts';
import type { Model, PaperExperiment, PaperSeries } from './paper-experiment.ts';
import { paperValues } from './paper-experiments.ts';

/** One point of a modelled curve, with the paper's y value (`paper`) and the model's y value (`model`). */
export interface ModelResult {
  readonly series: string;
  /** `xName` and `yName` are axis names, as described in `PaperSeries`. */
  readonly xName: string;
  readonly x: number;
  readonly yName: string;
  /** Undefined if the paper has no such curve. */
  readonly paper: number | undefined;
  /** True if a model parameter was calibrated from this point, which is therefore not a prediction. */
  readonly isGiven: boolean;
  readonly model: number;
}

/** A point of a curve that has not been computed yet. */
export interface PlannedResult extends Omit<ModelResult, 'model'> {
  readonly compute: () => number;
}

/** Lists the points to compute. Throws if the definition names a series or point that the paper lacks. */
export function planModel({ name, model }: PaperExperiment, isQuick: boolean): PlannedResult[] {
  return (model?.series ?? []).flatMap((curve) => {
    const { series: paperName, variant, at } = curve;
    const series = variant === undefined ? paperName : `${paperName}, ${variant}`;
    const values = 'axes' in curve ? undefined : seriesOf(name, paperName);
    const { x: xName, y: yName } = 'axes' in curve ? curve.axes : seriesOf(name, paperName);
    const all = curve.xs ?? [...new Set(values?.points.map(([x]) => x))];
    return (isQuick ? firstAndLast(all) : all).map((x) => {
      const paper = values && valueAt(values, x);
      const known = { paper, isGiven: isGiven(name, paperName, x) };
      return { series, xName, x, yName, ...known, compute: () => at(x) };
    });
  });
}

/** Returns the first and the last element. A run with `--quick` uses only these points. */
export function firstAndLast<T>(all: readonly T[]): readonly T[] {
  return all.length > 2 ? [all[0], all[all.length - 1]] : all;
}

/** Computes the points, which takes up to a few seconds each, and shows the progress on standard error. */
export async function computeModel(planned: readonly PlannedResult[]): Promise<ModelResult[]> {
  const results: ModelResult[] = [];
  const label = (point: PlannedResult) => `${point.series}, ${describeX(point)}`;
  for (const { item } of withItemProgress(planned, 'modelled point', label, process.stderr)) {
    await setImmediate();
    const { compute, ...result } = item;
    results.push({ ...result, model: compute() });
  }
  return results;
}

function seriesOf(experiment: string, series: string): PaperSeries {
  const found = paperValues.find((one) => one.experiment === experiment && one.series === series);
  if (found === undefined)
    throw new Error(`the paper has no such series: experiment=${experiment}, series=${series}`);
  return found;
}

/** Returns the paper's value at `x`, or the midpoint if the paper gives a range. */
function valueAt({ experiment, series, points }: PaperSeries, x: number): number {
  const ys = points.filter(([px]) => px === x).map(([, y]) => y);
  if (ys.length === 0)
    throw new Error(
      `the paper has no such point: experiment=${experiment}, series=${series}, x=${x}`,
    );
  return ys.reduce((sum, y) => sum + y, 0) / ys.length;
}

export function modelTable(results: readonly ModelResult[]): string {
  const [{ xName }] = results;
  const isShared = results.every((one) => one.xName === xName);
  return textTable(
    ['series', isShared ? headingOf(xName) : 'at', 'paper', 'model', 'model/paper'],
    results.map((one) => [
      one.series,
      isShared ? String(one.x) : describeX(one),
      one.paper === undefined ? '' : showMetric(one.paper, one.yName),
      showMetric(one.model, one.yName),
      agreementOf(one),
    ]),
  );
}

/** Returns the cell of the column `model/paper`: the ratio, or whether a bound is met. */
function agreementOf(result: ModelResult): string {
  const { paper, model, isGiven } = result;
  if (paper === undefined) return '';
  const isMet = meetsBound(result);
  // A calibration point is not a prediction, so it is not checked against its bound.
  if (isMet !== undefined && isGiven) return 'given';
  if (isMet !== undefined) return isMet ? 'met' : 'not met';
  return (model / paper).toFixed(2) + (isGiven ? ', given' : '');
}

/** Returns whether the model meets the paper's bound, or undefined if the paper's value is not a bound. */
function meetsBound({ series, paper = 0, model }: ModelResult): boolean | undefined {
  if (/(less than|at most)$/.test(series)) return model <= paper;
  return series.endsWith('more than') ? model >= paper : undefined;
}

/** Formats an axis name as a column heading, without an explanation in parentheses. */
function headingOf(name: string): string {
  return name.split(' (', 1)[0].replaceAll('_', ' ');
}

/** Formats a point's x value, such as `8 clients` or `1 client`. */
function describeX({ x, xName }: Pick<ModelResult, 'x' | 'xName'>): string {
  const head = headingOf(xName);
  return `${x} ${x === 1 ? head.replace(/s$/, '') : head}`;
}

/**
 * Summarizes the fit of the model, curve by curve. The worst point is the point whose ratio is furthest
 * from 1 in either direction. Calibration points are excluded. If the paper gives only a bound, such as
 * "less than 1 ms", the summary says whether the model meets it.
 */
export function describeFit(results: readonly ModelResult[]): string {
  const all = results.filter(({ paper }) => paper !== undefined);
  if (all.length === 0) return 'The paper has no values to compare with these results.';
  const given = all.filter(({ isGiven }) => isGiven).length;
  const boundsMet = all.flatMap((result) => (result.isGiven ? [] : (meetsBound(result) ?? [])));
  const predictions = predictionsOf(results);
  const distance = ({ ratio }: Prediction): number => Math.abs(Math.log(ratio));
  const rows = [...new Set(predictions.map(({ series }) => series))].map((curve) => {
    const points = predictions.filter(({ series }) => series === curve);
    const { median } = spreadOf(points.map(({ ratio }) => ratio));
    const worst = points.reduce((a, b) => (distance(b) > distance(a) ? b : a));
    return [
      curve,
      median.toFixed(2),
      worst.ratio.toFixed(2),
      describeX(worst),
      count(points.length, 'point'),
    ];
  });
  const lines: string[] = [];
  if (rows.length > 0) {
    lines.push(textTable(['series', 'median model/paper', 'worst', 'worst at', 'based on'], rows));
  }
  if (boundsMet.length > 0) {
    const within = boundsMet.filter((isMet) => isMet).length;
    lines.push(`The model meets ${within} of the paper's ${boundsMet.length} bounds.`);
  }
  if (given > 0)
    lines.push(`Parameters are calibrated from ${count(given, 'point')}, marked "given".`);
  return lines.join('\n');
}

/** `ratio` is the model's value divided by the paper's value. */
type Prediction = ModelResult & { readonly ratio: number };

/** Returns the points that the paper has, except for bounds and calibration points. */
export function predictionsOf(results: readonly ModelResult[]): Prediction[] {
  return results.flatMap((one) => {
    const { paper, model, isGiven } = one;
    const isPrediction = paper !== undefined && !isGiven && meetsBound(one) === undefined;
    return isPrediction ? [{ ...one, ratio: model / paper }] : [];
  });
}

/** Formats the results, their fit to the paper, and the model's non-zero parameters with their sources. */
export function formatModel({ load, parameters }: Model, results: readonly ModelResult[]): string {
  const origins = ORIGINS.get(parameters);
  const rows = Object.entries(parameters).flatMap(([name, value]) =>
    value === 0 ? [] : [[name, String(value), origins?.[name as keyof ModelParameters] ?? '']],
  );
  return [
    `\nModelled: the log's protocol runs on a simulation of the paper's machines. Not measured.\n${load}`,
    modelTable(results),
    describeFit(results),
    textTable(['parameter', 'value', 'from'], rows),
  ].join('\n\n');
}

/** Returns the rows of model.csv. */
export function modelRows(experiment: string, results: readonly ModelResult[]): Cell[][] {
  const heads = ['experiment', 'series', 'x_name', 'x', 'y_name', 'paper', 'model', 'given'];
  const rows = results.map((one) => [
    experiment,
    one.series,
    one.xName,
    one.x,
    one.yName,
    one.paper,
    one.model,
    one.isGiven ? 'yes' : '',
  ]);
  return [heads, ...rows];
}
