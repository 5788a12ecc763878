/**
 * Handles expiry for one read of many map entries. The read uses a single timestamp, skips the entries that
 * are due at that time, and reports them for deletion.
 */
import type { DueEntry, MapExpiry } from './map-expiry.ts';
import type { RangeCursor } from './range-cursor.ts';
import { type Cursor, TIMELESS } from './versioned-entries.ts';

/** The most due entries that one read deletes, outside and inside a transaction. The sweep does the rest. */
const FOUND_MAX = 128;
const FOUND_IN_BODY_MAX = 1024;

export class MapMoment<K> {
  readonly #expiry: MapExpiry<K> | undefined;
  readonly #now: number;
  /** The entries found due since the last report(). */
  #due: DueEntry<K>[] = [];
  #room: number;

  /** If `expiry` is undefined, no entry is due. */
  constructor(expiry: MapExpiry<K> | undefined) {
    this.#expiry = expiry;
    this.#now = expiry === undefined ? TIMELESS : expiry.time.now();
    this.#room = expiry?.time.body === undefined ? FOUND_MAX : FOUND_IN_BODY_MAX;
  }

  /** Returns true if the entry is due and must be skipped, and records it for report(). */
  hides(key: K, deadline: number): boolean {
    if (deadline > this.#now) return false;
    if (this.#room > 0) {
      this.#room--;
      this.#due.push([key, deadline]);
    }
    return true;
  }

  /** Moves the cursor to the next entry that is not due. Returns false if there is no such entry. */
  advance(cursor: Cursor<K, unknown>): boolean {
    while (cursor.advance(this.#room > 0 ? TIMELESS : this.#now)) {
      if (cursor.deadline > this.#now) return true;
      this.hides(cursor.key, cursor.deadline);
    }
    return false;
  }

  /** Skips `count` entries, not counting the entries that are due. */
  passLive(cursor: RangeCursor<K, unknown>, count: number): void {
    for (let rest = count; rest > 0 && this.advance(cursor); ) {
      rest = cursor.pass(rest - 1, this.#now, (key, deadline) => this.hides(key, deadline));
    }
  }

  /**
   * Expires the recorded entries. Call it AFTER reading the view, because it may change the view, and
   * BEFORE returning the result to the caller.
   */
  report(): void {
    if (this.#due.length === 0) return;
    const due = this.#due;
    this.#due = [];
    this.#expiry?.expire(due, this.#room === 0);
  }
}
