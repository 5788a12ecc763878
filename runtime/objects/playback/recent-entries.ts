/**
 * A cache of the entries played last, with their verdicts. It is usually enough to judge a commit. For the
 * gain, see `tangolog bench object-threads`, row "keys of their own".
 */
import type { Position } from '../records/log.ts';
import { type BatchRecord, RecordKind } from '../records/record.ts';

/** The indexes of the records in an entry that have no effect. */
export type Aborted = ReadonlySet<number>;
export const NONE_ABORTED: Aborted = new Set();

export interface JudgedEntry {
  /** The records, with large records reassembled. */
  readonly records: readonly BatchRecord[];
  readonly aborted: Aborted;
  /** The memory that the records retain. See retainedBytes(). */
  readonly bytes: number;
}

export const EMPTY_ENTRY: JudgedEntry = { records: [], aborted: NONE_ABORTED, bytes: 0 };

/**
 * The cache is small, because commits need only the latest entries, and the garbage collector has to copy
 * every recently allocated entry that the cache keeps alive.
 */
const ENTRIES_MAX = 256;
const BYTES_MAX = 32 * 1024;
/** An entry up to this size evicts no large entry, which records.test.ts checks. ENTRIES_MAX of them fit. */
const SHORT_BYTES_MAX = BYTES_MAX / ENTRIES_MAX;

export class RecentEntries {
  /** Allocated with the first entry, because many playbacks never play one. */
  #positions: Float64Array | undefined;
  readonly #entries: (JudgedEntry | undefined)[] = [];
  #bytes = 0;
  /** Entries below this position have been evicted. */
  #oldest: Position = 0;

  get(position: Position): JudgedEntry | undefined {
    const at = position % ENTRIES_MAX;
    return this.#positions?.[at] === position ? this.#entries[at] : undefined;
  }

  /** Caches the entry at `position`. Pass EMPTY_ENTRY if the position holds no object records. */
  put(position: Position, entry: JudgedEntry): void {
    const at = position % ENTRIES_MAX;
    this.#positions ??= new Float64Array(ENTRIES_MAX).fill(-1);
    this.#positions[at] = position;
    this.#bytes += entry.bytes - (this.#entries[at]?.bytes ?? 0);
    this.#entries[at] = entry;
    // Retain the newest entry, however large: every concurrent commit has to be compared with it.
    if (this.#bytes > BYTES_MAX && entry.bytes > SHORT_BYTES_MAX) this.#forgetBelow(position);
  }

  #forgetBelow(last: Position): void {
    this.#oldest = Math.max(this.#oldest, last - ENTRIES_MAX + 1);
    while (this.#bytes > BYTES_MAX && this.#oldest < last) {
      const at = this.#oldest++ % ENTRIES_MAX;
      this.#bytes -= this.#entries[at]?.bytes ?? 0;
      this.#entries[at] = undefined;
    }
  }
}

/** Returns the memory that records retain: `bytes` of payload, plus the buffers of reassembled records. */
export function retainedBytes(records: readonly BatchRecord[], bytes: number): number {
  let sum = bytes;
  for (const record of records) {
    if (record.kind === RecordKind.UPDATE && record.from !== undefined) sum += record.bytes.length;
    if (record.kind !== RecordKind.COMMIT || record.from === undefined) continue;
    // All updates share the buffer of the reassembled record.
    if (record.updates.length > 0) sum += record.updates[0].bytes.length;
  }
  return sum;
}
