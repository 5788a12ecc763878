/**
 * One thread's cache of the entries of a table that it reads often. It holds only what the table contains,
 * which never changes, so changes and rollbacks need not invalidate it.
 */
import type { EntryTable } from './entry-table.ts';

/** The size limit. An entry counts with its size in the table, plus ENTRY_BYTES for its decoded form. */
export const HOT_BYTES_MAX = 8 * 2 ** 20;
const ENTRY_BYTES = 160;
/**
 * Once the cache has overflowed, it admits one entry per this many misses. Keys that are read often still get
 * in soon, but reads of random keys no longer fill the heap with values that are never read again.
 */
const MISSES_PER_ADMISSION = 31;
const NOT_DECODED = Symbol('not decoded');

export class FoundEntry {
  readonly entry: number;
  #value: unknown = NOT_DECODED;

  constructor(entry: number) {
    this.entry = entry;
  }

  /** Returns the entry's value in the table, and decodes it on the first call. */
  valueIn(table: EntryTable): unknown {
    if (this.#value === NOT_DECODED) this.#value = table.value(this.entry);
    return this.#value;
  }
}

export class HotEntries {
  readonly #table: EntryTable;
  readonly #isSorted: boolean;
  readonly #byKey = new Map<unknown, FoundEntry>();
  /** Entries with object keys are cached by number, because a Map compares objects by identity. */
  readonly #byNumber = new Map<number, FoundEntry>();
  #bytes = 0;
  #missesPerAdmission = 1;
  #misses = 0;

  constructor(table: EntryTable, isSorted = false) {
    this.#table = table;
    this.#isSorted = isSorted;
  }

  /** Returns the table's entry for a key, or undefined if there is none. */
  find(key: unknown): FoundEntry | undefined {
    return this.#byKey.get(key) ?? this.#findInTable(key);
  }

  #findInTable(key: unknown): FoundEntry | undefined {
    const table = this.#table;
    const entry = this.#isSorted ? table.findSorted(key) : table.find(key);
    if (entry < 0) return undefined;
    const isObject = typeof key === 'object';
    const cached = isObject ? this.#byNumber.get(entry) : undefined;
    if (cached !== undefined) return cached;
    const found = new FoundEntry(entry);
    if (!this.#admit(table.starts[entry + 1] - table.starts[entry] + ENTRY_BYTES)) return found;
    if (isObject) this.#byNumber.set(entry, found);
    else this.#byKey.set(key, found);
    return found;
  }

  /** Decides whether to cache an entry, and empties the cache if the entry does not fit. */
  #admit(bytes: number): boolean {
    if (++this.#misses < this.#missesPerAdmission || bytes > HOT_BYTES_MAX) return false;
    this.#misses = 0;
    if (this.#bytes + bytes > HOT_BYTES_MAX) {
      this.#byKey.clear();
      this.#byNumber.clear();
      this.#bytes = 0;
      this.#missesPerAdmission = MISSES_PER_ADMISSION;
    }
    this.#bytes += bytes;
    return true;
  }
}
