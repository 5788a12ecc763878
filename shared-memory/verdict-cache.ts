/**
 * A shared cache of verdicts, that is, of whether commit records committed or aborted. It saves a thread from
 * playing all the entries on which a verdict depends. A verdict follows from the log alone, so all threads
 * compute the same result, and a missing verdict can be recomputed.
 *
 *   slot of an entry (position mod SLOTS):  position + 1 (42 bits) · IS_COUNT · verdicts (10 bits)
 *
 * The verdicts are one bit for each of the first records. If IS_COUNT is set, they are instead the number of
 * leading records that have committed, and all others have aborted. That describes any run of linked commits.
 *
 * A slot is one 64-bit word that holds a safe integer, so a reader always sees the two parts together.
 */
import { LONG_BYTES, loadLong, storeLong } from './words.ts';

const SLOTS = 2 ** 16;
/** Without IS_COUNT, only this many leading records of an entry have their verdicts cached. */
const RECORDS = 10;
const IS_COUNT = 2 ** RECORDS;
const RECORDS_FACTOR = 2 * IS_COUNT;
/** Higher positions are not cached, because a slot would exceed the 53 bits of a safe integer. */
const POSITIONS_MAX = 2 ** 42 - 1;

export function allocateVerdicts(): SharedArrayBuffer {
  return new SharedArrayBuffer(SLOTS * LONG_BYTES);
}

/** An accessor for the cache. With an empty buffer, nothing is cached. */
export class VerdictCache {
  readonly #longs: BigInt64Array;

  constructor(buffer: SharedArrayBuffer) {
    this.#longs = new BigInt64Array(buffer);
  }

  /**
   * Returns whether record `index` of the entry at `position` committed, or undefined if it is not cached.
   */
  get(position: number, index: number): boolean | undefined {
    if (this.#longs.length === 0) return undefined;
    const slot = loadLong(this.#longs, position % this.#longs.length);
    if (Math.floor(slot / RECORDS_FACTOR) !== position + 1) return undefined;
    const bits = slot % RECORDS_FACTOR;
    if (bits >= IS_COUNT) return index < bits - IS_COUNT;
    return index < RECORDS ? (bits & (1 << index)) !== 0 : undefined;
  }

  /** Stores the verdicts of an entry's records, unless the slot holds this or a newer entry. */
  put(position: number, committed: readonly boolean[]): void {
    if (position >= POSITIONS_MAX || this.#longs.length === 0) return;
    const at = position % this.#longs.length;
    // No compareExchange is needed. If two threads race, the lost verdicts are recomputed later.
    if (Math.floor(loadLong(this.#longs, at) / RECORDS_FACTOR) >= position + 1) return;
    let bits = 0;
    const count = Math.min(committed.length, RECORDS);
    for (let i = 0; i < count; i++) if (committed[i]) bits |= 1 << i;
    const leading = committed.lastIndexOf(true) + 1;
    const firstAborted = committed.indexOf(false);
    const isPrefix = firstAborted < 0 || firstAborted === leading;
    if (committed.length > RECORDS && isPrefix && leading < IS_COUNT) bits = IS_COUNT + leading;
    storeLong(this.#longs, at, (position + 1) * RECORDS_FACTOR + bits);
  }
}
