/**
 * Builds `report.html`, a self-contained page with a header, sections of charts, and tables. The charts are
 * embedded as data (chart.ts), which the embedded script (page.ts) draws.
 */

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { humanise } from '../../common/text/numbers.ts';
import { listDetails, listParameters } from '../harness/result-table.ts';
import type { Constant } from '../papers/paper-experiment.ts';
import { type MeasuredRun, metricNames, summarizeRun } from '../sweep/measured-run.ts';
import { type ResultsFolder, TARGET_COLUMN } from '../sweep/results-folder.ts';
import type { RunFile } from '../sweep/run-file.ts';
import { fixedValues, knobValue } from '../sweep/trial.ts';
import { summarizeWarmUp } from '../sweep/warm-up-text.ts';
import type { Section } from './chart.ts';
import { describeRun, factsOf, headlineOf, notesOf, titleOf, warningsOf } from './header.ts';
import { type Content, chartHtml, Html, html } from './html.ts';
import { PALETTE } from './palette.ts';
import { type ExperimentResults, type PaperResults, paperSection } from './paper-section.ts';
import { rateSection } from './rate-section.ts';
import { abortSection, knobSection, loadSection, percentileSection } from './sweep-sections.ts';
import { timelineSection } from './timeline-section.ts';
import { warmUpSection } from './warm-up-section.ts';
import { capitalize, headingsOf, showExactly, showKnob, wordsOf } from './words.ts';

/** Writes the report into the folder that has the run's histograms. */
export async function writeReport(
  folder: ResultsFolder,
  file: RunFile,
  paper?: PaperResults,
): Promise<void> {
  const run = summarizeRun(file);
  const sections = [
    ...(paper ? [paperSection(run, paper)] : []),
    ...[timelineSection, rateSection, abortSection, loadSection, knobSection].map((of) => of(run)),
    percentileSection(run, folder.path),
    warmUpSection(run),
  ].filter(({ charts }) => charts.some(({ panels }) => panels.length > 0));
  const bundle = await readFile(new URL('./page.js', import.meta.url), 'utf8');
  // Escape `<`, so that no value can close the script element.
  const script = `${bundle}\nreportPage.start(${JSON.stringify(sections).replaceAll('<', '\\u003c')});\n`;
  const hash = createHash('sha256').update(script).digest('base64');
  // Forbid all network requests and all other scripts, even if a value contains markup.
  const policy = `default-src 'none'; style-src 'unsafe-inline'; img-src data:; script-src 'sha256-${hash}'`;
  const page = html`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${titleOf(run, paper)} – tangolog</title>
<link rel="icon" href="data:,">
<style>${new Html(STYLE)}</style>
</head>
<body>
${headerHtml(run, paper)}
<main>
<noscript><p class="warning">The charts need JavaScript. The tables list all measured results.</p></noscript>
${sections.map(sectionHtml)}
${paper?.experiment.constants && constantsTable(paper.experiment.constants())}
${file.points.length > 0 && pointsTable(run, folder)}
${paper?.experiments.map(resultsTable)}
</main>
<script>${new Html(script)}</script>
</body>
</html>
`;
  await folder.replace('report.html', page.text);
}

function listHtml(className: string, sentences: readonly string[]): Content {
  const items = sentences.map((text) => html`<li>${text}</li>`);
  return items.length > 0 && html`<ul class="${className}">${items}</ul>`;
}

function factHtml(name: string, value: Content, meaning?: string): Html {
  return html`<div><dt>${name}</dt><dd>${value} <small>${meaning}</small></dd></div>`;
}

function headerHtml(run: MeasuredRun, paper?: PaperResults): Html {
  const setups = paper && [
    factHtml('The paper', paper.experiment.paper),
    factHtml('Here', paper.experiment.here),
  ];
  const command = html`<code>tangolog ${run.file.command.join(' ')}</code>`;
  const properties = listParameters(fixedValues(run.file.points, 'properties'));
  const propertiesFact =
    properties !== '' && factHtml('Properties', html`<code>${properties}</code>`);
  return html`<header>
<h1>${titleOf(run, paper)}</h1>
<p class="headline">${headlineOf(run)}</p>
${listHtml('warning', warningsOf(run, paper))}
<p>${describeRun(run, paper)}</p>
<dl class="setup">${setups}${factHtml('Command', command)}${propertiesFact}</dl>
<dl class="facts">${factsOf(run, paper).map((fact) => factHtml(...fact))}</dl>
${listHtml('notes', notesOf(run))}
</header>`;
}

