/**
 * Builds the self-contained HTML of a report: the header, one section per plot, the tables and the scripts.
 */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import type { Constant } from '../papers/paper-experiment.ts';
import type { ExperimentResults } from './experiment-points.ts';
import { headlineOf } from './headline.ts';
import type { MeasuredRun } from './measured-run.ts';
import * as axes from './page/axes.ts';
import * as choosing from './page/chosen-curves.ts';
import { chooseCurves, legendHtml } from './page/chosen-curves.ts';
import * as drawing from './page/draw-panel.ts';
import * as escaping from './page/escape.ts';
import { escapeHtml, escapeJson } from './page/escape.ts';
import * as numbers from './page/numbers.ts';
import * as start from './page/start-page.ts';
import { pageStyle } from './page-style.ts';
import type { Figure, Filter, Panel, View } from './plot.ts';
import { pointsCsv, pointsTable } from './points-table.ts';
import { constantsSection, resultsSection } from './results-tables.ts';
import { describeRun, type Fact, factsOf, notesOf, titleOf, warningsOf } from './run-facts.ts';

/** The results of a paper's experiment that get their own tables. */
export interface PageParts {
  readonly constants?: readonly Constant[];
  readonly experiments?: readonly ExperimentResults[];
}

export async function reportPage(
  run: MeasuredRun,
  figures: readonly Figure[],
  { constants = [], experiments = [] }: PageParts = {},
): Promise<string> {
  const plotter = await readPlotter();
  const script = `${plotter.script}\n\n${pageScript()}`;
  const hash = createHash('sha256').update(script).digest('base64');
  // Forbid all network requests and all other scripts, even if a value contains markup.
  const policy = `default-src 'none'; style-src 'unsafe-inline'; img-src data:; script-src 'sha256-${hash}'`;
  const title = escapeHtml(titleOf(run));
  const csv = escapeJson(pointsCsv(run));
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>${title} – tangolog</title>
<link rel="icon" href="data:,">
<style>
${plotter.style}
${pageStyle}
</style>
</head>
<body>
<header>
${headerHtml(run, title, experiments)}
</header>
<main>
<noscript><p class="warning">The plots need JavaScript. The tables list all measured results.</p></noscript>
${figures.map(figureSection).join('\n')}
${constants.length > 0 ? constantsSection(constants) : ''}
${tableSection(run)}
${experiments.map(resultsSection).join('\n')}
</main>
<script type="application/json" id="figures">${escapeJson(figures)}</script>
<script type="application/json" id="csv-text">${csv}</script>
<script>${script}</script>
</body>
</html>
`;
}

function headerHtml(
  run: MeasuredRun,
  title: string,
  experiments: readonly ExperimentResults[],
): string {
  const finding = headlineOf(run);
  const warnings = warningsOf(run, experiments).map((text) => `<li>${escapeHtml(text)}</li>`);
  const notes = notesOf(run).map((text) => `<li>${escapeHtml(text)}</li>`);
  return [
    `<h1>${title}</h1>`,
    finding === undefined ? '' : `<p class="finding">${escapeHtml(finding)}</p>`,
    warnings.length > 0 ? `<ul class="warning">${warnings.join('')}</ul>` : '',
    `<p class="scope">${escapeHtml(describeRun(run, experiments))}</p>`,
    `<dl class="facts">${factsOf(run, experiments).map(factEntry).join('')}</dl>`,
    notes.length > 0 ? `<ul class="notes">${notes.join('')}</ul>` : '',
  ]
    .filter((part) => part !== '')
    .join('\n');
}

function factEntry({ name, value, meaning, isCode, isWide }: Fact): string {
  const shown = isCode ? `<code>${escapeHtml(value)}</code>` : escapeHtml(value);
  const small = meaning === undefined ? '' : ` <small>${escapeHtml(meaning)}</small>`;
  return `<div${isWide ? ' class="wide"' : ''}><dt>${escapeHtml(name)}</dt><dd>${shown}${small}</dd></div>`;
}

function figureSection(figure: Figure, index: number): string {
  const views = figure.views.map((view, number) =>
    viewElement(view, `${index} ${number}`, number !== figure.first),
  );
  return `<section class="figure" id="${figure.id}" aria-labelledby="${figure.id}-title">
<div class="heading"><h2 id="${figure.id}-title">${escapeHtml(figure.title)}</h2>${choiceOf(figure)}</div>
${views.join('\n')}
</section>`;
}

/** Renders the view selector: radio buttons for a few short names, otherwise a drop-down list. */
function choiceOf({ id, views, choice, first }: Figure): string {
  if (views.length < 2) return '';
  const label = escapeHtml(choice);
  if (views.length > 8 || views.some(({ name }) => name.length > 18)) {
    const options = views.map(({ name }, index) => {
      const selected = index === first ? ' selected' : '';
      return `<option value="${index}"${selected}>${escapeHtml(name)}</option>`;
    });
    return `<label class="choice">${label} <select>${options.join('')}</select></label>`;
  }
  const buttons = views.map(({ name }, index) => {
    const checked = index === first ? ' checked' : '';
    const input = `<input type="radio" name="${id}-view" value="${index}"${checked}>`;
    return `<label>${input}<span>${escapeHtml(name)}</span></label>`;
  });
  return `<fieldset class="choice"><legend>${label}</legend>${buttons.join('')}</fieldset>`;
}

/** `place` holds the indexes of the figure and the view, by which start-page.ts finds their data. */
function viewElement(view: View, place: string, isHidden: boolean): string {
  const panels = view.panels.map((panel, index) => panelElement(view, panel, `${place} ${index}`));
  const findings = (view.findings ?? []).map((text) => `<p>${escapeHtml(text)}</p>`);
  const filters = (view.filters ?? []).map(filterElement);
  return `<figure class="view" data-view="${place}"${isHidden ? ' hidden' : ''}>
${filters.length > 0 ? `<div class="filters">${filters.join('')}</div>` : ''}
<div class="panels">${panels.join('')}</div>
<figcaption>${findings.join('')}<p class="key">${escapeHtml(view.caption)}</p></figcaption>
</figure>`;
}

function filterElement({ label, values, chosen }: Filter): string {
  const boxes = values.map((value, index) => {
    const checked = chosen.includes(index) ? ' checked' : '';
    return `<label><input type="checkbox"${checked}><span>${escapeHtml(value)}</span></label>`;
  });
  return `<fieldset class="filter"><legend>${escapeHtml(label)}</legend>${boxes.join('')}</fieldset>`;
}

function panelElement(view: View, panel: Panel, place: string): string {
  const { heading, note, x, y, curves } = panel;
  const what = [`${y.label} by ${x.label.toLowerCase()}.`, ...(view.findings ?? [])].join(' ');
  const head = heading === undefined ? '' : `<h3>${escapeHtml(heading)}</h3>`;
  const small = note === undefined ? '' : `<p class="setup">${escapeHtml(note)}</p>`;
  const chosen = (view.filters ?? []).map((filter) => filter.chosen);
  const entries = legendHtml(chooseCurves(curves, view.filters, chosen));
  const legend = entries === '' && !view.filters ? '' : `<ul class="legend">${entries}</ul>`;
  return `<div class="panel">${head}${small}${legend}
<p class="axis">${escapeHtml(y.label)}</p>
<div class="plot" role="img" aria-label="${escapeHtml(what)}" data-panel="${place}"></div>
<p class="axis across">${escapeHtml(x.label)}</p></div>`;
}

function tableSection(run: MeasuredRun): string {
  if (run.file.points.length === 0) return '';
  if (run.points.length === 0) return '<p>No trial finished, so there are no results.</p>';
  return `<section aria-labelledby="points-title">
<div class="heading"><h2 id="points-title">All points</h2>
<a id="csv" download="points.csv" hidden>Download as CSV</a></div>
${pointsTable(run)}
</section>`;
}

/** Concatenates the source of all exported functions in page/. It is not minified, so it stays readable. */
function pageScript(): string {
  const modules = [numbers, escaping, axes, choosing, drawing, start];
  const functions = modules.flatMap((module) => Object.values(module));
  return `${functions.map(String).join('\n\n')}\n\nstartPage();\n`;
}

/**
 * Returns uPlot's CSS, and its script with the license. The script is wrapped in `loadPlotter`, whose
 * parameter shadows the global `devicePixelRatio`, so that the page can choose the resolution.
 */
async function readPlotter(): Promise<{ script: string; style: string }> {
  const folder = dirname(dirname(createRequire(import.meta.url).resolve('uplot')));
  const [script, style, license] = await Promise.all(
    ['dist/uPlot.iife.min.js', 'dist/uPlot.min.css', 'LICENSE'].map((name) =>
      readFile(join(folder, name), 'utf8'),
    ),
  );
  const load = `function loadPlotter(devicePixelRatio) {\n${script.trim()}\nreturn uPlot;\n}`;
  return {
    script: `/*\n${license.trim()}\n*/\n${load}`,
    style: style.trim(),
  };
}
