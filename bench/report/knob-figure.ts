/** How a figure goes with each knob: the rate by clients, by window, by link. */
import {
  type Combination,
  combine,
  filtersOf,
  mainKnob,
  sentence,
  withKnobs,
} from './combinations.ts';
import { matchedFindings } from './knob-comparison.ts';
import { latenciesOf, scaleFor, showRate } from './load-figure.ts';
import {
  type Knob,
  knobValue,
  type MeasuredPoint,
  type MeasuredRun,
  reachesRate,
} from './measured-run.ts';
import { showValue } from './page/numbers.ts';
import type { Axis, Curve, Figure, View } from './plot.ts';
import { highest, type Trend, trendOf } from './trend.ts';
import { capital, describeFigure, describeKnob, operationsIn, times, wordsOf } from './words.ts';

const RATE = 'rate_per_s';
/** Of a workload in which something is killed. */
const GAP = 'gap_median_ms';
/** Along a logarithmic axis linear growth is a curve. */
const GUIDE_STEPS = 24;

export function knobFigure(run: MeasuredRun): Figure | undefined {
  const figure = mainFigure(run);
  const main = mainKnob(run);
  if (figure === undefined || run.varying.length === 0) return undefined;
  const rank = (knob: Knob) =>
    knob.name === 'clients' ? 0 : knob.isNumeric && knob !== main ? 1 : knob === main ? 2 : 3;
  const knobs = [...run.varying].sort((a, b) => rank(a) - rank(b));
  return {
    id: 'knobs',
    title: 'What each knob does',
    choice: 'By',
    first: 0,
    views: knobs.map((knob) => knobView(run, figure, knob)),
  };
}

/** The rate; the tail of the latency where the rate was given; else what the workload is about. */
function mainFigure(run: MeasuredRun): string | undefined {
  const names = Object.keys(run.points[0]?.figures ?? {});
  const latencies = latenciesOf(run);
  if (run.file.rate !== undefined && latencies.length > 0) {
    return latencies.find((name) => name.includes('_p99_')) ?? latencies[latencies.length - 1];
  }
  return [GAP, RATE].find((name) => names.includes(name)) ?? names[0];
}

function knobView(run: MeasuredRun, figure: string, knob: Knob): View {
  const curves = curvesOf(combine(run, knob), figure, (point) => placeOf(point, knob));
  const reached = run.points.filter((point) => reachesRate(run, point)).length;
  const guide = figure === RATE && knob.name === 'clients' ? linearGrowth(curves) : [];
  const { label, unit } = describeFigure(figure);
  const heights = curves.flatMap(({ line }) => line.map(({ y }) => y));
  const what = figure === RATE ? operationsIn(run.points) : label;
  return {
    name: wordsOf(knob.name),
    panels: [
      {
        x: knobAxis(knob),
        y: { label: capital(what), unit, scale: scaleFor(heights) },
        curves: [...curves, ...guide],
      },
    ],
    ...filtersOf(run, knob, highest(run.points, RATE)),
    findings: knobFindings(run, figure, knob),
    key: `${
      run.file.repeats === 1
        ? 'Each point was measured once.'
        : 'Points are medians, bars go from the least to the most of the repeats.'
    }${guide.length > 0 ? ' Linear growth is drawn from the curve that starts highest.' : ''}${
      reached === 0 || reached === run.points.length
        ? ''
        : ' Compared are only points that reached the rate.'
    }`,
  };
}

/** The medians of a figure, with their spreads. `place`: where a point is on the other axis. */
export function curvesOf(
  combinations: readonly Combination[],
  figure: string,
  place: (point: MeasuredPoint) => number,
): Curve[] {
  return combinations.map(({ look, points }) => ({
    ...look,
    line: points
      .filter((point) => figure in point.figures && Number.isFinite(place(point)))
      .map((point) => {
        const { median, min, max } = point.figures[figure];
        return { x: place(point), y: median, spread: [min, max] };
      }),
  }));
}

/** On the axis of the knob. */
export function placeOf({ point }: MeasuredPoint, { name, values, isNumeric }: Knob): number {
  const value = knobValue(point, name);
  return isNumeric ? Number(value) : values.indexOf(value ?? '');
}

export function knobAxis({ name, values, isNumeric }: Knob): Axis {
  const label = capital(wordsOf(name));
  if (!isNumeric) return { label, unit: '', scale: 'words', words: values.map(String) };
  const numbers = values.map(Number);
  const unit = name.endsWith('Bytes') ? 'bytes' : '';
  return { label, unit, scale: scaleFor(numbers), ticks: numbers };
}

/** As many times the rate as there are times the clients, from the highest start. */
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

function knobFindings(all: MeasuredRun, figure: string, knob: Knob): string[] {
  // Where the rate was not reached, the latency only tells how long the load lasted.
  const run = { ...all, points: all.points.filter((point) => reachesRate(all, point)) };
  if (run.points.length === 0) {
    return ['No point reached the rate: the latency tells how long the load lasted, and no more.'];
  }
  const best = highest(run.points, figure);
  const curves = combine(run, knob);
  const curve = curves.find(({ points }) => best && points.includes(best));
  const trend = knob.isNumeric && curve ? trendOf(curve.points, figure) : undefined;
  const others = run.varying.filter((one) => one !== knob);
  const isFlat = trend && trend.knee === trend.start && !trend.falls;
  // That a single curve of several is flat is part of what the comparison says.
  const isOwn = trend && (curves.length === 1 || (figure === RATE && !isFlat));
  const own = isOwn
    ? [sentence(withKnobs(trend.start, others), describeTrend(trend, figure, knob))]
    : [];
  const findings = [...own, ...matchedFindings(run, figure, knob, own.length > 0)];
  if (findings.length > 0 || !best) return findings;
  const { phrase } = describeFigure(figure);
  const most = `the highest ${phrase} is ${showFigure(best, figure)}`;
  return [sentence(withKnobs(best, run.varying), `${most}; there are too few repeats to compare.`)];
}

function showFigure({ point, figures }: MeasuredPoint, figure: string): string {
  const { median } = figures[figure];
  return figure === RATE
    ? showRate(median, point.workload)
    : showValue(median, describeFigure(figure).unit);
}

function describeTrend({ start, knee, end, falls }: Trend, figure: string, knob: Knob): string {
  const at = ({ point }: MeasuredPoint) => describeKnob(knob.name, knobValue(point, knob.name));
  const show = (point: MeasuredPoint) => `${showFigure(point, figure)} with ${at(point)}`;
  const what = `the ${describeFigure(figure).phrase}`;
  if (knee === start) {
    const ends = `${showFigure(start, figure)} and ${showFigure(end, figure)}`;
    return falls
      ? `${what} falls from ${show(start)} to ${show(end)}.`
      : `no difference in ${what} is seen between ${at(start)} and ${at(end)}: ${ends}.`;
  }
  const growth = knee.figures[figure].median / start.figures[figure].median;
  const clients =
    Number(knobValue(knee.point, knob.name)) / Number(knobValue(start.point, knob.name));
  const linear =
    figure === RATE && knob.name === 'clients'
      ? `, ${times(growth)} as much with ${times(clients)} the clients`
      : '';
  const rise = `${what} grows from ${show(start)} to ${show(knee)}${linear}`;
  if (knee === end) return `${rise}.`;
  return falls ? `${rise}, and falls to ${show(end)}.` : `${rise}; no gain is seen beyond.`;
}
