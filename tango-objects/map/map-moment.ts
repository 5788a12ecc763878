/** One read of many entries of a map: it has one time, leaves out what is due then, and has that deleted. */
import type { DueEntry, MapExpiry } from './map-expiry.ts';
import type { RangeCursor } from './range-cursor.ts';
import { type Cursor, TIMELESS } from './versioned-entries.ts';

/** A read that meets a backlog leaves the rest of it to the sweep. */
const FOUND_MAX = 128;
const FOUND_IN_BODY_MAX = 1024;

export class MapMoment<K> {
  readonly #expiry: MapExpiry<K> | undefined;
  readonly #now: number;
  /** Found due since the last report(). */
  #due: DueEntry<K>[] = [];
  #room: number;

  /** Without `expiry` nothing is due. */
  constructor(expiry: MapExpiry<K> | undefined) {
    this.#expiry = expiry;
    this.#now = expiry === undefined ? TIMELESS : expiry.time.now();
    this.#room = expiry?.time.body === undefined ? FOUND_MAX : FOUND_IN_BODY_MAX;
  }

  /** Whether the entry is left out. */
  hides(key: K, deadline: number): boolean {
    if (deadline > this.#now) return false;
    if (this.#room > 0) {
      this.#room--;
      this.#due.push([key, deadline]);
    }
    return true;
  }

  /** Moves the cursor to the next entry that is not left out. False: there is none. */
  advance(cursor: Cursor<K, unknown>): boolean {
    while (cursor.advance(this.#room > 0 ? TIMELESS : this.#now)) {
      if (cursor.deadline > this.#now) return true;
      this.hides(cursor.key, cursor.deadline);
    }
    return false;
  }

  /** Passes `count` entries that are not left out. */
  passLive(cursor: RangeCursor<K, unknown>, count: number): void {
    for (let rest = count; rest > 0 && this.advance(cursor); ) {
      rest = cursor.pass(rest - 1, this.#now, (key, deadline) => this.hides(key, deadline));
    }
  }

  /** Call AFTER the view was read, since this may change it, and BEFORE the caller gets the result. */
  report(): void {
    if (this.#due.length === 0) return;
    const due = this.#due;
    this.#due = [];
    this.#expiry?.expire(due, this.#room === 0);
  }
}
