/**
 * Selects, names and styles the curves of a figure's view. Runs when the page is written, and again in the
 * browser when the reader changes a filter. The restrictions on browser code in axes.ts apply.
 */
import type { Curve, Filter } from '../plot.ts';
import { escapeHtml } from './escape.ts';

/**
 * Returns the curves that pass all filters. `chosen` has the selected value indexes of each filter. Without
 * filters, the curves are returned unchanged. Otherwise the remaining curves get new colours, and their
 * names omit the value of each filter in which only one value is selected.
 */
export function chooseCurves(
  curves: readonly Curve[],
  filters: readonly Filter[] | undefined,
  chosen: readonly (readonly number[])[],
): Curve[] {
  if (filters === undefined) return [...curves];
  const keys: string[] = [];
  // `value` is -1 if the curve's workload lacks the knob, and the filter then does not apply.
  const passes = (value: number, index: number) => value < 0 || chosen[index].includes(value);
  return curves
    .filter(({ values }) => values?.every(passes) ?? true)
    .map((curve) => {
      const { values, name } = curve;
      if (values === undefined) return curve;
      const key = values.join();
      // A second curve with the same knob values shows the service time (see percentile-figure.ts).
      const isSecond = keys.includes(key);
      if (!isSecond) keys.push(key);
      const keyIndex = keys.indexOf(key);
      const style = (['solid', 'dashed', 'dotted'] as const)[Math.floor(keyIndex / 8) % 3];
      const words = filters
        .map((filter, index) =>
          chosen[index].length === 1 ? '' : (filter.names[values[index]] ?? ''),
        )
        .concat(name)
        .filter((word) => word !== '');
      return {
        ...curve,
        name: words.join(', '),
        colour: keyIndex % 8,
        style: isSecond ? 'dashed' : style,
      };
    });
}

/** Returns the `<li>` elements of a legend. Curves without a name are omitted. */
export function legendHtml(curves: readonly Curve[]): string {
  return curves
    .filter(({ name }) => name !== '')
    .map(({ name, colour, style }) => {
      const className = `${style} ${colour < 0 ? 'other' : `curve-${colour % 8}`}`;
      const text = escapeHtml(name);
      const line = `<i class="${className}"></i>`;
      const pressed = 'aria-pressed="false"';
      return `<li><button type="button" ${pressed} data-curve="${text}">${line}${text}</button></li>`;
    })
    .join('');
}
