/**
 * Plots a paper's values, the model's results and this run's results side by side. This run has its own y
 * axis: the machines differ by orders of magnitude, so only the shapes of the curves are comparable.
 */
import type { ExperimentRun } from '../harness/experiment.ts';
import { spreadOf } from '../harness/measure.ts';
import { type ModelResult, predictionsOf } from '../papers/model-results.ts';
import type { ComparedResults, PaperExperiment, PaperSeries } from '../papers/paper-experiment.ts';
import {
  knobsOf,
  type MeasuredPoint,
  type MeasuredPoints,
  type MeasuredRun,
  metricNames,
} from '../sweep/measured-run.ts';
import type { KnobValue } from '../sweep/trial.ts';
import {
  type Axis,
  type Chart,
  metricAxis,
  metricPanels,
  type Panel,
  type Section,
  withSharedScales,
} from './chart.ts';
import { hasEvents, timelineSection } from './timeline-section.ts';

/** An experiment as stored in experiments.json, which records the machine once for the whole run. */
export type ExperimentResults = Omit<ExperimentRun, 'machine'>;

/** A paper's experiment, with its results other than the sweep. */
export interface PaperResults {
  readonly experiment: PaperExperiment;
  readonly published: readonly PaperSeries[];
  readonly model: readonly ModelResult[];
  readonly experiments: readonly ExperimentResults[];
}

const MODEL_NOTE =
  'Modelled, not measured: the log’s protocol runs on a simulation of the paper’s machines.';

/** Has a chart for each pair of axes (see `PaperSeries`) for which the model or this run has results. */
export function paperSection(run: MeasuredRun, paper: PaperResults): Section {
  const axes = [...paper.published, ...paper.model.map(({ xName: x, yName: y }) => ({ x, y }))];
  const unique = new Map(axes.map(({ x, y }) => [`${y} ${x}`, { x, y }]));
  const charts = [...unique.values()].flatMap(({ x, y }) => paperChart(run, paper, x, y) ?? []);
  const sizes = charts.map(({ panels }) => panels.length);
  const title = `${paper.experiment.name} compared with the paper`;
  return { id: 'paper', title, choice: 'Show', first: sizes.indexOf(Math.max(...sizes)), charts };
}

function paperChart(
  run: MeasuredRun,
  paper: PaperResults,
  x: string,
  y: string,
): Chart | undefined {
  const series = paper.published.filter((one) => one.x === x && one.y === y);
  const modelled = paper.model.filter(({ xName, yName }) => xName === x && yName === y);
  const failure = x === 'time_s' ? timelineSection(run).charts.find(hasEvents) : undefined;
  // The sweep has no counterpart in a chart that only the model has.
  const ofSweep = failure?.panels ?? (series.length > 0 ? runPanels(run, x, y) : []);
  const measured = ofSweep.length > 0 ? ofSweep : experimentPanels(paper, x, y);
  if (measured.length === 0 && modelled.length === 0) return undefined;

  const published = series.map(({ series: name, points }) => ({
    name,
    points: points.map(([x, y]) => ({ x, y })),
  }));
  const computed = [...new Set(modelled.map((one) => one.series))].map((name) => ({
    name,
    points: modelled.filter((one) => one.series === name).map(({ x, model }) => ({ x, y: model })),
  }));
  const xs = [...published, ...computed].flatMap(({ points }) => points.map((point) => point.x));
  const ticks = [...new Set(xs)].sort((a, b) => a - b);
  const axes = {
    x: { ...metricAxis(x), ...(!/_(s|us)$/.test(x) && { ticks }) },
    y: withRateScale(metricAxis(y)),
  };
  const sides = [
    { ...axes, heading: 'The paper', note: series[0]?.setup, curves: published },
    { ...axes, heading: 'The model', note: MODEL_NOTE, curves: computed },
  ];
  const { processor, cores } = run.file.machine;
  const here = measured.map((panel) => {
    const note = [`${processor}, ${cores} cores, one process`, panel.note]
      .filter(Boolean)
      .join('; ');
    return { ...panel, heading: 'This run', note, y: withRateScale(panel.y) };
  });
  return {
    name: `${axes.y.label} by ${axes.x.label.replace(/ \(.*/, '')}`.toLowerCase(),
    // The model simulates the paper's machines, so it shares the paper's scales.
    panels: [...withSharedScales(sides.filter(({ curves }) => curves.length > 0)), ...here],
    findings: failure?.findings ?? describeFit(modelled),
    caption: captionOf(series, measured.length > 0),
  };
}

/** The papers plot rates on a linear scale. */
function withRateScale(axis: Axis): Axis {
  return axis.name.endsWith('_per_s') ? { ...axis, scale: 'linear' } : axis;
}

