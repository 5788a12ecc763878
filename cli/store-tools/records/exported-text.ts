/** How `import --exported` restores the text of a CSV export (docs/reference/import-types.md#exports). */
import { CsvWriter, isEscaped } from '../../../common/text/csv.ts';
import type { Row } from './csv-rows.ts';
import type { Note } from './record.ts';

/**
 * Returns the header of an export whose apostrophes are all text. Only the quotes around `key`
 * distinguish it, and other readers of CSV ignore them.
 */
export function exactHeader(names: readonly string[]): string {
  return new CsvWriter(false).format([
    names.map((name) => (name === 'key' ? { written: '"key"' } : name)),
  ]);
}

/** Compares the whole header, because some programs quote every cell when they save the file again. */
export function isExactExport(head: string, header: readonly string[]): boolean {
  // A long header exceeds the head.
  const start = exactHeader(header).slice(0, -'\r\n'.length).slice(0, head.length);
  return header.includes('key') && head.startsWith(start);
}

/** Removes the apostrophes that CsvWriter has added. */
export function withoutApostrophes(row: Row, note: Note): Row {
  if (!row.cells.some(isEscaped)) return row;
  note('removed the apostrophe that an export puts before text such as a formula');
  return { ...row, cells: row.cells.map((cell) => (isEscaped(cell) ? cell.slice(1) : cell)) };
}
