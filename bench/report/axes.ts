/** Turns an `Axis` into the scale, the ticks and the labels that Observable Plot draws. */
import type * as Plot from '@observablehq/plot';
import type { Axis, CurvePoint } from './chart.ts';
import { showKnob, showMetric } from './words.ts';

/** A scale is logarithmic if its highest value is at least this multiple of its lowest value. */
const LOG_RATIO_MIN = 16;
/** The powers of ten at which a logarithmic scale may have ticks. */
const POWERS = Array.from({ length: 19 }, (_, index) => Number(`1e${index - 6}`));

export function hasWords({ ticks = [] }: Axis): boolean {
  return ticks.some((tick) => typeof tick === 'string');
}

/** Returns the options of a scale that has about `count` ticks. */
export function scaleOf(axis: Axis, count: number): Plot.ScaleOptions {
  const { ticks, range: [min, max] = [] } = axis;
  if (hasWords(axis)) return { type: 'point', domain: ticks ?? [] };
  const { scale = min > 0 && max / min >= LOG_RATIO_MIN ? 'log' : 'linear' } = axis;
  // A knob with few values gets a tick for each value.
  const own = ticks !== undefined && ticks.length <= count + 2 ? ticks : undefined;
  // The scale of a metric includes 0. The scale of a knob spans only the knob's values.
  if (scale === 'linear' && ticks !== undefined)
    return { type: scale, domain: [min, max], ticks: own ?? count };
  if (scale === 'linear')
    return { type: scale, domain: [Math.min(min, 0), max || 1], ticks: own ?? count };
  const [low, high] = scale === 'log' ? [min / 1.2, max * 1.2] : [1, Math.max(max, 10)];
  const ticksAt = (...digits: number[]) =>
    POWERS.flatMap((power) => digits.map((digit) => digit * power)).filter(
      (tick) => tick >= low && tick <= high,
    );
  const fine = scale === 'log' ? [ticksAt(1, 2, 5), ticksAt(1, 3)] : [];
  const round = fine.find(({ length }) => length <= count + 2) ?? ticksAt(1);
  const stride = Math.ceil(round.length / (count + 2));
  // Plot chooses the ticks of a range that is too narrow for these round values.
  const spaced = round.length < 2 ? count : round.filter((_, index) => index % stride === 0);
  return { type: 'log', domain: [low, high], ticks: own ?? spaced };
}

export function axisOf(
  axis: Axis,
  { ticks }: Plot.ScaleOptions,
): Plot.AxisXOptions & Plot.AxisYOptions {
  // Drop trailing zeros, because a tick implies no precision: 1.50 M becomes 1.5 M.
  const text = (value: CurvePoint['x']) =>
    value === 0 ? '0' : showOnAxis(axis, value).replace(/(\.\d*[1-9])0+ |\.0+ /, '$1 ');
  return { ...(ticks && { ticks }), text, label: null, tickSize: 0, tickPadding: 8 };
}

export function showOnAxis({ name, scale, ticks }: Axis, value: CurvePoint['x']): string {
  if (ticks !== undefined || typeof value === 'string') return showKnob(name, value);
  if (scale !== 'percentile') return showMetric(value, name);
  return `${Number((100 - 100 / value).toFixed(Math.floor(Math.log10(value))))} %`;
}
