/** Finds the delimiter and the header of a CSV or TSV file, and names its columns. */
import { show } from '../../../common/arguments.ts';
import { type Dialect, firstRow } from './csv-rows.ts';
import { LINE_BREAKS } from './input-text.ts';
import { folded, inputError, listFields, type Note, type RecordOptions } from './record.ts';

/** The header is searched for within this many lines, and this many characters. */
export const HEAD_LINES_MAX = 50;
const HEAD_LENGTH_MAX = 256 * 1024;
const DELIMITERS = [',', '\t', ';', '|'];

export interface Header {
  readonly dialect: Dialect;
  /** The number of lines above the header. */
  readonly skipped: number;
}

/** A line, split at one of the possible delimiters. */
interface Candidate extends Header {
  readonly cells: readonly string[];
  /** The number of cells up to the last cell that is not empty. */
  readonly width: number;
}

/**
 * Chooses the widest row that contains the key's name. It must be wider than every row above it, so that a
 * title is skipped, but a record that happens to contain the name is not mistaken for the header.
 *
 * If no such row exists, returns the most likely header, whose fields the error message then lists.
 */
export function findHeader(head: string, options: RecordOptions): Header {
  const { key, delimiter, headerLine, quotes = true } = options;
  const lines = head.slice(0, HEAD_LENGTH_MAX).split(LINE_BREAKS, HEAD_LINES_MAX);
  const starts = headerLine === undefined ? [...lines.keys()] : [0];
  const candidates: Candidate[] = [];
  const likely: Candidate[] = [];
  for (const tried of delimiter === undefined ? DELIMITERS : [delimiter]) {
    const dialect = { delimiter: tried, quotes };
    const rows = starts.map((at) => candidateAt(lines, at, dialect)).filter((row) => row.width > 0);
    let widthAbove = 0;
    for (const [index, row] of rows.entries()) {
      if (row.width <= widthAbove) continue;
      widthAbove = row.width;
      candidates.push(row);
      const next = rows[index + 1] ?? row;
      if (row.width > 1 && next.cells.length === row.cells.length) likely.push(row);
    }
  }
  const withKey = candidates.filter(({ cells }) => cells.map(folded).includes(folded(key)));
  const [widest] = withKey.sort((a, b) => b.width - a.width || a.skipped - b.skipped);
  const fallbacks = likely.length > 0 ? likely : candidates;
  const [first] = fallbacks.sort((a, b) => a.skipped - b.skipped || b.width - a.width);
  return widest ?? first ?? { dialect: { delimiter: delimiter ?? ',', quotes }, skipped: 0 };
}

function candidateAt(lines: readonly string[], skipped: number, dialect: Dialect): Candidate {
  // A quoted name may span several lines. A title may have any quotes.
  const cells = firstRow(lines.slice(skipped).join('\n'), dialect) ?? [lines[skipped]];
  return { dialect, skipped, cells, width: cells.findLastIndex((cell) => !isBlank(cell)) + 1 };
}

export function isBlank(cell: string): boolean {
  return cell.trim() === '';
}

/**
 * Returns the field name of each column, or '' for a column without a name. A column that `--key` or
 * `--type` refers to gets the spelling of that flag.
 */
export function nameColumns(
  cells: readonly string[],
  options: RecordOptions,
  note: Note,
): string[] {
  const written = cells.map((cell) => cell.trim());
  const names = [...written];
  const chosen = new Set<number>();
  for (const name of new Set([options.key, ...(options.type?.keys() ?? [])])) {
    const column = findColumn(written, name, name === options.key ? '--key' : '--type');
    if (chosen.has(column))
      throw inputError(`the flags spell one field as ${show(names[column])} and as ${show(name)}`);
    chosen.add(column);
    if (names[column] !== name)
      note(`the column ${show(names[column])} becomes the field ${show(name)}`);
    names[column] = name;
  }
  const seen = new Set<string>();
  for (const name of names) {
    if (seen.has(name)) throw inputError(`the header has the field ${show(name)} twice`);
    if (name !== '') seen.add(name);
  }
  return names;
}

function findColumn(names: readonly string[], wanted: string, flag: '--key' | '--type'): number {
  if (names.includes(wanted)) return names.indexOf(wanted);
  const similar = names.filter((name) => folded(name) === folded(wanted));
  if (similar.length === 1) return names.indexOf(similar[0]);
  const remedy = ' (if this is not the header, use --header-line or --delimiter)';
  const text = `the header has no field ${show(wanted)} for ${flag}${flag === '--key' ? remedy : ''}`;
  throw inputError(`${text}: ${listFields(wanted, names.filter(Boolean))}`);
}
