/**
 * Where the changes are in a long entry, or in a record in parts. There may be a hundred thousand, so a
 * signpost stands every few KB, and a read of one change loads what lies between two of them:
 *
 *   records   record · record · record · a large commit · record · record
 *             ▲                          ▲                ▲
 *   updates                              update · update · update · update
 *                                        ▲                 ▲
 */
import { countOf } from '../values/count-of.ts';
import type { EntryLoader } from './entry-loader.ts';
import { corruptPart, joined } from './large-record.ts';
import type { Position, Procedure } from './log.ts';
import { decodeRecord, PART_OVERHEAD_BYTES, RecordKind, type Update } from './record.ts';
import { RecordReader } from './record-bytes.ts';
import * as scan from './record-scan.ts';

/** At most this many bytes are between two signposts, unless a single change has more. */
export const APART_BYTES = 4096;

/** Signposts along records, or along the updates of one. */
class Row {
  /** Which record or update begins at each signpost, from 0. */
  readonly items: number[] = [];
  /** At which byte it begins; behind these, where the last one ends. */
  readonly bytes: number[] = [];

  constructor(from: RecordReader, count: number, skip: (from: RecordReader) => void) {
    let last = Number.NEGATIVE_INFINITY;
    for (let item = 0; item < count; item++) {
      const { at } = from;
      skip(from);
      if (from.at - last <= APART_BYTES) continue;
      this.items.push(item);
      this.bytes.push(at);
      last = at;
    }
    this.bytes.push(from.at);
  }
}

export class Signposts {
  readonly #records: Row;
  /** By the index of their record, if that is longer than a stretch between two signposts. */
  readonly #updates = new Map<number, Row>();
  /** The entries that have the bytes, at which byte each begins, and what it has in front of them. */
  readonly #entries: readonly Position[];
  readonly #starts: readonly number[];
  readonly #overhead: number;
  /** How much they take, in numbers. */
  readonly size: number;

  /** Along the next `count` records. Throws ERR_CORRUPT. */
  constructor(
    from: RecordReader,
    count: number,
    entries: readonly Position[],
    starts: readonly number[] = [0],
    overhead = 0,
  ) {
    this.#records = new Row(from, count, scan.skipRecord);
    this.#entries = entries;
    this.#starts = starts;
    this.#overhead = overhead;
    const { items, bytes } = this.#records;
    let size = 2 * (items.length + entries.length);
    for (let i = 0; i < items.length; i++) {
      if (bytes[i + 1] - bytes[i] <= APART_BYTES) continue;
      from.at = bytes[i];
      const updates = new Row(from, scan.skipToUpdates(from), scan.skipUpdate);
      if (updates.items.length > 0) this.#updates.set(items[i], updates);
      size += 2 * updates.items.length;
    }
    this.size = size;
  }

  /**
   * The change at `update` in the record at `index`; a position: that has to be waited for; undefined: there
   * is no such change. Throws ERR_TRIMMED, ERR_CORRUPT.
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

  /** The bytes [start, end), valid until the next call. */
  #tryLoad(loader: EntryLoader, start: number, end: number): Uint8Array | Position {
    let whole: Uint8Array | undefined;
    for (let at = start, i = countOf(this.#starts, (one) => one <= start) - 1; ; i++) {
      const position = this.#entries[i];
      const skipped = this.#overhead - this.#starts[i];
      const bytes = loader.tryLoadBytes(position, at + skipped, end + skipped);
      if (bytes === undefined) return position;
      if (bytes.length === end - start) return bytes;
      if (bytes.length === 0) throw corruptPart(position);
      whole ??= new Uint8Array(end - start);
      whole.set(bytes, at - start);
      at += bytes.length;
      if (at === end) return whole;
    }
  }
}

/** Along all records in the payload of an entry. Throws ERR_CORRUPT. */
export function signpostsInEntry(payload: Uint8Array, position: Position): Signposts {
  const from = scan.recordsIn(payload, position);
  const count = from.fields.getUint16(from.at - 2, true);
  return new Signposts(from, count, [position]);
}

/**
 * Along the record that is named at `index` of the entry at `position`, as if it were alone in an entry;
 * undefined: none is named there. Throws ERR_TRIMMED, ERR_CORRUPT.
 */
export function* signpostsInParts(
  loader: EntryLoader,
  position: Position,
  index: number,
): Procedure<Signposts | undefined> {
  const batch = yield* loader.load(position);
  let record = typeof batch === 'string' ? undefined : batch.records[index];
  while (record?.kind === RecordKind.LARGE) {
    const { parts, bytes } = record;
    const starts: number[] = [];
    const whole = yield* joined(loader, parts, bytes, starts);
    if (whole[0] !== RecordKind.LARGE) {
      const from = RecordReader.over(whole, parts[0]);
      return new Signposts(from, 1, parts, starts, PART_OVERHEAD_BYTES);
    }
    // The record that names the parts is itself in parts, since there are too many of them.
    record = decodeRecord(whole, parts[0]);
  }
  return undefined;
}
