/** Detects that the function of a stored index has changed although its version has not. */
import { compareKeys } from '../collections/key-order.ts';
import type { IndexDefinition } from './index-definition.ts';
import { type IndexValues, indexValuesOf, orderedValue } from './index-values.ts';
import type { IndexedTable } from './table-index-builder.ts';
import type { BuildSteps, TableIndexRows } from './table-index-rows.ts';

/** The size of each of the three samples. docs/reference/objects.md states their sum. */
const SAMPLE_ENTRIES_MAX = 8;

/** The number of a row's section in TableIndexRows, and its value. */
type SampledRow = [section: number, value: unknown];

/**
 * Runs the function on a few entries, and returns whether the results equal their rows. It samples all
 * entries, the entries that have rows, and the entries for which the function has thrown.
 */
export function* matchesSample<K, V>(
  { entries, decode }: IndexedTable<V>,
  definition: IndexDefinition<K, V>,
  rows: TableIndexRows,
): BuildSteps<boolean> {
  const [, , failedFrom, rowCount] = rows.sectionStarts;
  const ranks = [...spread(0, failedFrom), ...spread(failedFrom, rowCount)];
  const sample = new Set([...spread(0, entries.size), ...ranks.map((rank) => rows.entryAt(rank))]);
  for (const entry of sample) {
    const [key, stored] = [entries.key(entry) as K, entries.value(entry)];
    const expected = rowsFor(indexValuesOf(definition, key, () => decode(stored)));
    if (compareKeys(expected, storedRows(rows, entry)) !== 0) return false;
    yield;
  }
  return true;
}

/** Returns evenly spaced numbers in [from, to). */
function spread(from: number, to: number): number[] {
  const length = Math.min(SAMPLE_ENTRIES_MAX, to - from);
  return Array.from({ length }, (_, i) => from + Math.floor(((i + 0.5) * (to - from)) / length));
}

/** Returns the distinct rows for the results of an index function, in the order of their ranks. */
function rowsFor(values: IndexValues = []): SampledRow[] {
  if (typeof values === 'object' && !Array.isArray(values)) return [[2, null]];
  const rows = [values].flat().map((encoded): SampledRow => {
    const value = orderedValue(encoded);
    return value === undefined ? [1, encoded] : [0, value];
  });
  return rows.sort(compareKeys).filter((row, i) => i === 0 || compareKeys(row, rows[i - 1]) !== 0);
}

function storedRows(rows: TableIndexRows, entry: number): SampledRow[] {
  const found: SampledRow[] = [];
  for (let i = rows.firstRank(entry); i < rows.firstRank(entry + 1); i++) {
    const rank = rows.rank(i);
    found.push([rows.sectionStarts.findLastIndex((start) => start <= rank), rows.valueAt(rank)]);
  }
  return found;
}
