/**
 * What a paper measured, what the model computed, and what was measured here. This run has its own axis: the
 * machines differ by orders of magnitude, so that the shapes can be compared and the heights cannot.
 */
import type { ModelFigure } from '../papers/model-figures.ts';
import type { ComparedResults } from '../papers/paper-experiment.ts';
import type { PaperSeries } from '../papers/paper-series.ts';
import { type ExperimentResults, pointsOfResults } from './experiment-points.ts';
import { scaleFor } from './load-figure.ts';
import type { MeasuredRun, Points } from './measured-run.ts';
import { MODEL_HEADING, MODEL_NOTE, modelCurves, modelFindings } from './model-panel.ts';
import { axisFor, figureAxis, type OwnSide, ownSide } from './own-side.ts';
import type { Axis, Curve, Figure, Panel, View } from './plot.ts';
import { timelineFigure } from './timeline-figure.ts';
import { capital, listWords } from './words.ts';

/** What there is of the experiment beside a sweep. */
export interface PaperParts {
  readonly model?: readonly ModelFigure[];
  readonly experiments?: readonly ExperimentResults[];
  /** Which of their results the paper has, too. */
  readonly compared?: readonly ComparedResults[];
}

/** Undefined if the run repeats no experiment, or there is nothing to set beside the paper. */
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
  // The one that says most.
  const most = Math.max(...views.map(({ panels }) => panels.length));
  const first = views.findIndex(({ panels }) => panels.length === most);
  const sides = views[first].panels.map(({ heading }) => WHERE[heading ?? '']);
  return { id: 'paper', title: `${paper} ${listWords(sides)}`, choice: 'Show', first, views };
}

const PAPER_HEADING = 'The paper';
const RUN_HEADING = 'This run';
const WHERE: Readonly<Record<string, string>> = {
  [PAPER_HEADING]: 'in the paper',
  [MODEL_HEADING]: 'in the model',
  [RUN_HEADING]: 'here',
};
const TIME = 'time_s';

/** A figure by another one or by a knob, named as in paper-values.ts, with all that is known of it. */
interface PaperPlot {
  readonly x: string;
  readonly y: string;
  readonly series: readonly PaperSeries[];
  readonly modelled: readonly ModelFigure[];
}

/** Those of the paper, and then those that only the model has. */
function plotsOf(values: readonly PaperSeries[], model: readonly ModelFigure[]): PaperPlot[] {
  const axes = [...values, ...model.map(({ xName: x, yName: y }) => ({ x, y }))];
  const unique = new Map(axes.map(({ x, y }) => [`${y} ${x}`, { x, y }]));
  return Array.from(unique.values(), ({ x, y }) => ({
    x,
    y,
    series: values.filter((one) => one.x === x && one.y === y),
    modelled: model.filter(({ xName, yName }) => xName === x && yName === y),
  }));
}

/** The plots that are shown side by side. A side without data is undefined. */
interface Sides {
  readonly paper?: Panel | undefined;
  readonly model?: Panel | undefined;
  readonly run?: Panel | undefined;
}

interface Measured {
  readonly points: Points;
  /** The experiment whose results they are; undefined: the sweep. */
  readonly experiment?: string;
}

/** The sweep first, which is of what the paper did, and not of what only the model has. */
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

/** Undefined if there is nothing beside the paper. */
function paperView(
  { x, y, series, modelled }: PaperPlot,
  measured: readonly Measured[],
  run: MeasuredRun,
): View | undefined {
  const [found] = measured.flatMap(({ points, experiment }) => {
    const own = ownSide(points, x, y);
    return own?.curves.some(({ line }) => line.length > 0) ? [{ own, experiment }] : [];
  });
  if (found === undefined && modelled.length === 0) return undefined;
  const own = found?.own;
  const theirs = paperCurves(series);
  const computed = modelCurves(modelled, series);
  // The model is of the paper's machines, and has its axes.
  const large = [...theirs, ...computed];
  const across = paperAxis(x, large, own);
  const plot = (curves: readonly Curve[]): Panel => ({
    x: across,
    y: axisFor(figureAxis(y), large, 'y'),
    curves,
  });
  const sides: Sides = {
    paper: theirs.length === 0 ? undefined : plot(theirs),
    model: computed.length === 0 ? undefined : plot(computed),
    run: own && {
      x: own.common ? across : own.x,
      y: axisFor(own.y, own.curves, 'y'),
      curves: own.curves,
    },
  };
  return {
    name: `${own?.y.label ?? figureAxis(y).label} by ${across.label.replace(/ \(.*/, '')}`.toLowerCase(),
    panels: sideBySide(run, series, sides, found?.experiment),
    findings: modelFindings(modelled),
    key: keyOf(series, sides),
  };
}

/** With all values of a knob that this run has, too, so that its plot has the same axis. */
function paperAxis(name: string, large: readonly Curve[], own: OwnSide | undefined): Axis {
  const { label, unit } = figureAxis(name);
  if (unit === 'per_s' && own?.common === undefined) return axisFor(figureAxis(name), large, 'x');
  const all = own?.common ? [...large, ...own.curves] : large;
  const values = new Set(all.flatMap(({ line }) => line.map((point) => point.x)));
  const ticks = [...values].sort((a, b) => a - b);
  const named = own?.common ? own.x : { label: capital(label), unit: '' };
  return { label: named.label, unit: named.unit, scale: scaleFor(ticks), ticks, includes: ticks };
}

/** The rate while something fails: the paper's, and the first trial of this run in which something did. */
function failureView(run: MeasuredRun, series: readonly PaperSeries[]): View | undefined {
  const own = timelineFigure(run)?.views.find(({ panels }) => panels[0].events?.length);
  if (own === undefined) return undefined;
  const x: Axis = { label: 'Time', unit: 's', scale: 'linear' };
  const y: Axis = { label: 'Rate', unit: 'per_s', scale: 'linear' };
  const sides = { paper: { x, y, curves: paperCurves(series) }, run: own.panels[0] };
  return {
    name: 'rate by time',
    panels: sideBySide(run, series, sides),
    findings: own.findings ?? [],
    key: keyOf(series, sides),
  };
}

function sideBySide(
  { file }: MeasuredRun,
  series: readonly PaperSeries[],
  { paper, model, run }: Sides,
  experiment?: string,
): Panel[] {
  const { processor, cores } = file.machine;
  const means = experiment === undefined ? '' : `; measured by the experiment ${experiment}`;
  const note = `${processor}, ${cores} cores, one process${means}`;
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

function keyOf(series: readonly PaperSeries[], { paper, model, run }: Sides): string {
  const readOff = series.filter(({ isReadOff }) => isReadOff).length;
  const which = readOff === series.length ? 'The' : 'Some of the';
  const exactness = readOff === 0 ? '' : ` ${which} paper’s values were read off a plot.`;
  if (run === undefined) return `Nothing of this was measured here.${exactness}`;
  const scales =
    paper && model
      ? 'The model has the scale of the paper, this run has its own'
      : 'Each side has a scale of its own';
  return `${scales}: compare the shapes, not the heights.${exactness}`;
}
