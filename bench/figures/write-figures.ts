/**
 * Writes new results into the tables of docs/reference/figures.md.
 *
 * The page itself specifies what to measure. A table is followed by an HTML comment that names its
 * experiments and has one line of patterns for each row of the table. A cell whose pattern is empty is never
 * changed.
 *
 *   | gets | 26.6 M/s | lmdb 1.15 M/s |
 *
 *   <!-- bench object-get
 *   | | {get [keys=1000]} | lmdb {get [keys=1000] @lmdb} |
 *   -->
 *
 * A placeholder in braces selects a result by its name and parameters:
 *
 *   {get [keys=1000]}         the value             {set [] p99}               one of the details
 *   {get [keys=1000/9000]}    two values            {get [keys=1000] @lmdb}    the value of a peer
 *   {get [keys=1000] limit}   the limit             {get [keys=1000] ×lmdb}    the ratio to a peer
 *
 * In the brackets, `unit=ns` matches the unit of the result, and not a parameter named `unit`.
 */
import { humanise } from '../../cli/text/table.ts';
import type { Result } from '../harness/experiment.ts';

const PLACEHOLDER = /\{([^{}[\]]+?)(?: \[([^\]]*)\](?: ([^{}]+))?)?\}/g;
/** Matches the first unit in `26.6 M/s / 13.9 M/s`, which is dropped because the second unit is the same. */
const SAME_UNIT = /([\d.]+) (\S+)(?= \/ [\d.]+ \2(?: |$|[,;]))/g;
const COMMENT_START = '<!-- bench ';
const COMMENT_END = '-->';

/** A table that is followed by patterns. */
interface MeasuredTable {
  readonly heading: string;
  readonly experiments: readonly string[];
  /** The index of the table's first data row among the lines of the page. */
  readonly firstRow: number;
  /** The cell patterns of each row. */
  readonly patterns: readonly (readonly string[])[];
}

/**
 * Returns the page with `results` written into the section `heading`. Other sections are not changed, because
 * different experiments use the same result names. A cell whose result is missing retains its old value.
 */
export function writeFigures(page: string, heading: string, results: readonly Result[]): string {
  const lines = page.split('\n');
  for (const table of tablesOf(lines).filter((one) => one.heading === heading)) {
    for (const [row, patterns] of table.patterns.entries()) {
      const index = table.firstRow + row;
      const cells = cellsOf(lines[index]).map((old, i) => fill(patterns[i], results) || old);
      lines[index] = `| ${cells.join(' | ')} |`;
    }
  }
  return lines.join('\n');
}

/** Returns the experiments of each section that can be measured, by heading. */
export function experimentsIn(page: string): Map<string, string[]> {
  const found = new Map<string, string[]>();
  for (const { heading, experiments } of tablesOf(page.split('\n'))) {
    found.set(heading, [...new Set([...(found.get(heading) ?? []), ...experiments])]);
  }
  return found;
}

/** Throws if the patterns do not have the same rows and columns as the table above them. */
function tablesOf(lines: readonly string[]): MeasuredTable[] {
  const tables: MeasuredTable[] = [];
  let heading = '';
  let firstRow = 0;
  for (const [index, line] of lines.entries()) {
    heading = /^#+ (.*)/.exec(line)?.[1] ?? heading;
    if (line.startsWith('| ---')) firstRow = index + 1;
    if (!line.startsWith(COMMENT_START)) continue;
    const patterns = lines.slice(index + 1, lines.indexOf(COMMENT_END, index)).map(cellsOf);
    const rows = lines.slice(firstRow, index - 1).map(cellsOf);
    const shapeOf = (table: string[][]): string => table.map((cells) => cells.length).join();
    if (shapeOf(patterns) !== shapeOf(rows)) {
      throw new Error(`the patterns do not match the cells of their table: section=${heading}`);
    }
    const experiments = line.slice(COMMENT_START.length).split(' ');
    tables.push({ heading, experiments, firstRow, patterns });
  }
  return tables;
}

function cellsOf(row: string): string[] {
  return row
    .slice(1, row.lastIndexOf('|'))
    .split('|')
    .map((cell) => cell.trim());
}

/** Returns undefined if a result is missing, for example because a peer is not installed. */
function fill(pattern: string, results: readonly Result[]): string | undefined {
  let isComplete = true;
  const text = pattern.replace(PLACEHOLDER, (_found, name, parameters = '', selector = '') => {
    const shown = alternativesOf(parameters).map((one) => show(results, name, one, selector));
    if (shown.includes(undefined)) isComplete = false;
    return shown.join(' / ');
  });
  return isComplete ? text.replace(SAME_UNIT, '$1') : undefined;
}

/** Expands `keys=1/9 link=direct` to `keys=1 link=direct` and `keys=9 link=direct`. */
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
