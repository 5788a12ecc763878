/**
 * Log references: locations that a view stores instead of values, and reads on demand
 * (protocol.md#references). Entries are write-once, so the value at a location never changes. Before a
 * location is trimmed, its value is appended again and the view gets the new location (relocation.ts).
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { EntryLoader } from './entry-loader.ts';
import type { Position, Procedure } from './log.ts';
import {
  INDEX_SPACING_BYTES,
  indexEntry,
  indexSplitRecord,
  type OffsetIndex,
} from './offset-index.ts';
import type { Update } from './record.ts';
import { changeAt, recordsIn } from './record-scan.ts';

/** The location of a change in the log. */
export interface LogReference {
  /** The position of the log entry that contains the change. */
  readonly position: Position;
  /** The zero-based index of the record in its entry. */
  readonly index: number;
  /**
   * The zero-based index of the change in its record. The record of a transaction can have several changes.
   */
  readonly update: number;
  /**
   * The lowest position needed to read the change. It equals `position`, unless the change is so large that
   * it was split across earlier entries.
   */
  readonly from: Position;
}

/**
 * The position given to speculative changes, which are not in the log yet. It is above all real positions.
 */
export const SPECULATIVE_POSITION: Position = Number.MAX_SAFE_INTEGER;

export function isSameLocation(a: LogReference, b: LogReference): boolean {
  return a.position === b.position && a.index === b.index && a.update === b.update;
}

/** The capacity of the offset cache, counted in stored numbers. This covers several GB of log. */
const CACHE_SIZE_MAX = 2 ** 21;
/** The fixed cost of one cache entry, in the same unit. */
const ENTRY_SIZE = 64;

/** Reads changes by location. The cost does not depend on how many other changes share the entry. */
export class ReferenceReader {
  readonly #loader: EntryLoader;
  /** Cached offset indexes: for long entries by position, and for split records by position and index. */
  readonly #cache = new Map<Position | string, OffsetIndex>();
  #cacheSize = 0;
  /** The undecided position that made the last tryRead() fail. */
  #undecided: Position = 0;

  constructor(loader: EntryLoader) {
    this.#loader = loader;
  }

  /**
   * Reads the change at `at`, or returns undefined if that requires waiting. Throws ERR_TRIMMED,
   * ERR_CORRUPT.
   */
  tryRead(at: LogReference): Update | undefined {
    const { position, index, update } = at;
    const known = this.#cache.get(keyOf(at));
    if (known !== undefined) {
      const read = required(known.tryRead(this.#loader, isInParts(at) ? 0 : index, update), at);
      if (typeof read !== 'number') return read;
      this.#undecided = read;
      return undefined;
    }
    const payload = isInParts(at) ? undefined : this.#loader.tryLoadBytes(position);
    this.#undecided = position;
    if (payload === undefined) return undefined;
    if (payload.length > INDEX_SPACING_BYTES) this.#addToCache(at, indexEntry(payload, position));
    return required(changeAt(recordsIn(payload, position), index, update), at);
  }

  /** Like tryRead(), but waits if necessary. */
  *read(at: LogReference): Procedure<Update> {
    for (;;) {
      if (isInParts(at) && !this.#cache.has(keyOf(at))) {
        this.#addToCache(
          at,
          required(yield* indexSplitRecord(this.#loader, at.position, at.index), at),
        );
      }
      const update = this.tryRead(at);
      if (update !== undefined) return update;
      yield* this.#loader.wait(this.#undecided);
    }
  }

  /** Caches an offset index, and evicts the oldest ones if the cache is full. */
  #addToCache(at: LogReference, offsets: OffsetIndex): void {
    // A concurrent read may have cached it already.
    if (this.#cache.has(keyOf(at))) return;
    this.#cache.set(keyOf(at), offsets);
    this.#cacheSize += offsets.size + ENTRY_SIZE;
    for (const [key, { size }] of this.#cache) {
      if (this.#cacheSize <= CACHE_SIZE_MAX || this.#cache.size === 1) return;
      this.#cache.delete(key);
      this.#cacheSize -= size + ENTRY_SIZE;
    }
  }
}

function isInParts({ position, from }: LogReference): boolean {
  return from < position;
}

function keyOf(at: LogReference): Position | string {
  return isInParts(at) ? `${at.position}:${at.index}` : at.position;
}

function required<T>(one: T | undefined, { position, index, update }: LogReference): T {
  if (one !== undefined) return one;
  const text = `the log has no such change: position=${position}, index=${index}, update=${update}`;
  throw new TangoError('ERR_CORRUPT', text, { position });
}
