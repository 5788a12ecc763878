/**
 * Handles expiry for one read of many map entries. The read uses a single timestamp, skips the entries that
 * are due at that time, and reports them for deletion. map-expiry.ts defines "due" and "expired".
 */
import type { DueEntry, MapExpiry } from './map-expiry.ts';
import type { QueryCursor } from './ranked-cursor.ts';
import { BEFORE_ALL_DEADLINES, type Cursor } from './versioned-entries.ts';

/** How many due entries one read may delete, outside and inside a transaction. The sweep deletes the rest. */
const EXPIRED_PER_READ_MAX = 128;
const EXPIRED_PER_TRANSACTION_READ_MAX = 1024;

export class ExpiryScan<K> {
  readonly #expiry: MapExpiry<K> | undefined;
  readonly #now: number;
  /** The entries found due since the last expireSkipped(). */
  #due: DueEntry<K>[] = [];
  /** How many more due entries this read may record for deletion. */
  #remaining: number;

  /** If `expiry` is undefined, no entry is due. */
  constructor(expiry: MapExpiry<K> | undefined) {
    this.#expiry = expiry;
    this.#now = expiry === undefined ? BEFORE_ALL_DEADLINES : expiry.time.now();
    this.#remaining =
      expiry?.time.body === undefined ? EXPIRED_PER_READ_MAX : EXPIRED_PER_TRANSACTION_READ_MAX;
  }

  /** Returns true if the entry is due and must be skipped, and records it unless the limit is reached. */
  skipIfDue(key: K, deadline: number): boolean {
    if (deadline > this.#now) return false;
    if (this.#remaining > 0) {
      this.#remaining--;
      this.#due.push([key, deadline]);
    }
    return true;
  }

  /** Moves the cursor to the next entry that is not due. Returns false if there is no such entry. */
  advance(cursor: Cursor<K, unknown>): boolean {
    // Once no more entries can be recorded, let the cursor skip the due entries, which is faster.
    while (cursor.advance(this.#remaining > 0 ? BEFORE_ALL_DEADLINES : this.#now)) {
      if (cursor.deadline > this.#now) return true;
      this.skipIfDue(cursor.key, cursor.deadline);
    }
    return false;
  }

  /** Skips `count` entries, not counting the entries that are due. */
  skipLive(cursor: QueryCursor<K, unknown>, count: number): void {
    for (let rest = count; rest > 0 && this.advance(cursor); ) {
      rest = cursor.skip(rest - 1, this.#now, (key, deadline) => this.skipIfDue(key, deadline));
    }
  }

  /**
   * Expires the recorded entries. Call it AFTER reading the view, because it may change the view, and
   * BEFORE returning the result to the caller.
   */
  expireSkipped(): void {
    if (this.#due.length === 0) return;
    const due = this.#due;
    this.#due = [];
    this.#expiry?.expire(due, this.#remaining === 0);
  }
}
