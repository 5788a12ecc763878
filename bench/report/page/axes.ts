/**
 * The axes of the plots. Values are mapped to logarithmic or percentile coordinates here, so the plotting
 * library, uPlot, only sees linear scales.
 *
 * This code runs in the browser: report-page.ts embeds the source of every exported function. Helpers must
 * therefore be exported too, and no function may use a module-level constant or code outside this folder.
 */
import type { Axis, Panel } from '../plot.ts';
import { showBytes, showValue } from './numbers.ts';

/** Maps a value to its coordinate on an axis. */
export function positionOnAxis(axis: Axis, value: number): number {
  if (axis.scale === 'log') return Math.log10(Math.max(value, 1e-9));
  if (axis.scale === 'percentile') return -Math.log10(1 - value / 100);
  return value;
}

/** Returns the first and last coordinate of the axis, chosen so that it covers all measured values. */
export function extentOf(panel: Panel, side: 'x' | 'y'): [number, number] {
  const axis = panel[side];
  if (axis.words) return [-0.5, axis.words.length - 0.5];
  let least = Number.POSITIVE_INFINITY;
  let most = Number.NEGATIVE_INFINITY;
  let guide = Number.NEGATIVE_INFINITY;
  const include = (value: number) => {
    if (!Number.isFinite(value) || (axis.scale === 'log' && value <= 0)) return;
    least = Math.min(least, positionOnAxis(axis, value));
    most = Math.max(most, positionOnAxis(axis, value));
  };
  for (const curve of panel.curves) {
    if (curve.isGuide) {
      guide = Math.max(guide, ...curve.line.map((point) => positionOnAxis(axis, point[side])));
      continue;
    }
    for (const point of curve.line) {
      include(point[side]);
      if (side === 'y' && point.spread) point.spread.forEach(include);
    }
    for (const dot of curve.dots ?? []) include(dot[side === 'x' ? 0 : 1]);
  }
  axis.includes?.forEach(include);
  if (least > most) return [0, 1];
  if (axis.scale === 'log') {
    const margin = Math.max((most - least) * 0.06, 0.05);
    return [least - margin, most + margin];
  }
  if (axis.scale === 'percentile') return [0, Math.max(most, 1)];
  if (most === 0) return [Math.min(least, 0), 1];
  // Leave space for the start of a guide line, which may extend far beyond the measured values.
  const end = Math.max(most, Math.min(guide, most * 1.2));
  if (side === 'x') return [Math.min(least, 0), end * (axis.unit === 'ms' ? 1 : 1.06)];
  // Leave space at the top for the labels of events.
  return [Math.min(least, 0), end * (panel.events ? 1.16 : 1.06)];
}

/**
 * Returns the tick coordinates of a horizontal axis that is `width` pixels wide, so that no labels overlap.
 */
export function horizontalTicks(axis: Axis, from: number, to: number, width: number): number[] {
  const labels = (axis.ticks ?? []).map((value) => labelAt(axis, positionOnAxis(axis, value)));
  const longest = Math.max(...labels.map((label) => label.length));
  const space = axis.ticks ? Math.max(30, longest * 6.6 + 8) : 74;
  return ticksBetween(axis, from, to, width - 80, space);
}

/** Returns the tick coordinates of a vertical axis that is `height` pixels high. */
export function verticalTicks(axis: Axis, from: number, to: number, height: number): number[] {
  return ticksBetween(axis, from, to, height - 40, 28);
}

/**
 * Returns ticks between the coordinates `from` and `to`, at least `space` pixels apart on an axis that is
 * `length` pixels long.
 */
export function ticksBetween(
  axis: Axis,
  from: number,
  to: number,
  length: number,
  space: number,
): number[] {
  const perPixel = (to - from) / Math.max(length, 1);
  const distanceMin = perPixel * space;
  if (axis.words) return axis.words.map((_word, index) => index);
  if (axis.ticks)
    return thinOut(
      axis.ticks.map((value) => positionOnAxis(axis, value)),
      distanceMin,
    );
  if (axis.scale === 'percentile') {
    const nines = Array.from({ length: 8 }, (_one, index) => index);
    return thinOut([0, Math.log10(2), ...nines.slice(1)], distanceMin).filter((tick) => tick <= to);
  }
  if (axis.scale === 'log') return logarithmicTicks(from, to, distanceMin);
  const size = 10 ** Math.floor(Math.log10(distanceMin));
  const step = size * ([1, 2, 5, 10].find((one) => one * size >= distanceMin) ?? 10);
  const first = Math.ceil(from / step - 1e-9);
  const count = Math.floor(to / step + 1e-9) - first + 1;
  return Array.from({ length: Math.max(count, 0) }, (_one, index) => (first + index) * step);
}

/** Returns ticks at 1, 2, 5, 10 …, at 1, 3, 10 … or at powers of ten, depending on the available space. */
export function logarithmicTicks(from: number, to: number, distanceMin: number): number[] {
  const digits = distanceMin < 0.3 ? [1, 2, 5] : distanceMin < 0.47 ? [1, 3] : [1];
  const stride = Math.max(1, Math.ceil(distanceMin));
  const ticks: number[] = [];
  for (let ten = Math.floor(from); ten <= to; ten++) {
    if (ten % stride !== 0) continue;
    for (const digit of digits) {
      const tick = ten + Math.log10(digit);
      if (tick >= from && tick <= to) ticks.push(tick);
    }
  }
  return ticks;
}

/** Drops each position that is closer than `distanceMin` to the last retained position. */
export function thinOut(positions: readonly number[], distanceMin: number): number[] {
  const retained: number[] = [];
  for (const position of positions) {
    if (retained.length === 0 || position - retained[retained.length - 1] >= distanceMin)
      retained.push(position);
  }
  return retained;
}

/** Returns the label for a coordinate on an axis. */
export function labelAt(axis: Axis, position: number): string {
  if (axis.words) return axis.words[position] ?? '';
  if (axis.scale === 'percentile') {
    return `${Number(((1 - 10 ** -position) * 100).toPrecision(Math.max(2, Math.ceil(position) + 1)))} %`;
  }
  if (position === 0 && axis.scale === 'linear') return '0';
  const value = axis.scale === 'log' ? 10 ** position : position;
  // Remove floating-point noise such as 5.000000000000001.
  const exact = Number(value.toPrecision(9));
  if (axis.unit === 'bytes') return showBytes(exact);
  // Drop trailing zeros, because an axis label implies no precision: 1.50 M becomes 1.5 M.
  return showValue(exact, axis.unit)
    .replace(/(\.\d*?)0+(?!\d)/, '$1')
    .replace(/\.(?!\d)/, '');
}
