/**
 * Draws one panel. uPlot provides the axes, the cursor and zooming. The curves are drawn here, because a
 * curve of latency against rate can double back, which a uPlot series cannot. This code runs in the
 * browser, so the restrictions in axes.ts apply.
 */
import type { Axis, Curve, CurvePoint, Panel } from '../plot.ts';
import { extentOf, horizontalTicks, labelAt, positionOnAxis, verticalTicks } from './axes.ts';
import type { CanvasContext, PageElement, PageWindow, Plot, Plotter } from './browser.ts';

declare const window: PageWindow;
declare const document: { readonly documentElement: PageElement };

/** The reader's selection in the legend and the filters. */
export interface Choice {
  /** The names of the selected curves. If the set is empty, all curves are shown. */
  readonly shown: Set<string>;
  /** The selected value indexes of each filter. */
  readonly chosen: (readonly number[])[];
  /** The name of the curve whose legend entry is under the pointer. */
  hovered?: string | undefined;
}

export function drawPanel(
  plotter: Plotter,
  panel: Panel,
  choice: Choice,
  target: PageElement,
): Plot {
  const [xMin, xMax] = extentOf(panel, 'x');
  const [yMin, yMax] = extentOf(panel, 'y');
  const width = target.clientWidth;
  const height = target.clientHeight;
  const ink = colourByName('--quiet');
  const axisOptions = (axis: Axis, ticksOf: typeof verticalTicks, length: number) => ({
    stroke: ink,
    font: '12px system-ui, sans-serif',
    grid: { stroke: colourByName('--grid'), width: 1 },
    ticks: { show: false },
    splits: (_plot: Plot, _index: number, from: number, to: number) =>
      ticksOf(axis, from, to, length),
    filter: (_plot: Plot, positions: number[]) => positions,
    values: (_plot: Plot, positions: number[]) =>
      positions.map((position) => labelAt(axis, position)),
  });
  const yLabels = verticalTicks(panel.y, yMin, yMax, height);
  const longest = Math.max(3, ...yLabels.map((position) => labelAt(panel.y, position).length));
  const options = {
    width,
    height,
    padding: [12, 24, 0, 0],
    legend: { show: false },
    cursor: { points: { show: false }, drag: { x: true, y: true, uni: 24 }, y: false, x: false },
    scales: {
      x: { time: false, range: (_plot: Plot, from: number, to: number) => [from, to] },
      y: { range: () => [yMin, yMax] },
    },
    series: [{}, { paths: () => null, points: { show: false } }],
    axes: [
      { ...axisOptions(panel.x, horizontalTicks, width), size: 30, gap: 8 },
      { ...axisOptions(panel.y, verticalTicks, height), size: longest * 6.6 + 14, gap: 8 },
    ],
    hooks: { draw: [(plot: Plot) => drawCurves(plotter, plot, panel, choice)] },
  };
  // uPlot needs data to set up its scales, so pass two corners that are not drawn.
  const corners = [
    [xMin, xMax],
    [yMin, yMax],
  ];
  return new plotter(options, corners, target);
}

/** Returns the current value of a CSS variable of page-style.ts, such as `--grid`. */
export function colourByName(name: string): string {
  return window.getComputedStyle(document.documentElement).getPropertyValue(name).trim();
}

export function colourOf(curve: Curve): string {
  return colourByName(curve.colour < 0 ? '--quiet' : `--curve-${curve.colour % 8}`);
}

export function drawCurves(plotter: Plotter, plot: Plot, panel: Panel, choice: Choice): void {
  const { ctx: context, bbox } = plot;
  const pixelRatio = plotter.pxRatio;
  const at = (x: number, y: number): [number, number] => [
    plot.valToPos(positionOnAxis(panel.x, x), 'x', true),
    plot.valToPos(positionOnAxis(panel.y, y), 'y', true),
  ];
  context.save();
  context.beginPath();
  context.rect(
    bbox.left - 6 * pixelRatio,
    bbox.top - 6 * pixelRatio,
    bbox.width + 24 * pixelRatio,
    bbox.height + 12 * pixelRatio,
  );
  context.clip();
  const isShown = ({ name }: Curve) => choice.shown.size === 0 || choice.shown.has(name);
  const curves = panel.curves.filter(isShown);
  let labelEnd = Number.NEGATIVE_INFINITY;
  for (const { x, text } of panel.events ?? []) {
    const left = at(x, 0)[0];
    const isFree = left > labelEnd;
    if (isFree) labelEnd = left + 130 * pixelRatio;
    drawEvent(context, left, bbox, isFree ? text : '', pixelRatio);
  }
  // Draw grey curves first, so that coloured curves cover them.
  for (const curve of [...curves].sort((a, b) => Math.min(a.colour, 0) - Math.min(b.colour, 0))) {
    const isDimmed = choice.hovered !== undefined && choice.hovered !== curve.name;
    context.globalAlpha = isDimmed ? 0.15 : 1;
    drawCurve(context, curve, at, pixelRatio, panel.x);
  }
  const labelled = curves.filter(({ name }) => name === (choice.hovered ?? name));
  context.globalAlpha = 1;
  drawLabels(context, labelled, at, pixelRatio);
  context.restore();
}

