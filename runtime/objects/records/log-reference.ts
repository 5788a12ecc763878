/**
 * Log references: locations that a view stores instead of values, and reads on demand
 * (protocol.md#references). Entries are write-once, so the value at a location never changes. Before
 * compaction trims a location, it appends the value again, and the view gets the new location
 * (checkpoints/relocation.ts).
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

/**
 * The location of an update in the log. An update is one encoded change to one object. An entry holds
 * records, and a record holds one update or, for a transaction, several.
 */
export interface LogReference {
  /** The position of the log entry that contains the update. */
  readonly position: Position;
  /** Which record of that entry contains the update, counted from 0. */
  readonly index: number;
  /**
   * Which update of that record it is, counted from 0. It is 0 unless the record belongs to a transaction.
   */
  readonly update: number;
  /**
   * The lowest position needed to read the update. It equals `position`, unless the record is so large that
   * it was split across earlier entries.
   */
  readonly from: Position;
}

/**
 * The position of a speculative change: an update that a running transaction has applied to a view
 * temporarily, and that is not in the log yet. It is above all real positions.
 */
export const SPECULATIVE_POSITION: Position = Number.MAX_SAFE_INTEGER;

export function isSameLocation(a: LogReference, b: LogReference): boolean {
  return a.position === b.position && a.index === b.index && a.update === b.update;
}

/**
 * The cache's capacity, in array elements of its offset indexes. That is enough for several GB of log.
 * offset-index.ts names the benchmark.
 */
const CACHE_SIZE_MAX = 2 ** 21;
/**
 * The fixed memory overhead of a cached index, in the same unit.
 */
const INDEX_OVERHEAD = 64;

/**
 * Reads updates by location. The first read from a long entry or a split record builds an index
 * (offset-index.ts). While that index is cached, a read loads only the few KB around its update.
 */
export class ReferenceReader {
  readonly #loader: EntryLoader;
  /** Cached offset indexes: for long entries by position, and for split records by position and index. */
  readonly #cache = new Map<Position | string, OffsetIndex>();
  #cacheSize = 0;
  /** The position that read() has to wait for after tryRead() has returned undefined. */
  #awaitedPosition: Position = 0;

  constructor(loader: EntryLoader) {
    this.#loader = loader;
  }

  /**
   * Reads the update at `at`. Returns undefined if a position is still undecided, or if the record is split
   * and has no index yet; use read() then. Throws ERR_TRIMMED if the entry has been trimmed, and ERR_CORRUPT
   * if it is damaged or has no such update.
   */
  tryRead(at: LogReference): Update | undefined {
    const { position, index, update } = at;
    const offsets = this.#cache.get(keyOf(at));
    if (offsets !== undefined) {
      const read = requireFound(
        offsets.tryRead(this.#loader, isSplitRecord(at) ? 0 : index, update),
        at,
      );
      if (typeof read !== 'number') return read;
      this.#awaitedPosition = read;
      return undefined;
    }
    const payload = isSplitRecord(at) ? undefined : this.#loader.tryLoadBytes(position);
    this.#awaitedPosition = position;
    if (payload === undefined) return undefined;
    if (payload.length > INDEX_SPACING_BYTES) this.#addToCache(at, indexEntry(payload, position));
    return requireFound(changeAt(recordsIn(payload, position), index, update), at);
  }

  /** Like tryRead(), but waits for undecided positions, and indexes a split record if necessary. */
  *read(at: LogReference): Procedure<Update> {
    for (;;) {
      if (isSplitRecord(at) && !this.#cache.has(keyOf(at))) {
        this.#addToCache(
          at,
          requireFound(yield* indexSplitRecord(this.#loader, at.position, at.index), at),
        );
      }
      const update = this.tryRead(at);
      if (update !== undefined) return update;
      yield* this.#loader.wait(this.#awaitedPosition);
    }
  }

  /** Caches an offset index, and evicts the oldest ones if the cache is full. */
  #addToCache(at: LogReference, offsets: OffsetIndex): void {
    // A concurrent read may have cached it already.
    if (this.#cache.has(keyOf(at))) return;
    this.#cache.set(keyOf(at), offsets);
    this.#cacheSize += offsets.size + INDEX_OVERHEAD;
    for (const [key, { size }] of this.#cache) {
      if (this.#cacheSize <= CACHE_SIZE_MAX || this.#cache.size === 1) return;
      this.#cache.delete(key);
      this.#cacheSize -= size + INDEX_OVERHEAD;
    }
  }
}

/** Whether the update's record was too large for one entry, and was split into parts (large-record.ts). */
function isSplitRecord({ position, from }: LogReference): boolean {
  return from < position;
}

function keyOf(at: LogReference): Position | string {
  return isSplitRecord(at) ? `${at.position}:${at.index}` : at.position;
}

/** Returns `found`, or throws ERR_CORRUPT if nothing was found at the location. */
function requireFound<T>(found: T | undefined, { position, index, update }: LogReference): T {
  if (found !== undefined) return found;
  const text = `the log has no such change: position=${position}, index=${index}, update=${update}`;
  throw new TangoError('ERR_CORRUPT', text, { position });
}
