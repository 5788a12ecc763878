/**
 * A shared cache of verdicts, that is, of whether commit records committed or aborted. It saves a thread from
 * playing all the entries on which a verdict depends. A verdict follows from the log alone, so all threads
 * compute the same result, and a missing verdict can be recomputed.
 *
 *   slot of an entry (position mod SLOTS):  position + 1 (43 bits) · one bit per record (10 bits)
 *
 * A slot is one 64-bit word that holds a safe integer, so a reader always sees the two parts together.
 */
import { LONG_BYTES, loadLong, storeLong } from './words.ts';

const SLOTS = 2 ** 16;
/** Only this many leading records of an entry have their verdicts cached. */
const RECORDS = 10;
const RECORDS_FACTOR = 2 ** RECORDS;
/** Higher positions are not cached, because a slot would exceed the 53 bits of a safe integer. */
const POSITIONS_MAX = 2 ** 43 - 1;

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
    if (index >= RECORDS || this.#longs.length === 0) return undefined;
    const slot = loadLong(this.#longs, position % this.#longs.length);
    if (Math.floor(slot / RECORDS_FACTOR) !== position + 1) return undefined;
    return ((slot % RECORDS_FACTOR) & (1 << index)) !== 0;
  }

  /** Stores the verdicts of an entry's first RECORDS records, unless the slot holds this or a newer entry. */
  put(position: number, committed: readonly boolean[]): void {
    if (position >= POSITIONS_MAX || this.#longs.length === 0) return;
    const at = position % this.#longs.length;
    // No compareExchange is needed. If two threads race, the lost verdicts are recomputed later.
    if (Math.floor(loadLong(this.#longs, at) / RECORDS_FACTOR) >= position + 1) return;
    let bits = 0;
    const count = Math.min(committed.length, RECORDS);
    for (let i = 0; i < count; i++) if (committed[i]) bits |= 1 << i;
    storeLong(this.#longs, at, (position + 1) * RECORDS_FACTOR + bits);
  }
}
