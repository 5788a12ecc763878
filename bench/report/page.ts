/**
 * The browser code of a report, which draws the charts with Observable Plot. tools/build/report-page.ts
 * replaces the compiled module with a bundle that contains Plot, and write-report.ts embeds that bundle.
 */
import * as Plot from '@observablehq/plot';
import { axisOf, hasWords, scaleOf, showOnAxis } from './axes.ts';
import {
  type Axis,
  COLOURS,
  type Curve,
  type CurvePoint,
  type Panel,
  type Section,
} from './chart.ts';
import { chartHtml } from './html.ts';
import { knobChart } from './knob-chart.ts';

/** The DOM's own types are not used, because they would declare globals such as `name` in every module. */
interface Element {
  readonly dataset: Readonly<Record<string, string>>;
  readonly children: ArrayLike<Element>;
  readonly clientWidth: number;
  readonly selectedIndex: number;
  innerHTML: string;
  ariaSort: string | null;
  querySelectorAll(selector: string): Iterable<Element>;
  replaceChildren(...children: unknown[]): void;
  addEventListener(type: string, listener: () => void): void;
}
declare const document: Element;
declare const window: Element;

/** The horizontal space for the label of a tick, in pixels. */
const TICK_WIDTH = 110;
const LINE_WIDTHS = { solid: 2, dashed: 2, steps: 2, thin: 1, thick: 3.5 };

export function start(sections: readonly Section[]): void {
  for (const { id, charts, results } of sections) {
    const [list] = document.querySelectorAll(`#${id} [name=chart]`);
    const [metrics] = document.querySelectorAll(`#${id} [name=metric]`);
    const [figure] = document.querySelectorAll(`#${id} .chart`);
    let markup = '';
    const show = () => {
      const selected = list?.selectedIndex ?? 0;
      const metric = results?.metrics[metrics?.selectedIndex];
      const chart = metric ? knobChart(results, results.knobs[selected], metric) : charts[selected];
      const { text } = chartHtml(chart);
      // A resize keeps the elements, because the page would scroll while they are empty.
      if (text !== markup) figure.innerHTML = markup = text;
      for (const [index, target] of [...figure.querySelectorAll('.plot')].entries()) {
        target.replaceChildren(draw(chart.panels[index], target.clientWidth));
      }
    };
    show();
    for (const select of [list, metrics]) select?.addEventListener('change', show);
    window.addEventListener('resize', show);
  }
  makeTableSortable();
}

function draw(panel: Panel, width: number): unknown {
  const { x, y, curves, colours = [], guide = [], events = [] } = panel;
  const names = [...new Set(curves.map(({ name }) => name))];
  const rows = curves.flatMap(({ name, points }) => points.map((point) => ({ ...point, name })));
  const palette = names.map((name) => `var(--curve-${colours.indexOf(name) % COLOURS})`);
  const firstEvents = events.filter(
    (event) => event === events.find(({ text }) => text === event.text),
  );
  const [xScale, yScale] = [scaleOf(x, Math.round(width / TICK_WIDTH)), scaleOf(y, 6)];
  return Plot.plot({
    ...{ width, height: width < 400 ? 280 : 360 },
    ...{ marginTop: 28, marginLeft: 68, marginBottom: 24, marginRight: 28, grid: true },
    x: { ...xScale, inset: x.name === 'time_ms' ? 0 : 12 },
    y: { ...yScale, insetTop: 10 + 16 * firstEvents.length },
    color: {
      domain: names,
      legend: names.some((name) => name !== ''),
      ...(names.length > COLOURS ? { scheme: 'turbo', range: [0.1, 0.9] } : { range: palette }),
    },
    marks: [
      Plot.axisX(axisOf(x, xScale)),
      Plot.axisY({ ...axisOf(y, yScale), label: y.label, labelArrow: 'none' }),
      Plot.line(guide, { x: 'x', y: 'y', strokeDasharray: '1 4', strokeWidth: 1.25, clip: true }),
      Plot.ruleX(events, { x: 'x', stroke: 'var(--alert)' }),
      ...curves.map((curve) => curveMarks(curve, x)),
      Plot.text(rows, {
        x: 'x',
        y: 'y',
        text: 'label',
        fill: 'name',
        textAnchor: 'start',
        dx: 6,
        dy: 9,
      }),
      ...firstEvents.map((event, line) =>
        Plot.text([event], {
          ...{ x: 'x', text: 'text', fill: 'var(--alert)', stroke: 'var(--paper)' },
          ...{ frameAnchor: 'top', textAnchor: 'start', dx: 5, dy: 16 * line },
        }),
      ),
      Plot.tip(rows, Plot.pointer({ x: 'x', y: 'y', title: (row) => tooltipOf(panel, row) })),
    ],
  });
}

