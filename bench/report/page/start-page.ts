/**
 * The entry point of the browser code of a report: the page calls `startPage`. The restrictions in axes.ts
 * apply.
 */
import type { Curve, CurvePoint, Figure, Filter, Panel } from '../plot.ts';
import { positionOnAxis } from './axes.ts';
import type { PageDocument, PageElement, PageWindow, Plot, Plotter } from './browser.ts';
import { chooseCurves, legendHtml } from './chosen-curves.ts';
import { type Choice, drawPanel } from './draw-panel.ts';
import { showValue } from './numbers.ts';

declare const window: PageWindow;
declare const document: PageDocument;
/**
 * Loads uPlot for a pixel ratio. report-page.ts defines this function. It is called again before printing,
 * because a printer has a higher resolution than a screen.
 */
declare function loadPlotter(devicePixelRatio: number): Plotter;

interface Page {
  readonly figures: readonly Figure[];
  /** The plots that are currently drawn, by their container. */
  readonly plots: Map<PageElement, Plot>;
  readonly states: Map<PageElement, ViewState>;
  plotter: Plotter;
  width: number;
}

interface ViewState {
  readonly choice: Choice;
  readonly filters: readonly Filter[] | undefined;
}

export function startPage(): void {
  const data = document.getElementById('figures')?.textContent ?? '[]';
  const page: Page = {
    figures: JSON.parse(data) as Figure[],
    plots: new Map(),
    states: new Map(),
    plotter: loadPlotter(window.devicePixelRatio),
    width: document.documentElement.clientWidth,
  };
  for (const figure of document.querySelectorAll('.figure')) connectFigure(page, figure);
  drawAll(page);
  const drawAgain = () => {
    page.plotter = loadPlotter(window.devicePixelRatio);
    drawAll(page);
  };
  window.addEventListener('resize', () => {
    const width = document.documentElement.clientWidth;
    // Ignore a change of only the height, as when a phone hides its address bar.
    if (width === page.width && window.devicePixelRatio === page.plotter.pxRatio) return;
    page.width = width;
    window.requestAnimationFrame(drawAgain);
  });
  window.matchMedia('(prefers-color-scheme: dark)').addEventListener('change', drawAgain);
  window.addEventListener('beforeprint', () => {
    document.documentElement.classList.toggle('paper', true);
    // Print with three dots per CSS pixel.
    page.plotter = loadPlotter(3);
    drawAll(page);
  });
  window.addEventListener('afterprint', () => {
    document.documentElement.classList.toggle('paper', false);
    drawAgain();
  });
  connectTable();
}

export function drawAll(page: Page): void {
  for (const view of document.querySelectorAll('.view:not([hidden])')) drawView(page, view);
}

/** Redraws a view with the current colours and size. */
export function drawView(page: Page, view: PageElement): void {
  const { choice, filters } = stateOf(page, view);
  for (const target of view.querySelectorAll('.plot')) {
    page.plots.get(target)?.destroy();
    const [figure, index, number] = (target.dataset.panel ?? '').split(' ').map(Number);
    const whole = page.figures[figure].views[index].panels[number];
    const panel = { ...whole, curves: chooseCurves(whole.curves, filters, choice.chosen) };
    const legend = target.closest('.panel')?.querySelector('.legend');
    if (legend && filters) legend.innerHTML = legendHtml(panel.curves);
    const plot = drawPanel(page.plotter, panel, choice, target);
    page.plots.set(target, plot);
    connectTooltip(plot, panel, choice);
  }
}

export function stateOf(page: Page, view: PageElement): ViewState {
  const known = page.states.get(view);
  if (known) return known;
  const [figure, index] = (view.dataset.view ?? '').split(' ').map(Number);
  const { filters } = page.figures[figure].views[index];
  const chosen = (filters ?? []).map((filter) => filter.chosen);
  const state: ViewState = { choice: { shown: new Set(), chosen }, filters };
  page.states.set(view, state);
  return state;
}

/** Attaches the event handlers of a figure's view selector, filters and legends. */
export function connectFigure(page: Page, figure: PageElement): void {
  const views = [...figure.querySelectorAll('.view')];
  figure.querySelector('.choice')?.addEventListener('change', ({ target }) => {
    views.forEach((view, index) => {
      view.hidden = index !== Number(target.value);
      if (!view.hidden) drawView(page, view);
    });
  });
  for (const view of views) {
    const { choice } = stateOf(page, view);
    const groups = [...view.querySelectorAll('.filter')];
    groups.forEach((group, index) => {
      group.addEventListener('change', ({ target }) => {
        const boxes = [...group.querySelectorAll('input')];
        const checkedIndexes = boxes.flatMap((box, boxIndex) => (box.checked ? [boxIndex] : []));
        // At least one value must stay selected, or the plot would be empty.
        if (checkedIndexes.length === 0) target.checked = true;
        else choice.chosen[index] = checkedIndexes;
        choice.shown.clear();
        drawView(page, view);
      });
    });
    for (const legend of view.querySelectorAll('.legend')) connectLegend(page, view, legend);
  }
}

