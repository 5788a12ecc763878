/** The panel that shows the model's results next to a paper's plot. It never shows measured data. */
import { spreadOf } from '../harness/measure.ts';
import { type ModelResult, ratiosOf } from '../papers/model-results.ts';
import type { PaperSeries } from '../papers/paper-series.ts';
import type { Curve } from './plot.ts';

export const MODEL_HEADING = 'The model';
export const MODEL_NOTE =
  'Modelled, not measured: the log’s protocol runs on a simulation of the paper’s machines.';

/** Builds the model's curves. Each has the colour of the paper's curve with the same name. */
export function modelCurves(
  results: readonly ModelResult[],
  series: readonly PaperSeries[],
): Curve[] {
  const names = new Set([...series, ...results].map((one) => one.series));
  return [...names].flatMap((name, colour): Curve[] => {
    const own = results.filter((one) => one.series === name);
    const line = own.map(({ x, model }) => ({ x, y: model }));
    return line.length === 0 ? [] : [{ name, colour, style: 'solid', line }];
  });
}

/** Describes how well the model fits the paper. Returns an empty array if there is nothing to compare. */
export function modelFindings(results: readonly ModelResult[]): string[] {
  const ratios = ratiosOf(results);
  if (ratios.length === 0) return [];
  const { median, min, max } = spreadOf(ratios);
  const [least, middle, most] = [min, median, max].map((ratio) => ratio.toFixed(2));
  const range = least === most ? '' : ` (range ${least} to ${most})`;
  const given = results.some(({ isGiven }) => isGiven)
    ? '; points used to calibrate the model are excluded'
    : '';
  return [`The median ratio of model to paper is ${middle}${range}${given}.`];
}
