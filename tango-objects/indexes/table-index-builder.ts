/**
 * Builds indexes on a table, in short steps. If an earlier table of the map has the same indexes, only the
 * entries that have changed since are decoded and sorted. Their rows are then merged with the earlier rows.
 */
import { encodeKey } from '../../runtime/objects/values/object-key.ts';
import type { NumberedEntries } from '../tables/table-access.ts';
import type { IndexDefinition } from './index-definition.ts';
import { FAILED, orderedResult, resultsOf } from './index-values.ts';
import { NewRows, NO_ROW, precedes } from './new-rows.ts';
import {
  type BuildSteps,
  RowWriter,
  STEP_ROWS_MAX,
  type TableIndexRows,
} from './table-index-rows.ts';

/** A table, and the function that converts its stored values for the index functions. */
export interface IndexedTable<V> {
  readonly entries: NumberedEntries;
  decode(stored: unknown): V;
}

/** An earlier table of the map, with the rows of each index that is to be built. */
export interface EarlierTable {
  readonly entries: NumberedEntries;
  readonly rows: readonly TableIndexRows[];
}

/** The entries to handle in one step. table-index.test.ts requires short steps. */
const STEP_ENTRIES_MAX = 32;
const CHANGED = -1;

/** Returns the pieces of each index. An entry is decoded at most once, however many indexes there are. */
export function* buildIndexes<K, V>(
  table: IndexedTable<V>,
  definitions: readonly IndexDefinition<K, V>[],
  earlier: EarlierTable | undefined,
): BuildSteps<Uint8Array[][]> {
  const { entries } = table;
  const collectors = definitions.map((definition) => new RowCollector(table, definition));
  /** For each entry of the earlier table, its number in this table, or CHANGED. */
  const renumbered = new Int32Array(earlier?.entries.size ?? 0).fill(CHANGED);
  // Run a function that has thrown again, so that a passing failure does not last.
  const failed = new Set(
    earlier?.rows.flatMap((rows) =>
      Array.from({ length: rows.rowCount - rows.failedFrom }, (_, i) =>
        rows.entryAt(rows.failedFrom + i),
      ),
    ),
  );
  for (let entry = 0, next = 0; entry < entries.size; entry++) {
    const before = earlier?.entries.findSame(entries, entry, next) ?? CHANGED;
    if (before >= 0) next = before + 1;
    // A version is the position of the log entry that set the key, so equal versions have equal values.
    const isSame = before >= 0 && earlier?.entries.version(before) === entries.version(entry);
    if (isSame && !failed.has(before)) renumbered[before] = entry;
    else {
      const [key, stored] = [entries.key(entry) as K, entries.value(entry)];
      for (const collector of collectors) collector.add(entry, key, stored);
    }
    if (entry % STEP_ENTRIES_MAX !== 0) continue;
    for (const { sections } of collectors)
      for (const rows of sections) if (rows.isFull) yield* rows.flush();
    yield;
  }
  const built: Uint8Array[][] = [];
  // Remove each collector from the list, so that its values can be freed as soon as it has finished.
  for (let next = collectors.shift(); next !== undefined; next = collectors.shift()) {
    const writer = new RowWriter();
    for (const [section, rows] of next.sections.entries())
      yield* merge(writer, rows, earlier?.rows[built.length], section, renumbered);
    built.push(yield* writer.end(entries));
  }
  return built;
}

/** Runs one index function on the changed entries. */
class RowCollector<K, V> {
  /** In the order of TableIndexRows: sortable values, other values, and entries whose function threw. */
  readonly sections = [new NewRows(), new NewRows(), new NewRows()];
  readonly #table: IndexedTable<V>;
  readonly #definition: IndexDefinition<K, V>;

  constructor(table: IndexedTable<V>, definition: IndexDefinition<K, V>) {
    this.#table = table;
    this.#definition = definition;
  }

  add(entry: number, key: K, stored: unknown): void {
    const { sections } = this;
    let results: unknown[];
    let encoded: string[];
    try {
      results = resultsOf(this.#definition, key, this.#table.decode(stored));
      encoded = results.map(encodeKey);
    } catch {
      // A query runs the function again to report the error.
      return sections[2].add(FAILED, null, entry);
    }
    for (let i = 0; i < results.length; i++) {
      if (sections[0].tryAdd(encoded[i], entry)) continue;
      const value = orderedResult(results[i]);
      if (value === undefined) sections[1].add(encoded[i], encoded[i], entry);
      else sections[0].add(encoded[i], value, entry);
    }
  }
}

/**
 * Writes one section: the new rows, and the earlier rows whose entries are unchanged. Renumbering preserves
 * the order of the earlier rows, because unchanged entries stay in their order.
 */
function* merge(
  writer: RowWriter,
  added: NewRows,
  earlier: TableIndexRows | undefined,
  section: number,
  renumbered: Int32Array,
): BuildSteps {
  const next = yield* added.end();
  const [from, to] = earlier?.sectionStarts.slice(section) ?? [0, 0];
  let [count, valueNumber, value] = [0, -1, undefined as unknown];
  for (let rank = from; rank < to; rank++) {
    if (rank % STEP_ROWS_MAX === 0) yield;
    const entry = renumbered[earlier!.entryAt(rank)];
    if (entry === CHANGED) continue;
    if (valueNumber !== earlier!.valueNumberAt(rank)) value = earlier!.valueAt(rank);
    valueNumber = earlier!.valueNumberAt(rank);
    for (; precedes(next, value, entry); next.advance()) {
      writer.add(next.value, next.entry);
      if (++count % STEP_ROWS_MAX === 0) yield;
    }
    writer.add(value, entry);
  }
  for (; next.entry !== NO_ROW; next.advance()) {
    writer.add(next.value, next.entry);
    if (++count % STEP_ROWS_MAX === 0) yield;
  }
  writer.endSection();
}