/** Hovering over a legend entry highlights its curve, and clicking the entry toggles its selection. */
export function connectLegend(page: Page, view: PageElement, legend: PageElement): void {
  const { choice } = stateOf(page, view);
  const redraw = () => {
    for (const target of view.querySelectorAll('.plot')) page.plots.get(target)?.redraw(false);
  };
  legend.addEventListener('pointerover', ({ target }) => {
    choice.hovered = target.closest('button')?.dataset.curve;
    redraw();
  });
  legend.addEventListener('pointerout', () => {
    choice.hovered = undefined;
    redraw();
  });
  legend.addEventListener('click', ({ target }) => {
    const name = target.closest('button')?.dataset.curve;
    if (name === undefined) return;
    if (!choice.shown.delete(name)) choice.shown.add(name);
    for (const entry of view.querySelectorAll('.legend button')) {
      const isOn = choice.shown.has(entry.dataset.curve ?? '');
      entry.setAttribute('aria-pressed', String(isOn));
      entry.classList.toggle('off', choice.shown.size > 0 && !isOn);
    }
    redraw();
  });
}

/** Shows a tooltip with the values of the point nearest to the pointer. */
export function connectTooltip(plot: Plot, panel: Panel, choice: Choice): void {
  const hint = document.createElement('div');
  hint.classList.toggle('hint', true);
  hint.hidden = true;
  plot.over.append(hint);
  plot.over.addEventListener('mousemove', () => {
    const { left = -1, top = -1 } = plot.cursor;
    const found = nearestPoint(plot, panel, choice, left, top);
    hint.hidden = found === undefined;
    if (found === undefined) return;
    const { curve, point, x, y } = found;
    hint.textContent = describePoint(panel, curve, point);
    const isRight = x > plot.over.clientWidth / 2;
    hint.style.left = isRight ? 'auto' : `${x + 12}px`;
    hint.style.right = isRight ? `${plot.over.clientWidth - x + 12}px` : 'auto';
    hint.style.top = `${Math.max(0, Math.min(y - 20, plot.over.clientHeight - 70))}px`;
  });
  plot.over.addEventListener('mouseleave', () => {
    hint.hidden = true;
  });
}

/** Returns the visible point closest to the pointer, or undefined if none is within 40 pixels. */
export function nearestPoint(
  plot: Plot,
  panel: Panel,
  choice: Choice,
  left: number,
  top: number,
): { curve: Curve; point: CurvePoint; x: number; y: number } | undefined {
  let nearest = 40;
  let found: ReturnType<typeof nearestPoint>;
  for (const curve of panel.curves) {
    if (curve.isGuide || (choice.shown.size > 0 && !choice.shown.has(curve.name))) continue;
    for (const point of curve.line) {
      const x = plot.valToPos(positionOnAxis(panel.x, point.x), 'x');
      const y = plot.valToPos(positionOnAxis(panel.y, point.y), 'y');
      const distance = Math.hypot(x - left, y - top);
      if (distance >= nearest) continue;
      nearest = distance;
      found = { curve, point, x, y };
    }
  }
  return found;
}

export function describePoint(panel: Panel, curve: Curve, point: CurvePoint): string {
  const { x, y } = panel;
  const across = x.words ? x.words[point.x] : showValue(point.x, x.unit);
  const spread = point.spread
    ? ` (${showValue(point.spread[0], y.unit)} to ${showValue(point.spread[1], y.unit)})`
    : '';
  const label = point.label === undefined ? '' : `${panel.labelKnob} ${point.label}`;
  const name = [curve.name, label].filter((part) => part !== '').join(', ');
  return [
    ...(name === '' ? [] : [name]),
    `${x.label}: ${across}`,
    `${y.label}: ${showValue(point.y, y.unit)}${spread}`,
  ].join('\n');
}

/** Makes the table sortable by column, and creates the link that downloads it as CSV. */
export function connectTable(): void {
  const body = document.querySelector('#points tbody');
  const heads = [...document.querySelectorAll('#points th[data-column]')];
  if (body === null) return;
  heads.forEach((head, column) => {
    head.querySelector('button')?.addEventListener('click', () => {
      const isAscending = head.getAttribute('aria-sort') !== 'ascending';
      for (const one of heads) one.removeAttribute('aria-sort');
      head.setAttribute('aria-sort', isAscending ? 'ascending' : 'descending');
      const rows = [...body.querySelectorAll('tr')].map((row) => {
        const cell = [...row.querySelectorAll('th, td')][column];
        return { row, value: cell?.dataset.value ?? '' };
      });
      rows.sort((a, b) => compareCells(a.value, b.value) * (isAscending ? 1 : -1));
      body.replaceChildren(...rows.map(({ row }) => row));
    });
  });
  const link = document.getElementById('csv');
  const text = document.getElementById('csv-text')?.textContent ?? '""';
  if (link === null) return;
  link.href = `data:text/csv;charset=utf-8,${encodeURIComponent(JSON.parse(text) as string)}`;
  link.hidden = false;
}

/** Compares numbers by value and words alphabetically. Empty cells sort last in ascending order. */
export function compareCells(a: string, b: string): number {
  if (a === '' || b === '') return a === b ? 0 : a === '' ? 1 : -1;
  const difference = Number(a) - Number(b);
  return Number.isNaN(difference) ? a.localeCompare(b) : difference;
}
