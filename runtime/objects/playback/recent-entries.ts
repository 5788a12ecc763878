/** The entries played last, and what became of their records: usually that is enough to judge a commit. */
import type { Position } from '../records/log.ts';
import { type BatchRecord, RecordKind } from '../records/record.ts';

/** Indexes of the records of an entry that have no effect. */
export type Aborted = ReadonlySet<number>;
export const NONE_ABORTED: Aborted = new Set();

export interface JudgedEntry {
  /** Those that were in parts are joined. */
  readonly records: readonly BatchRecord[];
  readonly aborted: Aborted;
  /** See bytesKept(). */
  readonly bytes: number;
}

export const NOTHING: JudgedEntry = { records: [], aborted: NONE_ABORTED, bytes: 0 };

/** Few: each garbage collection copies what is kept of young entries, and commits ask for the latest. */
const ENTRIES = 256;
const BYTES_MAX = 32 * 1024;
const SHORT_BYTES_MAX = BYTES_MAX / ENTRIES;

export class RecentEntries {
  /** Allocated at the first entry: many passes over the log play none. */
  #positions: Float64Array | undefined;
  readonly #entries: (JudgedEntry | undefined)[] = [];
  #bytes = 0;
  /** Entries below it are gone. */
  #oldest: Position = 0;
  /** From here up to where the pass is, there is no entry of the objects that it plays. */
  quietFrom: Position = Number.POSITIVE_INFINITY;

  get(position: Position): JudgedEntry | undefined {
    const at = position % ENTRIES;
    return this.#positions?.[at] === position ? this.#entries[at] : undefined;
  }

  /** NOTHING: no entry of objects is at `position`. */
  put(position: Position, entry: JudgedEntry): void {
    if (entry !== NOTHING) this.quietFrom = position + 1;
    const at = position % ENTRIES;
    this.#positions ??= new Float64Array(ENTRIES).fill(-1);
    this.#positions[at] = position;
    this.#bytes += entry.bytes - (this.#entries[at]?.bytes ?? 0);
    this.#entries[at] = entry;
    // The last one stays at any length: all commits that were under way with it are compared with it.
    if (this.#bytes > BYTES_MAX && entry.bytes > SHORT_BYTES_MAX) this.#forgetBelow(position);
  }

  #forgetBelow(last: Position): void {
    this.#oldest = Math.max(this.#oldest, last - ENTRIES + 1);
    while (this.#bytes > BYTES_MAX && this.#oldest < last) {
      const at = this.#oldest++ % ENTRIES;
      this.#bytes -= this.#entries[at]?.bytes ?? 0;
      this.#entries[at] = undefined;
    }
  }
}

/** Of records in a payload of `bytes`: what a record was joined from is not in that. */
export function bytesKept(records: readonly BatchRecord[], bytes: number): number {
  let sum = bytes;
  for (const record of records) {
    if (record.kind === RecordKind.UPDATE && record.from !== undefined) sum += record.bytes.length;
    if (record.kind !== RecordKind.COMMIT || record.from === undefined) continue;
    // All of them are in the bytes of the whole record.
    if (record.updates.length > 0) sum += record.updates[0].bytes.length;
  }
  return sum;
}