function section(id: string, title: string, control: Content, content: Content): Html {
  return html`<section id="${id}">
<div class="heading"><h2>${title}</h2>${control}</div>
${content}
</section>`;
}

function sectionHtml({ id, title, choice, charts, first = 0, results }: Section): Html {
  const metrics = results && selectHtml('metric', 'Result', headingsOf(results.metrics), 0);
  const list = selectHtml(
    'chart',
    choice,
    charts.map(({ name }) => name),
    first,
  );
  const figure = html`<figure class="chart">${chartHtml(charts[first])}</figure>`;
  return section(id, title, [metrics, list], figure);
}

function selectHtml(name: string, label: string, texts: string[], first: number): Content {
  const options = texts.map(
    (text, i) => html`<option${i === first && ' selected'}>${text}</option>`,
  );
  return (
    texts.length > 1 && html`<label>${label} <select name="${name}">${options}</select></label>`
  );
}

/** Each row is a list of cells. */
function table(caption: string, heads: readonly Content[], rows: readonly Content[]): Html {
  return html`<div class="scroll" tabindex="0"><table>
<caption>${caption}</caption>
<thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}</tr></thead>
<tbody>${rows.map((cells) => html`<tr>${cells}</tr>\n`)}</tbody>
</table></div>`;
}

/** `value` is the key by which page.ts sorts the rows. */
function cell(text: string | number, small = '', value: string | number = ''): Html {
  return html`<td data-value="${value}">${text}<small>${small}</small></td>`;
}

/** Lists the points that have a successful trial, with a link that downloads them as CSV. */
function pointsTable(run: MeasuredRun, folder: ResultsFolder): Html {
  if (run.points.length === 0) return html`<p>No trial finished, so there are no results.</p>`;
  const knobs = run.varying.map(({ name }) => name);
  const names = metricNames(run);
  const warmUps = run.points.map(summarizeWarmUp);
  const rows = run.points.map(({ point, trials, metrics }, i) => [
    knobs.map((name) => cell(showKnob(name, knobValue(point, name)), '', knobValue(point, name))),
    cell(trials.length, '', trials.length),
    cell(warmUps[i]?.duration ?? '–', warmUps[i]?.mark, warmUps[i]?.ms),
    names.map((name) => {
      if (!(name in metrics)) return cell('–');
      const { median, min, max } = metrics[name];
      const range = min === max ? '' : `${showExactly(min, name)} … ${showExactly(max, name)}`;
      return cell(showExactly(median, name), range, median);
    }),
  ]);
  const others = [...knobs.map(wordsOf), 'repeats', 'warm-up'];
  const heads = [...others, ...headingsOf(names, others)];
  const buttons = heads.map((head) => html`<button type="button">${capitalize(head)}</button>`);
  const caption =
    run.repeats === 1
      ? 'Each point was measured once.'
      : 'Each cell shows the median of the repeats, with their minimum and maximum below it.';
  const url = `data:text/csv;charset=utf-8,${encodeURIComponent(pointsCsv(run, folder))}`;
  const link = html`<a download="points.csv" href="${url}">Download as CSV</a>`;
  return section('points', 'All points', link, table(caption, buttons, rows));
}

/** Returns CSV with the knobs, three columns per metric (`_median`, `_min`, `_max`), and the target. */
function pointsCsv(run: MeasuredRun, { csv }: ResultsFolder): string {
  const knobs = [...new Set(run.points.flatMap(({ point }) => Object.keys(point.knobs)))];
  const columns = metricNames(run).flatMap((name) =>
    (['median', 'min', 'max'] as const).map((part) => ({ name, part })),
  );
  const rows = run.points.map(({ point, trials, metrics }) => [
    point.workload,
    ...knobs.map((name) => point.knobs[name]),
    trials.length,
    ...columns.map(({ name, part }) => metrics[name]?.[part]),
    point.rate,
  ]);
  const metricHeads = columns.map(({ name, part }) => `${name}_${part}`);
  return csv.format([['workload', ...knobs, 'repeats', ...metricHeads, TARGET_COLUMN], ...rows]);
}

