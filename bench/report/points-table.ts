/**
 * Lists the points that have a successful trial, with the median, minimum and maximum of their repeats, as an
 * HTML table and as CSV.
 */
import { csv } from '../sweep/results-csv.ts';
import { knobValue, type MeasuredPoint, type MeasuredRun } from './measured-run.ts';
import { escapeHtml } from './page/escape.ts';
import { showValue } from './page/numbers.ts';
import { capitalize, describeMetric, showKnob, wordsOf } from './words.ts';

/** Returns the names of all metrics, in the order in which the trials report them. */
export function metricNames({ points }: MeasuredRun): string[] {
  return [...new Set(points.flatMap(({ figures }) => Object.keys(figures)))];
}

export function pointsTable(run: MeasuredRun): string {
  const metrics = metricNames(run);
  const heads = [
    ...run.varying.map(({ name }) => columnHead(capitalize(wordsOf(name)))),
    columnHead('Repeats'),
    ...metrics.map((name) => columnHead(capitalize(describeMetric(name).label))),
  ];
  const caption =
    run.file.repeats === 1
      ? 'Each point was measured once.'
      : 'Each cell shows the median of the repeats, with their minimum and maximum below it.';
  const rows = run.points.map((point) => pointRow(run, point, metrics));
  return `<div class="scroll" role="region" aria-labelledby="points-title" tabindex="0">
<table id="points">
<caption>${caption}</caption>
<thead><tr>${heads.join('')}</tr></thead>
<tbody>
${rows.join('\n')}
</tbody>
</table>
</div>`;
}

function columnHead(text: string): string {
  return `<th scope="col" data-column><button type="button">${escapeHtml(text)}</button></th>`;
}

function pointRow(run: MeasuredRun, measured: MeasuredPoint, metrics: readonly string[]): string {
  const { point, trials } = measured;
  const knobs = run.varying.map(({ name }) => {
    const value = knobValue(point, name);
    const attribute = escapeHtml(String(value ?? ''));
    return `<th scope="row" data-value="${attribute}">${escapeHtml(showKnob(name, value))}</th>`;
  });
  const cells = metrics.map((name) => {
    const spread = measured.figures[name];
    if (spread === undefined) return '<td data-value="">–</td>';
    const { unit } = describeMetric(name);
    const { median, min, max } = spread;
    const range =
      min !== max ? `<small>${showValue(min, unit)} … ${showValue(max, unit)}</small>` : '';
    return `<td data-value="${median}">${showValue(median, unit)}${range}</td>`;
  });
  const repeats = `<td data-value="${trials.length}">${trials.length}</td>`;
  return `<tr>${knobs.join('')}${repeats}${cells.join('')}</tr>`;
}

/** Returns CSV with one column per knob and three per metric: `NAME_median`, `NAME_min` and `NAME_max`. */
export function pointsCsv(run: MeasuredRun): string {
  const metrics = metricNames(run);
  const knobs = [...new Set(run.points.flatMap(({ point }) => Object.keys(point.knobs)))];
  const heads = [
    'workload',
    ...knobs,
    'repeats',
    ...metrics.flatMap((name) => [`${name}_median`, `${name}_min`, `${name}_max`]),
  ];
  const rows = run.points.map(({ point, trials, figures: spreads }) => [
    point.workload,
    ...knobs.map((name) => point.knobs[name]),
    trials.length,
    ...metrics.flatMap((name) => {
      const { median, min, max } = spreads[name] ?? {};
      return [median, min, max];
    }),
  ]);
  return csv([heads, ...rows]);
}
