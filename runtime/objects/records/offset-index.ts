/**
 * A sparse offset index for the updates in a long entry, or in a record that is split into parts. Either may
 * hold 100,000 updates. The index has a point (▲) every few KB, so reading one update loads only the bytes
 * between two points:
 *
 *   records   record · record · record · a large commit · record · record
 *             ▲                          ▲                ▲
 *   updates                              update · update · update · update
 *                                        ▲                 ▲
 *
 * Benchmark: `tangolog bench growth`, row "get from a 'log' map of N keys set at once".
 */
import { countOf } from '../../../common/binary-search.ts';
import type { EntryLoader } from './entry-loader.ts';
import { corruptPartError, readParts } from './large-record.ts';
import type { Position, Procedure } from './log.ts';
import { decodeRecord, PART_OVERHEAD_BYTES, RecordKind, type Update } from './record.ts';
import { RecordReader } from './record-bytes.ts';
import * as scan from './record-scan.ts';

/** The maximum distance between two index points, unless a single record or update is larger. */
export const INDEX_SPACING_BYTES = 4096;

/** The index points for a sequence of records, or for the updates of one record. */
class IndexPoints {
  /** The zero-based number of the record or update at each index point. */
  readonly items: number[] = [];
  /** The byte offset of each index point, followed by the end offset of the last item. */
  readonly bytes: number[] = [];

  constructor(from: RecordReader, count: number, skip: (from: RecordReader) => void) {
    let last = Number.NEGATIVE_INFINITY;
    for (let item = 0; item < count; item++) {
      const { at } = from;
      skip(from);
      if (from.at - last <= INDEX_SPACING_BYTES) continue;
      this.items.push(item);
      this.bytes.push(at);
      last = at;
    }
    this.bytes.push(from.at);
  }
}

export class OffsetIndex {
  readonly #records: IndexPoints;
  /** Index points for the updates of each record larger than INDEX_SPACING_BYTES, by record index. */
  readonly #updates = new Map<number, IndexPoints>();
  /** The positions of the entries that hold the indexed bytes: one entry, or the parts of a split record. */
  readonly #entries: readonly Position[];
  /** For each entry, the offset at which its share of the indexed bytes starts. */
  readonly #starts: readonly number[];
  /** How many bytes of each entry's payload come before that share. */
  readonly #overhead: number;
  /** A measure of this index's memory: about the total length of its number arrays. */
  readonly size: number;

  /** Indexes the next `count` records of the reader. Throws ERR_CORRUPT. */
  constructor(
    from: RecordReader,
    count: number,
    entries: readonly Position[],
    starts: readonly number[] = [0],
    overhead = 0,
  ) {
    this.#records = new IndexPoints(from, count, scan.skipRecord);
    this.#entries = entries;
    this.#starts = starts;
    this.#overhead = overhead;
    const { items, bytes } = this.#records;
    let size = 2 * (items.length + entries.length);
    for (let i = 0; i < items.length; i++) {
      if (bytes[i + 1] - bytes[i] <= INDEX_SPACING_BYTES) continue;
      from.at = bytes[i];
      const updates = new IndexPoints(from, scan.skipToUpdates(from), scan.skipUpdate);
      if (updates.items.length > 0) this.#updates.set(items[i], updates);
      size += 2 * updates.items.length;
    }
    this.size = size;
  }

  /**
   * Reads update number `update` of record number `index`, both counted from 0. Returns a position if the
   * caller must wait for that position first, and undefined if there is no such update. Throws ERR_TRIMMED or
   * ERR_CORRUPT.
   */
  tryRead(loader: EntryLoader, index: number, update: number): Update | Position | undefined {
    const updates = this.#updates.get(index);
    const { items, bytes } = updates ?? this.#records;
    const i = countOf(items, (item) => item <= (updates === undefined ? index : update)) - 1;
    const loaded = this.#tryLoad(loader, bytes[i], bytes[i + 1]);
    if (typeof loaded === 'number') return loaded;
    const from = RecordReader.over(loaded, this.#entries[0]);
    if (updates !== undefined) return scan.updateAt(from, update - items[i]);
    return scan.changeAt(from, index - items[i], update);
  }

  /** Returns bytes [start, end), valid until the next call, or a position that the caller must wait for. */
  #tryLoad(loader: EntryLoader, start: number, end: number): Uint8Array | Position {
    let whole: Uint8Array | undefined;
    for (let at = start, i = countOf(this.#starts, (offset) => offset <= start) - 1; ; i++) {
      const position = this.#entries[i];
      const shift = this.#overhead - this.#starts[i];
      const bytes = loader.tryLoadBytes(position, at + shift, end + shift);
      if (bytes === undefined) return position;
      if (bytes.length === end - start) return bytes;
      if (bytes.length === 0) throw corruptPartError(position);
      whole ??= new Uint8Array(end - start);
      whole.set(bytes, at - start);
      at += bytes.length;
      if (at === end) return whole;
    }
  }
}

/** Indexes all records in an entry's payload. Throws ERR_CORRUPT. */
export function indexEntry(payload: Uint8Array, position: Position): OffsetIndex {
  const from = scan.recordsIn(payload, position);
  const count = from.fields.getUint16(from.at - 2, true);
  return new OffsetIndex(from, count, [position]);
}

/**
 * Indexes the split record whose LARGE record is at `index` in the entry at `position`. The reassembled
 * record has index 0. Returns undefined if no LARGE record is there. Throws ERR_TRIMMED or ERR_CORRUPT.
 */
export function* indexSplitRecord(
  loader: EntryLoader,
  position: Position,
  index: number,
): Procedure<OffsetIndex | undefined> {
  const batch = yield* loader.load(position);
  let record = typeof batch === 'string' ? undefined : batch.records[index];
  while (record?.kind === RecordKind.LARGE) {
    const { parts, bytes } = record;
    const starts: number[] = [];
    const whole = yield* readParts(loader, parts, bytes, starts);
    if (whole[0] !== RecordKind.LARGE) {
      const from = RecordReader.over(whole, parts[0]);
      return new OffsetIndex(from, 1, parts, starts, PART_OVERHEAD_BYTES);
    }
    // The list of parts was too long for one entry, and was itself split into parts.
    record = decodeRecord(whole, parts[0]);
  }
  return undefined;
}
