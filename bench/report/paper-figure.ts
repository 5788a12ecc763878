/**
 * Plots a paper's values, the model's results and this run's results side by side. This run has its own y
 * axis: the machines differ by orders of magnitude, so only the shapes of the curves are comparable.
 */
import type { ModelResult } from '../papers/model-results.ts';
import type { ComparedResults } from '../papers/paper-experiment.ts';
import type { PaperSeries } from '../papers/paper-series.ts';
import { type ExperimentResults, pointsOfResults } from './experiment-points.ts';
import { scaleFor } from './load-figure.ts';
import type { MeasuredRun, Points } from './measured-run.ts';
import { MODEL_HEADING, MODEL_NOTE, modelCurves, modelFindings } from './model-panel.ts';
import type { Axis, Curve, Figure, Panel, View } from './plot.ts';
import { axisFor, metricAxis, type RunPanel, runPanel } from './run-panel.ts';
import { timelineFigure } from './timeline-figure.ts';
import { capitalize, listWords } from './words.ts';

/** The results of a paper's experiment other than its sweep. */
export interface PaperParts {
  readonly model?: readonly ModelResult[];
  readonly experiments?: readonly ExperimentResults[];
  /** The results of `experiments` that have a counterpart in the paper. */
  readonly compared?: readonly ComparedResults[];
}

/**
 * Returns undefined if the run is not a paper's experiment, or if there is nothing to compare with the
 * paper.
 */
export function paperFigure(
  run: MeasuredRun,
  values: readonly PaperSeries[],
  parts: PaperParts = {},
): Figure | undefined {
  const { paper } = run.file;
  if (paper === undefined) return undefined;
  const plots = plotsOf(
    values.filter(({ experiment }) => experiment === paper),
    parts.model ?? [],
  );
  const views = plots.flatMap((plot) => {
    if (plot.x === TIME) return failureView(run, plot.series) ?? [];
    return paperView(plot, measuredFor(run, plot, parts), run) ?? [];
  });
  if (views.length === 0) return undefined;
  // Initially show the view with the most panels.
  const most = Math.max(...views.map(({ panels }) => panels.length));
  const first = views.findIndex(({ panels }) => panels.length === most);
  const sides = views[first].panels.map(({ heading }) => TITLE_PHRASES[heading ?? '']);
  return { id: 'paper', title: `${paper} ${listWords(sides)}`, choice: 'Show', first, views };
}

const PAPER_HEADING = 'The paper';
const RUN_HEADING = 'This run';
const TITLE_PHRASES: Readonly<Record<string, string>> = {
  [PAPER_HEADING]: 'in the paper',
  [MODEL_HEADING]: 'in the model',
  [RUN_HEADING]: 'here',
};
const TIME = 'time_s';

/** A pair of axis names (see paper-series.ts), with the paper's and the model's data for them. */
interface PaperPlot {
  readonly x: string;
  readonly y: string;
  readonly series: readonly PaperSeries[];
  readonly modelled: readonly ModelResult[];
}

/** Returns the paper's plots, followed by the plots that only the model has. */
function plotsOf(values: readonly PaperSeries[], model: readonly ModelResult[]): PaperPlot[] {
  const axes = [...values, ...model.map(({ xName: x, yName: y }) => ({ x, y }))];
  const unique = new Map(axes.map(({ x, y }) => [`${y} ${x}`, { x, y }]));
  return Array.from(unique.values(), ({ x, y }) => ({
    x,
    y,
    series: values.filter((one) => one.x === x && one.y === y),
    modelled: model.filter(({ xName, yName }) => xName === x && yName === y),
  }));
}

/** The panels that are shown side by side. A panel without data is undefined. */
interface Sides {
  readonly paper?: Panel | undefined;
  readonly model?: Panel | undefined;
  readonly run?: Panel | undefined;
}

interface Measured {
  readonly points: Points;
  /** The experiment that produced the points. Undefined if they come from the sweep. */
  readonly experiment?: string;
}

/**
 * Returns the measurements that could be shown in a plot, in order of preference: the sweep, and then the
 * experiments. The sweep is omitted for a plot that only the model has.
 */
function measuredFor(
  run: MeasuredRun,
  { x, y, series }: PaperPlot,
  { experiments = [], compared = [] }: PaperParts,
): Measured[] {
  const results = compared
    .filter((one) => one.x === x && one.y === y)
    .flatMap((one) =>
      experiments.flatMap((experiment): Measured[] => {
        const points = pointsOfResults(experiment, one);
        return points === undefined ? [] : [{ points, experiment: experiment.name }];
      }),
    );
  return [...(series.length > 0 ? [{ points: run }] : []), ...results];
}

