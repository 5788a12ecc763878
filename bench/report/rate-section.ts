/** The chart of a sweep with several target rates: latency against the achieved rate. */

import { percent } from '../../common/text/numbers.ts';
import type { MeasuredPoint, MeasuredRun } from '../sweep/measured-run.ts';
import { REACHED_SHARE, TARGET_RATE } from '../sweep/trial.ts';
import { groupByKnobs, metricPanels, type Panel, type Section, withSharedScales } from './chart.ts';
import { describeKnobs, showKnob, showMetric } from './words.ts';

const RATE = 'rate_per_s';
const HEADINGS = { latency_p50_us: 'Median', latency_p99_us: '99th percentile' };

export const BEHIND_CAPTION =
  'A cross (×) marks a point that fell behind: ' +
  `it achieved less than ${percent(REACHED_SHARE)} of its target.`;

/** Has one line per configuration, which is a combination of all knobs except the target rate. */
export function rateSection(run: MeasuredRun): Section {
  const section = { id: 'rates', title: 'Latency under load', choice: '' };
  const knobs = run.varying.filter(({ name }) => name !== TARGET_RATE);
  if (knobs.length === run.varying.length) return { ...section, charts: [] };
  const panels = Object.entries(HEADINGS).flatMap(([latency, heading]) =>
    metricPanels(run, RATE, latency).map(
      (panel): Panel => ({ ...panel, heading, x: { ...panel.x, label: 'Achieved rate' } }),
    ),
  );
  const findings = groupByKnobs(run.points, knobs).map((points) => {
    const name = describeKnobs(points[0].point, knobs);
    return `${name === '' ? 'The load' : `${name}:`} ${describeSaturation(points)}.`;
  });
  const caption = [
    'Each line joins the targets in ascending order. Latency is measured from the scheduled start.',
    BEHIND_CAPTION,
    run.repeats > 1 ? 'Points are medians; faint dots are single repeats.' : '',
  ].join(' ');
  return {
    ...section,
    charts: [{ name: '', panels: withSharedScales(panels), findings, caption }],
  };
}

/** Names the lowest target at which a configuration fell behind, and its highest rate. */
function describeSaturation(points: readonly MeasuredPoint[]): string {
  const targetsOf = (some: readonly MeasuredPoint[]) => some.map(({ point }) => point.rate ?? 0);
  const missed = targetsOf(points.filter(({ isBehind }) => isBehind));
  if (missed.length === 0)
    return `reached every measured target up to ${showKnob(TARGET_RATE, Math.max(...targetsOf(points)))}`;
  const highest = Math.max(...points.map(({ metrics }) => metrics[RATE]?.median ?? 0));
  const first = showKnob(TARGET_RATE, Math.min(...missed));
  return `first fell behind at a target of ${first}, and achieved at most ${showMetric(highest, RATE)}`;
}