/** Lists the results and notes of one experiment. */
function resultsTable({ name, title, results, notes }: ExperimentResults): Html {
  const hasLimit = results.some(({ limit }) => limit !== undefined);
  const rows = results.map((result) => {
    const { parameters, value, unit, limit = Number.NaN, peers = {} } = result;
    const ofPeers = Object.entries(peers).map(
      ([peer, theirs]) => `${peer} ${humanise(theirs, unit)}`,
    );
    const details = [listDetails(result), ...ofPeers].filter(Boolean).join(', ');
    const cells = [
      cell(result.name),
      cell(listParameters(parameters)),
      cell(humanise(value, unit), details),
    ];
    return [cells, hasLimit && cell(humanise(limit, unit))];
  });
  const heads = ['Result', 'Parameters', 'Value', ...(hasLimit ? ['Limit'] : [])];
  const content = [
    table(`Results of the experiment ${name}.`, heads, rows),
    listHtml('notes', notes),
  ];
  return section(name, title, false, content);
}

function constantsTable(constants: readonly Constant[]): Html {
  const rows = constants.map(({ what, paper, here }) => [
    cell(capitalize(what)),
    cell(paper),
    cell(here),
  ]);
  const caption = 'Constants of this implementation. They are not measured.';
  return section(
    'constants',
    'Sizes and limits',
    false,
    table(caption, ['What', 'The paper', 'Here'], rows),
  );
}

const STYLE = `
${PALETTE}
* { box-sizing: border-box; margin: 0; }
body {
  margin: auto;
  max-width: 70rem;
  padding: 2.5rem clamp(1rem, 4vw, 2.5rem);
  background: var(--paper);
  color: var(--ink);
  font: 1rem/1.5 system-ui, sans-serif;
  font-variant-numeric: tabular-nums;
  overflow-wrap: anywhere;
}
h1, h3 { font-size: 1rem; }
h1, small, dt, caption, .notes { color: var(--quiet); }
small, dt { display: block; font-size: 0.8125rem; }
a { color: var(--curve-0); }
label, select { max-width: 100%; }
select { padding: 0.25rem; font: inherit; }
section { margin-top: 3rem; }
.headline { margin: 0.375rem 0 1.25rem; max-width: 46rem; font-size: 1.75rem; line-height: 1.25; }
.warning { margin-bottom: 1rem; padding: 0.75rem 1rem; border-left: 3px solid var(--alert); }
.warning li { display: block; }
.warning, tbody tr:hover { background: color-mix(in srgb, var(--alert) 8%, transparent); }
.setup, .facts, .notes { margin-top: 1rem; font-size: 0.9375rem; }
.setup { display: grid; gap: 1rem; padding-top: 1rem; border-top: 1px solid var(--rule); }
.facts, .panels {
  display: grid;
  gap: 1rem 2rem;
  grid-template-columns: repeat(auto-fit, minmax(18rem, 1fr));
}
.heading { display: flex; flex-wrap: wrap; align-items: baseline; gap: 0.25rem 1.5rem; }
.heading h2 { flex-grow: 1; }
.panel { display: flex; flex-direction: column; min-width: 0; margin-top: 1rem; }
.plot { margin-top: auto; }
.plot svg { overflow: visible; }
.across { text-align: right; }
.plot svg, .plot figure > div { --plot-background: var(--paper); font-size: 12px; }
.scroll { overflow: auto; max-height: 40rem; margin-top: 1rem; border-bottom: 1px solid var(--rule); }
table { width: 100%; border-collapse: collapse; font-size: 0.875rem; overflow-wrap: normal; }
caption, th, td { padding: 0.375rem 1rem 0.375rem 0; text-align: left; vertical-align: top; }
th { position: sticky; top: 0; background: var(--paper); box-shadow: inset 0 -1px var(--ink); }
td { border-top: 1px solid var(--rule); }
th button { padding: 0; border: 0; background: none; color: inherit; font: inherit; cursor: pointer; }
#points :is(th, td) { text-align: right; white-space: nowrap; }
[aria-sort="ascending"]::after { content: " ↑"; }
[aria-sort="descending"]::after { content: " ↓"; }
@media print {
  :root { color-scheme: light; font-size: 75%; }
  section:has(.chart), tr { break-inside: avoid; }
  .scroll { max-height: none; overflow: visible; }
  #points :is(th, td) { white-space: normal; }
}
`;