/** Returns undefined if neither the model nor this run has data for the plot. */
function paperView(
  { x, y, series, modelled }: PaperPlot,
  measured: readonly Measured[],
  run: MeasuredRun,
): View | undefined {
  const [found] = measured.flatMap(({ points, experiment }) => {
    const thisRun = runPanel(points, x, y);
    return thisRun?.curves.some(({ line }) => line.length > 0) ? [{ thisRun, experiment }] : [];
  });
  if (found === undefined && modelled.length === 0) return undefined;
  const thisRun = found?.thisRun;
  const publishedCurves = paperCurves(series);
  const computed = modelCurves(modelled, series);
  // The model simulates the paper's machines, so it shares the paper's axes.
  const paperAndModel = [...publishedCurves, ...computed];
  const xAxis = paperAxis(x, paperAndModel, thisRun);
  const plot = (curves: readonly Curve[]): Panel => ({
    x: xAxis,
    y: axisFor(metricAxis(y), paperAndModel, 'y'),
    curves,
  });
  const sides: Sides = {
    paper: publishedCurves.length === 0 ? undefined : plot(publishedCurves),
    model: computed.length === 0 ? undefined : plot(computed),
    run: thisRun && {
      x: thisRun.sharedKnob ? xAxis : thisRun.x,
      y: axisFor(thisRun.y, thisRun.curves, 'y'),
      curves: thisRun.curves,
    },
  };
  return {
    name: `${thisRun?.y.label ?? metricAxis(y).label} by ${xAxis.label.replace(/ \(.*/, '')}`.toLowerCase(),
    panels: sideBySide(run, series, sides, found?.experiment),
    findings: modelFindings(modelled),
    caption: captionOf(series, sides),
  };
}

/**
 * Builds the paper's x axis. If this run varies the same knob, the axis includes its values and is shared.
 */
function paperAxis(
  name: string,
  paperAndModel: readonly Curve[],
  thisRun: RunPanel | undefined,
): Axis {
  const { label, unit } = metricAxis(name);
  if (unit === 'per_s' && thisRun?.sharedKnob === undefined)
    return axisFor(metricAxis(name), paperAndModel, 'x');
  const all = thisRun?.sharedKnob ? [...paperAndModel, ...thisRun.curves] : paperAndModel;
  const values = new Set(all.flatMap(({ line }) => line.map((point) => point.x)));
  const ticks = [...values].sort((a, b) => a - b);
  const axisLabel = thisRun?.sharedKnob ? thisRun.x : { label: capitalize(label), unit: '' };
  return {
    label: axisLabel.label,
    unit: axisLabel.unit,
    scale: scaleFor(ticks),
    ticks,
    includes: ticks,
  };
}

/** Plots the rate over time during a failure, for the paper and for this run's first trial with a failure. */
function failureView(run: MeasuredRun, series: readonly PaperSeries[]): View | undefined {
  const thisRun = timelineFigure(run)?.views.find(({ panels }) => panels[0].events?.length);
  if (thisRun === undefined) return undefined;
  const x: Axis = { label: 'Time', unit: 's', scale: 'linear' };
  const y: Axis = { label: 'Rate', unit: 'per_s', scale: 'linear' };
  const sides = { paper: { x, y, curves: paperCurves(series) }, run: thisRun.panels[0] };
  return {
    name: 'rate by time',
    panels: sideBySide(run, series, sides),
    findings: thisRun.findings ?? [],
    caption: captionOf(series, sides),
  };
}

function sideBySide(
  { file }: MeasuredRun,
  series: readonly PaperSeries[],
  { paper, model, run }: Sides,
  experiment?: string,
): Panel[] {
  const { processor, cores } = file.machine;
  const source = experiment === undefined ? '' : `; measured by the experiment ${experiment}`;
  const note = `${processor}, ${cores} cores, one process${source}`;
  return [
    ...(paper === undefined ? [] : [{ ...paper, heading: PAPER_HEADING, note: series[0].setup }]),
    ...(model === undefined ? [] : [{ ...model, heading: MODEL_HEADING, note: MODEL_NOTE }]),
    ...(run === undefined ? [] : [{ ...run, heading: RUN_HEADING, note }]),
  ];
}

function paperCurves(series: readonly PaperSeries[]): Curve[] {
  return series.map(({ series: name, points }, colour) => {
    return { name, colour, style: 'solid', line: points.map(([x, y]) => ({ x, y })) };
  });
}

function captionOf(series: readonly PaperSeries[], { paper, model, run }: Sides): string {
  const readOff = series.filter(({ isReadOff }) => isReadOff).length;
  const which = readOff === series.length ? 'The' : 'Some of the';
  const exactness =
    readOff === 0 ? '' : ` ${which} paper’s values were read from a plot and are approximate.`;
  if (run === undefined) return `This run has no measurements for this plot.${exactness}`;
  const scales =
    paper && model
      ? 'The model uses the paper’s scale, and this run has its own'
      : 'Each plot has its own scale';
  return `${scales}, so compare the shapes and not the heights.${exactness}`;
}