/** Draws the repeats, error bars, line and markers of a curve. `at` converts values to canvas pixels. */
export function drawCurve(
  context: CanvasContext,
  curve: Curve,
  at: (x: number, y: number) => [number, number],
  pixelRatio: number,
  { scale }: Axis,
): void {
  const alpha = context.globalAlpha;
  context.strokeStyle = context.fillStyle = colourOf(curve);
  context.globalAlpha = alpha * 0.32;
  for (const [x, y] of curve.dots ?? []) {
    context.beginPath();
    context.arc(...at(x, y), 2.2 * pixelRatio, 0, 7);
    context.fill();
  }
  context.globalAlpha = alpha;
  context.lineWidth = 1.25 * pixelRatio;
  context.setLineDash([]);
  for (const { x, spread } of curve.line) {
    if (!spread) continue;
    context.beginPath();
    context.moveTo(...at(x, spread[0]));
    context.lineTo(...at(x, spread[1]));
    context.stroke();
  }
  const dashes = {
    solid: [],
    dashed: [7 * pixelRatio, 4 * pixelRatio],
    dotted: [1.5 * pixelRatio, 3.5 * pixelRatio],
  };
  // The values of a `words` axis have no order, so the line is faint. It only shows which points
  // belong together.
  context.globalAlpha = alpha * (scale === 'words' ? 0.3 : 1);
  context.lineWidth = (curve.isGuide ? 1.25 : 2) * pixelRatio;
  context.lineJoin = 'round';
  context.setLineDash(dashes[curve.style]);
  context.beginPath();
  let before: CurvePoint | undefined;
  for (const point of curve.line) {
    // Each step spans its interval, from the end of the previous interval.
    if (curve.isStepped) context.lineTo(...at(before?.x ?? 0, point.y));
    context.lineTo(...at(point.x, point.y));
    before = point;
  }
  context.stroke();
  context.setLineDash([]);
  context.globalAlpha = alpha;
  if (curve.isStepped || curve.isGuide || scale === 'percentile') return;
  for (const { x, y } of curve.line) {
    context.beginPath();
    context.arc(...at(x, y), 3.2 * pixelRatio, 0, 7);
    context.fill();
  }
}

/** Draws a vertical line with a label at the top. */
export function drawEvent(
  context: CanvasContext,
  x: number,
  { left, top, width, height }: Plot['bbox'],
  text: string,
  pixelRatio: number,
): void {
  context.strokeStyle = context.fillStyle = colourByName('--alert');
  context.lineWidth = 1.25 * pixelRatio;
  context.beginPath();
  context.moveTo(x, top);
  context.lineTo(x, top + height);
  context.stroke();
  context.font = `${12 * pixelRatio}px system-ui, sans-serif`;
  context.textBaseline = 'top';
  const isLeft = x + context.measureText(text).width + 8 * pixelRatio > left + width;
  context.textAlign = isLeft ? 'right' : 'left';
  context.fillText(text, x + (isLeft ? -6 : 6) * pixelRatio, top);
}

/** Draws each label next to its point, and skips labels that would overlap. */
export function drawLabels(
  context: CanvasContext,
  curves: readonly Curve[],
  at: (x: number, y: number) => [number, number],
  pixelRatio: number,
): void {
  const taken: [number, number][] = [];
  context.font = `${11 * pixelRatio}px system-ui, sans-serif`;
  context.textAlign = 'left';
  context.textBaseline = 'top';
  for (const curve of curves) {
    context.fillStyle = colourOf(curve);
    for (const { x, y, label } of curve.line) {
      if (label === undefined) continue;
      const [left, top] = at(x, y);
      const isNear = ([otherLeft, otherTop]: [number, number]) =>
        Math.abs(otherLeft - left) < 30 * pixelRatio && Math.abs(otherTop - top) < 15 * pixelRatio;
      if (taken.some(isNear)) continue;
      taken.push([left, top]);
      context.fillText(label, left + 5 * pixelRatio, top + 4 * pixelRatio);
    }
  }
}
