/**
 * Groups the points of a run into curves. The points of a curve differ in one knob only, called `along`.
 * Each combination of values of the other knobs has its own curve.
 *
 *   clients × window × link, along the window   ──▶   one curve for each clients × link
 */
import type { KnobValue } from '../sweep/trial.ts';
import {
  type Knob,
  knobValue,
  type MeasuredPoint,
  type MeasuredRun,
  type Points,
} from './measured-run.ts';
import type { Curve, Filter } from './plot.ts';
import { capitalize, describeKnob, showKnob, wordsOf } from './words.ts';

/**
 * If a plot has more curves than this, or needs more than COLOURS colours, the reader selects curves with
 * filters. Curves that differ only in line style share a colour.
 */
const CURVES_MAX = 12;
const COLOURS = 8;

/** Whether a knob may be shown by line style (solid, dashed, dotted), or all curves are solid. */
type Styles = 'styles' | 'one style';

/** The points of one curve, with the curve's name and style. */
export interface Combination {
  readonly appearance: Pick<Curve, 'name' | 'colour' | 'style' | 'values'>;
  /** Sorted by the knob that varies along the curve. */
  readonly points: readonly MeasuredPoint[];
}

/** Returns one combination per curve. If `along` is undefined, every point becomes a curve of its own. */
export function combine(
  run: Points,
  along: Knob | undefined,
  styles: Styles = 'styles',
): Combination[] {
  const others = run.varying.filter((knob) => knob !== along);
  const groups = new Map<string, MeasuredPoint[]>();
  for (const measured of run.points) {
    const key = JSON.stringify(others.map(({ name }) => knobValue(measured.point, name)));
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [measured]);
    else group.push(measured);
  }
  const appearances = appearancesOf(others, styles);
  const isFiltered = needsFilters(others, styles);
  return [...groups.values()]
    .map((points) => ({
      appearance: isFiltered
        ? { ...FILTERED, values: valueIndexesOf(points[0], others) }
        : appearances(points[0]),
      points: along === undefined ? points : sortAlong(points, along),
    }))
    .sort((a, b) => comparePoints(a.points[0], b.points[0], others));
}

/** A placeholder style. The page names and colours filtered curves when it draws them. */
const FILTERED = { name: '', colour: 0, style: 'solid' } as const;

/**
 * Returns a filter for each varying knob except `along`, or an empty object if all curves fit in one plot.
 * Initially, the filter for `clients` (or else the first filter) selects all its values. Every other filter
 * selects only the value of the point `best`.
 */
export function filtersOf(
  run: MeasuredRun,
  along: Knob | undefined,
  best: MeasuredPoint | undefined,
  styles: Styles = 'styles',
): { filters?: Filter[] } {
  const others = run.varying.filter((knob) => knob !== along);
  if (!needsFilters(others, styles)) return {};
  const unfiltered = others.find(({ name }) => name === 'clients') ?? others[0];
  const chosen = best === undefined ? others.map(() => 0) : valueIndexesOf(best, others);
  const filters = others.map((knob, index) => ({
    label: capitalize(wordsOf(knob.name)),
    values: knob.values.map((value) => showKnob(knob.name, value)),
    names: knob.values.map((value) => nameValue(knob.name, value)),
    chosen:
      knob === unfiltered ? knob.values.map((_value, valueIndex) => valueIndex) : [chosen[index]],
  }));
  return { filters };
}

/** Returns the index of the point's value for each knob, or -1 if its workload lacks that knob. */
function valueIndexesOf({ point }: MeasuredPoint, knobs: readonly Knob[]): number[] {
  return knobs.map(({ name, values }) => values.indexOf(knobValue(point, name) as KnobValue));
}

function needsFilters(knobs: readonly Knob[], styles: Styles): boolean {
  const count = (some: readonly Knob[]) => some.reduce((all, { values }) => all * values.length, 1);
  const { coloured } = splitByAppearance(knobs, styles);
  return count(knobs) > CURVES_MAX || count(coloured) > COLOURS;
}

/**
 * Splits the knobs into those shown by colour and the one, if any, shown by line style: the last knob with
 * two or three values, provided that `styles` allows it and another knob remains for the colours.
 */
function splitByAppearance(
  knobs: readonly Knob[],
  styles: Styles,
): { coloured: readonly Knob[]; styled: readonly Knob[] } {
  const styled = knobs.findLast(({ values }) => values.length <= 3);
  if (knobs.length < 2 || styles === 'one style' || !styled) return { coloured: knobs, styled: [] };
  return { coloured: knobs.filter((knob) => knob !== styled), styled: [styled] };
}

function appearancesOf(
  knobs: readonly Knob[],
  styles: Styles,
): (measured: MeasuredPoint) => Combination['appearance'] {
  const { coloured, styled } = splitByAppearance(knobs, styles);
  return (measured) => {
    const valueIndexes = valueIndexesOf(measured, coloured);
    const colour = coloured.reduce(
      (sum, { values }, i) => sum * values.length + valueIndexes[i],
      0,
    );
    const [style = 0] = valueIndexesOf(measured, styled);
    return {
      name: knobs.map(({ name }) => nameValue(name, knobValue(measured.point, name))).join(', '),
      colour: Math.max(colour, 0),
      style: (['solid', 'dashed', 'dotted'] as const)[Math.max(style, 0)],
    };
  };
}

function sortAlong(points: readonly MeasuredPoint[], along: Knob): MeasuredPoint[] {
  return [...points].sort((a, b) => comparePoints(a, b, [along]));
}

function comparePoints(a: MeasuredPoint, b: MeasuredPoint, knobs: readonly Knob[]): number {
  const [first, second] = [valueIndexesOf(a, knobs), valueIndexesOf(b, knobs)];
  return first.map((valueIndex, index) => valueIndex - second[index]).find((one) => one !== 0) ?? 0;
}

/** Formats a knob value for a legend, without an article: `window of 16`. */
function nameValue(name: string, value: KnobValue | undefined): string {
  return describeKnob(name, value).replace(/^(?:an?|the) /, '');
}

const LOAD_KNOBS = ['window', 'clients'];

/**
 * Chooses the numeric knob along which curves are drawn. Prefers knobs that change the number of operations
 * in flight, and among them the knob with the most values. Returns undefined if no numeric knob varies.
 */
export function mainKnob(run: Points): Knob | undefined {
  const numeric = run.varying.filter(({ isNumeric }) => isNumeric);
  const load = LOAD_KNOBS.flatMap((name) => numeric.find((knob) => knob.name === name) ?? []);
  const [main] = (load.length > 0 ? load : numeric).sort(
    (a, b) => b.values.length - a.values.length,
  );
  return main;
}