function curveMarks({ name, style, points, repeats = [] }: Curve, x: Axis): Plot.Markish {
  const [position, colour] = [{ x: 'x', y: 'y' }, () => name];
  const behind = points.filter(({ isBehind }) => isBehind);
  const others = points.filter(({ isBehind }) => !isBehind);
  const cross = { symbol: 'times', r: 6, strokeWidth: 2, ariaDescription: 'fell behind' };
  const rising = points.filter(({ isRising }) => isRising);
  const ring = { r: 8, stroke: 'var(--alert)', ariaDescription: 'still rising' };
  return [
    Plot.dot(repeats, { ...position, fill: colour, r: 2, opacity: 0.3 }),
    Plot.ruleX(points, { x: 'x', y1: 'min', y2: 'max', stroke: colour, filter: 'max' }),
    Plot.line(points, {
      ...{ ...position, stroke: colour, strokeWidth: LINE_WIDTHS[style ?? 'solid'] },
      curve: style === 'steps' ? 'step-before' : 'linear',
      strokeDasharray: style === 'dashed' ? '6 5' : 'none',
      // Words have no order, so the line only shows which points belong together.
      opacity: hasWords(x) ? 0.3 : 1,
    }),
    style === undefined ? Plot.dot(others, { ...position, fill: colour }) : null,
    behind.length > 0 ? Plot.dot(behind, { ...position, ...cross, stroke: colour }) : null,
    rising.length > 0 ? Plot.dot(rising, { ...position, ...ring }) : null,
  ];
}

function tooltipOf({ x, y }: Panel, row: CurvePoint & { readonly name: string }): string {
  const { name, title, min = row.y, max = row.y } = row;
  const spread = min === max ? '' : `Repeats: ${showOnAxis(y, min)} to ${showOnAxis(y, max)}`;
  // Omit an explanation in parentheses, which would make the tooltip wider than the panel.
  const values = [
    `${x.label.replace(/ \(.*/, '')}: ${showOnAxis(x, row.x)}`,
    `${y.label}: ${showOnAxis(y, row.y)}`,
    spread,
  ];
  const marks = [
    row.isBehind && 'fell behind its target',
    row.isRising && 'still rising after the warm-up',
  ];
  return [name, title, ...marks, ...values].filter(Boolean).join('\n');
}

/** A click on the head of a column sorts the table of points by that column. */
function makeTableSortable(): void {
  const [body] = document.querySelectorAll('#points tbody');
  const heads = [...document.querySelectorAll('#points thead th')];
  for (const [column, head] of heads.entries()) {
    head.addEventListener('click', () => {
      const sign = head.ariaSort === 'ascending' ? -1 : 1;
      for (const other of heads) other.ariaSort = null;
      head.ariaSort = sign > 0 ? 'ascending' : 'descending';
      const keyOf = (row: Element) => row.children[column].dataset.value;
      const rows = Array.from(body.children);
      body.replaceChildren(...rows.sort((a, b) => sign * compareCells(keyOf(a), keyOf(b))));
    });
  }
}

/** Compares numbers by value and words alphabetically. Empty cells sort last in ascending order. */
function compareCells(a: string, b: string): number {
  if (a === '' || b === '') return Number(a === '') - Number(b === '');
  return Number(a) - Number(b) || a.localeCompare(b);
}
