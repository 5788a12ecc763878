/** The chart of one metric against one knob. The browser builds it too, so it must not import Node. */
import type { MeasuredRun } from '../sweep/measured-run.ts';
import { type Chart, metricPanels, type Panel } from './chart.ts';
import { BEHIND_CAPTION } from './rate-section.ts';
import { wordsOf } from './words.ts';

export function knobChart(run: Omit<MeasuredRun, 'file'>, knob: string, metric: string): Chart {
  const [x] = run.varying.filter(({ name }) => name === knob);
  const [name, panels] = [wordsOf(knob), metricPanels(run, x, metric)];
  if (panels.length === 0) return { name, panels, caption: 'No point has this result and knob.' };
  const spread =
    run.repeats === 1
      ? 'Each point was measured once.'
      : 'Points are medians, and bars span the minimum and maximum of the repeats.';
  const points = run.points.some(({ isBehind }) => isBehind)
    ? `${spread} ${BEHIND_CAPTION}`
    : spread;
  if (metric !== 'rate_per_s' || knob !== 'clients') return { name, panels, caption: points };
  const caption = `${points} The dotted line scales the best starting rate by the number of clients.`;
  return { name, panels: panels.map(withLinearGrowth), caption };
}

/** Adds a line on which the rate is proportional to the clients, from the best rate of the fewest clients. */
function withLinearGrowth(panel: Panel): Panel {
  const starts = panel.curves.map(({ points }) => points[0]);
  const [start] = starts.sort((a, b) => Number(a.x) - Number(b.x) || b.y - a.y);
  const guide = (panel.x.ticks ?? []).map((x) => ({
    x,
    y: (start.y * Number(x)) / Number(start.x),
  }));
  return { ...panel, guide };
}
