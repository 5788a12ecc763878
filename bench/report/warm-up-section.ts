/** Plots the rate of each trial over time, through its warm-up and its measurement. */
import type { MeasuredPoint, MeasuredRun } from '../sweep/measured-run.ts';
import type { RunTrial } from '../sweep/run-file.ts';
import { describeRule, summarizeWarmUp } from '../sweep/warm-up-text.ts';
import {
  type Chart,
  COLOURS,
  type Curve,
  type CurvePoint,
  type Panel,
  type Section,
  withSharedScales,
} from './chart.ts';
import { capitalize, describeKnobs, listWords, operationsOf } from './words.ts';

/** The limits on the points that get a chart, and on the steps of a measurement, keep the page small. */
const POINTS_MAX = 100;
const STEPS_MAX = 100;
const TENTH_MS = 100;
/** A step of the measurement is about as long as a step of the warm-up, so that both have the same noise. */
const TENTHS_PER_STEP_MIN = 2;

/** Has one chart per point. The points that were still rising come first. */
export function warmUpSection(run: MeasuredRun): Section {
  const points = run.points
    .filter(({ trials }) => trials.some(({ warmUp }) => warmUp))
    .sort((a, b) => Number(b.isRising) - Number(a.isRising));
  const charts = points.slice(0, POINTS_MAX).map((point) => chartOf(run, point));
  return { id: 'warm-up', title: 'Rate over time', choice: 'Point', charts };
}

function chartOf({ file, points, varying }: MeasuredRun, measured: MeasuredPoint): Chart {
  const { point, trials, isRising } = measured;
  const shown = trials
    .toSorted((a, b) => Number(b.warmUp?.isRising) - Number(a.warmUp?.isRising))
    .slice(0, COLOURS)
    .sort((a, b) => a.repeat - b.repeat);
  const panel: Panel = {
    x: { name: 'time_ms', label: 'Time since the first call', scale: 'linear' },
    y: { name: 'rate_per_s', label: capitalize(operationsOf(point.workload)), scale: 'linear' },
    curves: shown.flatMap((trial) => curvesOf(trial, 1000 * file.seconds)),
  };
  const rules = [...new Set(trials.flatMap(({ warmUp }) => warmUp?.rule ?? []))];
  const { ms, duration } = summarizeWarmUp(measured) ?? {};
  const median = trials.length > 1 ? ' (median)' : '';
  const finding = `Warm-up: ${listWords(rules.map(describeRule))}. It took ${duration}${median}.`;
  const isPartial = points.length > POINTS_MAX || shown.length < trials.length;
  const caption = [
    ms && 'A thin line is the warm-up, and a thick line is the measurement.',
    ms && point.rate && 'The warm-up runs at full speed, and then slows down to the target rate.',
    isPartial && `At most ${POINTS_MAX} points and ${COLOURS} repeats are drawn; run.json has all.`,
  ];
  return {
    name: withMark(describeKnobs(point, varying), isRising),
    panels: withSharedScales([panel]),
    findings: [ms ? finding : 'There was no warm-up.'],
    caption: caption.filter(Boolean).join(' '),
  };
}

function withMark(name: string, isRising = false): string {
  return isRising ? `${name} (still rising)` : name;
}

function curvesOf({ repeat, warmUp, tenths }: RunTrial, measuredMs: number): Curve[] {
  if (warmUp === undefined) return [];
  const name = withMark(`repeat ${repeat}`, warmUp.isRising);
  const measurement = measuredSteps(tenths, warmUp.ms, measuredMs);
  // Each rate is drawn in the middle of its interval. The line continues to the measurement.
  const rates = warmUp.rates.map(({ ms, perSecond }, i, all) => ({
    x: (ms + (all[i - 1]?.ms ?? 0)) / 2,
    y: perSecond,
  }));
  return [
    { name, style: 'thin', points: [...rates, ...measurement.slice(0, 1)] },
    { name, style: 'thick', points: measurement },
  ];
}

/** Returns a line from the start of the measurement to its end, through the middle of each step. */
function measuredSteps(tenths: readonly number[], startMs: number, ms: number): CurvePoint[] {
  const length = Math.max(TENTHS_PER_STEP_MIN, Math.ceil(tenths.length / STEPS_MAX));
  const steps: CurvePoint[] = [];
  for (let first = 0; first < tenths.length && first * TENTH_MS < ms; first += length) {
    const operations = tenths.slice(first, first + length).reduce((sum, count) => sum + count);
    const stepMs = Math.min(length * TENTH_MS, ms - first * TENTH_MS);
    const y = Number(((1000 * operations) / stepMs).toPrecision(4));
    steps.push({ x: startMs + first * TENTH_MS + stepMs / 2, y, title: 'measured' });
  }
  if (steps.length === 0) return [];
  return [{ ...steps[0], x: startMs }, ...steps, { ...steps[steps.length - 1], x: startMs + ms }];
}