/**
 * Plots the metric that corresponds to the paper's y axis. The x axis shows the same knob or metric as the
 * paper's if the points have it, and otherwise the first knob that varies.
 */
function runPanels({ points, varying }: MeasuredPoints, x: string, y: string): Panel[] {
  const run = { points: points.map(withGoodput), varying };
  const metric = findMetric(run, y);
  if (metric === undefined) return [];
  // `write_ratio` is the knob `writeRatio`.
  const camelCase = x.replace(/_([a-z])/g, (_all, letter: string) => letter.toUpperCase());
  const knob = varying.find(({ name, isNumeric }) => isNumeric && [x, camelCase].includes(name));
  const single = { name: 'workload', values: [points[0].point.workload], isNumeric: false };
  return metricPanels(run, knob ?? findMetric(run, x) ?? varying[0] ?? single, metric);
}

/**
 * Finds a metric by its name in the paper's data. `latency_us` maps to the gap after a failure if the run
 * measured it. Otherwise the exact name is tried first, and then the median, such as `latency_p50_us`.
 */
function findMetric(run: MeasuredPoints, name: string): string | undefined {
  const median = name.replace(/_([a-z]+)$/, '_p50_$1');
  const names = [...(name === 'latency_us' ? ['gap_median_ms'] : []), name, median];
  return names.find((one) => metricNames(run).includes(one));
}

/** Adds the percentage of attempts that committed, which the paper reports instead of the aborts. */
function withGoodput(point: MeasuredPoint): MeasuredPoint {
  const { aborted_percent: aborted } = point.metrics;
  if (aborted === undefined) return point;
  const goodput = { median: 100 - aborted.median, min: 100 - aborted.max, max: 100 - aborted.min };
  return { ...point, metrics: { ...point.metrics, goodput_percent: goodput } };
}

/** Plots the results of the experiments that have a counterpart in the paper's plot of `y` by `x`. */
function experimentPanels(
  { experiment, experiments }: PaperResults,
  x: string,
  y: string,
): Panel[] {
  const compared = experiment.compared?.find((one) => one.x === x && one.y === y);
  return experiments.flatMap((results) => {
    const points = compared ? pointsOfResults(results, compared) : [];
    const panels = runPanels({ points, varying: knobsOf(points.map(({ point }) => point)) }, x, y);
    const source = `measured by the experiment ${results.name}`;
    return panels.map((panel) => ({
      ...panel,
      note: panel.note ? `${source}; ${panel.note}` : source,
    }));
  });
}

/** Converts the compared results into points of a sweep. Their parameters become knobs. */
function pointsOfResults(
  { name: workload, results }: ExperimentResults,
  { names, x, y, parameter }: ComparedResults,
): MeasuredPoint[] {
  return results
    .filter(({ name }) => names.includes(name))
    .map(({ name, unit, value, parameters, details = {} }) => {
      const knobs: Record<string, KnobValue> = { result: name };
      for (const [key, one] of Object.entries(parameters)) {
        knobs[key === parameter ? x : key] = typeof one === 'number' ? one : String(one);
      }
      // The papers' times are in microseconds. The details of a time are percentiles, not a spread.
      const { min = value, max = value } = details;
      const spread = unit === 'ns' ? spreadOf([value / 1000]) : { median: value, min, max };
      return { point: { workload, knobs }, trials: [], metrics: { [y]: spread } };
    });
}

/** Describes how well the model fits the paper. Returns no sentence if there is nothing to compare. */
function describeFit(results: readonly ModelResult[]): string[] {
  const ratios = predictionsOf(results).map(({ ratio }) => ratio);
  if (ratios.length === 0) return [];
  const { median, min, max } = spreadOf(ratios);
  const [least, middle, most] = [min, median, max].map((ratio) => ratio.toFixed(2));
  const range = least === most ? '' : ` (range ${least} to ${most})`;
  const given = results.some(({ isGiven }) => isGiven)
    ? '; points used to calibrate the model are excluded'
    : '';
  return [`The median ratio of model to paper is ${middle}${range}${given}.`];
}

function captionOf(series: readonly PaperSeries[], isMeasured: boolean): string {
  const readOff = series.filter(({ isReadOff }) => isReadOff).length;
  const which = readOff === series.length ? 'The' : 'Some of the';
  const exactness =
    readOff === 0 ? '' : ` ${which} paper’s values were read from a plot and are approximate.`;
  if (!isMeasured) return `This run has no measurements for this chart.${exactness}`;
  return `This run has its own scales, so compare the shapes and not the heights.${exactness}`;
}
