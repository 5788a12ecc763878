/** The interface between the `ycsb` workload and a store: a table of records that is ordered by key. */

export const FIELDS = Array.from({ length: 10 }, (_, index) => `field${index}`);

export type Fields = Readonly<Record<string, string>>;
export type KeyedRecord = readonly [key: string, fields: Fields];

/**
 * Each call either returns a promise or has taken effect when it returns. `blocks` selects a blocking write,
 * which only tangolog, lmdb and SQLite have.
 */
export interface RecordCalls extends AsyncDisposable {
  /** Returns all fields of a record, including every write that has completed in any client. */
  read(key: string): Fields | undefined | Promise<Fields | undefined>;
  /** Returns up to `count` records in key order, starting at `key`. */
  scan(key: string, count: number): KeyedRecord[] | Promise<KeyedRecord[]>;
  insert(key: string, fields: Fields, blocks: boolean): unknown;
  /** Replaces one field. Concurrent updates of the other fields are not lost. */
  update(key: string, field: string, value: string, blocks: boolean): unknown;
  /** Present if the adapter itself retries writes. */
  readonly counts?: { retried: number };
}
