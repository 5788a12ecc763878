/**
 * Makes docs/reference/figures.md of its template, of new results, and of the figures that it has. A figure
 * in braces is a result of an experiment, by its name and by the parameters that tell it from others:
 *
 *   {get [keys=1000]}         its value             {set [] p99}               one of its details
 *   {get [keys=1000/9000]}    two values            {get [keys=1000] @lmdb}    what a peer has
 *   {get [keys=1000] limit}   its limit             {get [keys=1000] ×lmdb}    so many times that
 */
import { humanise } from '../../cli/text/table.ts';
import type { Result } from '../harness/experiment.ts';

const FIGURE = /\{([^{}[\]]+?)(?: \[([^\]]*)\](?: ([^{}]+))?)?\}/g;
const ABOUT = 'Measured on {date}';
/** Of `26.6 M/s / 13.9 M/s`, the first unit, which the second figure has as well. */
const SAME_UNIT = /([\d.]+) (\S+)(?= \/ [\d.]+ \2(?: |$|[,;]))/g;
const LINE_MAX = 116;

/** What was measured on a day, written as 2026-12-24. */
export interface Figures {
  readonly results: readonly Result[];
  readonly date: string;
  /** The only section that gets them: other experiments have results of the same names. */
  readonly heading?: string;
}

/** What has no new result stays as it is on the page. */
export function writeFigures(template: string, page: string, figures: Figures): string {
  const old = sectionsOf(page);
  const sections = sectionsOf(template);
  const names = [...sections.keys()];
  return names
    .flatMap((name) => {
      const own = (figures.heading ?? name) === name ? figures : { ...figures, results: [] };
      return fillSection(sections.get(name) ?? [], old.get(name) ?? [], own);
    })
    .join('\n');
}

/** The experiments that the tables of each section name, by its heading. */
export function experimentsIn(template: string): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const [heading, lines] of sectionsOf(template)) {
    const names = lines.flatMap((line) => {
      const name = /^(?:\| [^|]+ \||Measured on \{date\} by) `([\w-]+)`/.exec(line)?.[1];
      return name === undefined ? [] : [name];
    });
    if (names.length > 0) found.set(heading, [...new Set(names)]);
  }
  return found;
}

function sectionsOf(text: string): Map<string, string[]> {
  const sections = new Map<string, string[]>();
  let lines: string[] = [];
  for (const line of text.split('\n')) {
    const heading = /^#+ (.*)/.exec(line)?.[1];
    if (heading !== undefined) sections.set(heading, (lines = []));
    lines.push(line);
  }
  return sections;
}

function fillSection(
  template: readonly string[],
  old: readonly string[],
  { results, date }: Figures,
): string[] {
  let hasNew = false;
  const filled = template.map((line) => {
    if (!line.startsWith('| ') || !line.includes('{')) return line;
    const [what, ...cells] = cellsOf(line);
    const texts = cells.map((cell) => fill(cell, results));
    // A remark of another day may follow the name of a row.
    const row = old.find(
      (one) => one.startsWith(`| ${what} |`) || one.startsWith(`| ${what}; on 2`),
    );
    const isNew = texts.some((text, i) => text !== undefined && text !== cells[i]);
    if (!isNew && row !== undefined) return row;
    hasNew ||= isNew;
    const before = row === undefined ? [] : cellsOf(row).slice(1);
    return `| ${[what, ...texts.map((text, i) => text ?? before[i] ?? '–')].join(' | ')} |`;
  });
  const about = filled.findIndex((line) => line.startsWith(ABOUT));
  if (about < 0) return filled;
  const first = old.findIndex((line) => line.startsWith('Measured on '));
  const text = fill(filled[about].replace('{date}', date), results);
  const paragraph =
    hasNew && text !== undefined ? wrap(text) : old.slice(first, old.indexOf('', first));
  return filled.toSpliced(about, 1, ...paragraph);
}

function cellsOf(row: string): string[] {
  return row
    .slice(1, row.lastIndexOf('|'))
    .split('|')
    .map((cell) => cell.trim());
}

/** Undefined if a figure is missing, as that of a peer that is not installed. */
function fill(template: string, results: readonly Result[]): string | undefined {
  let isWhole = true;
  const text = template.replace(FIGURE, (_found, name, parameters = '', selector = '') => {
    const shown = alternativesOf(parameters).map((one) => show(results, name, one, selector));
    if (shown.includes(undefined)) isWhole = false;
    return shown.join(' / ');
  });
  return isWhole ? text.replace(SAME_UNIT, '$1') : undefined;
}

/** `keys=1/9 link=direct` is `keys=1 link=direct` and `keys=9 link=direct`. */
function alternativesOf(parameters: string): string[] {
  const values = /=([^ ]*\/[^ ]*)/.exec(parameters)?.[1];
  if (values === undefined) return [parameters];
  return values.split('/').map((value) => parameters.replace(values, value));
}

function show(
  results: readonly Result[],
  name: string,
  parameters: string,
  selector: string,
): string | undefined {
  const wanted = parameters.split(' ').filter(Boolean);
  const result = results.find(
    (one) =>
      one.name === name &&
      wanted.every((pair) => {
        const [key, value] = pair.split('=');
        return String(key === 'unit' ? one.unit : one.parameters[key]) === value;
      }),
  );
  if (result === undefined) return undefined;
  const { unit, value, limit, details = {}, peers = {} } = result;
  const peer = peers[selector.slice(1)];
  if (selector.startsWith('×')) return peer ? `${humanise(value / peer, '')} ×` : undefined;
  const found = { '': value, limit, ...details }[selector];
  const figure = selector.startsWith('@') ? peer : found;
  return figure === undefined ? undefined : humanise(figure, unit);
}

function wrap(text: string): string[] {
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(' ')) {
    if (line.length + word.length >= LINE_MAX) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line];
}
