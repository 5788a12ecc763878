/**
 * The positions that this thread needs, and that no thread may trim: for example the snapshot of a running
 * transaction, or the entries that it must play to learn the outcome of its change. Only the lowest hold is
 * published, to the other threads of this process (view-table.ts).
 */
import type { ThreadIndex, ThreadTable } from '../../../shared-memory/thread-table.ts';
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import type { ViewTable } from '../../../shared-memory/view-table.ts';
import type { Position } from '../records/log.ts';

export class Holds {
  readonly #table: ViewTable;
  readonly #thread: ThreadIndex;
  /** The lowest hold, or undefined if nothing is held. */
  #lowest: Position | undefined;
  /** All other holds. There are usually none. */
  readonly #others: Position[] = [];

  constructor(table: ViewTable, thread: ThreadIndex) {
    this.#table = table;
    this.#thread = thread;
    table.release(thread);
  }

  get isEmpty(): boolean {
    return this.#lowest === undefined;
  }

  /** The lowest position that this thread holds. */
  get lowest(): Position | undefined {
    return this.#lowest;
  }

  /** Returns the lowest position that any live thread of this process holds, or Infinity. */
  lowestOfAll(threads: ThreadTable): Position {
    const isAlive = (thread: ThreadIndex): boolean => threads.state(thread) === ThreadState.ALIVE;
    return this.#table.lowestHold(threads.count, isAlive);
  }

  /** Holds `position`. Place the hold FIRST, then check that the position is not trimmed, then rely on it. */
  hold(position: Position): void {
    const lowest = this.#lowest;
    if (lowest !== undefined) {
      this.#others.push(Math.max(position, lowest));
      if (position >= lowest) return;
    }
    this.#table.hold(this.#thread, (this.#lowest = position));
  }

  /** Releases a hold. Call it exactly once for each hold(position). */
  release(position: Position): void {
    const others = this.#others;
    if (others.length === 0) {
      this.#lowest = undefined;
      return this.#table.release(this.#thread);
    }
    // Holds are usually released in reverse order, which leaves the lowest hold unchanged.
    if (others[others.length - 1] === position) return void others.pop();
    const isLowest = position === this.#lowest;
    const leaving = isLowest ? Math.min(...others) : position;
    others.splice(others.indexOf(leaving), 1);
    if (isLowest) this.#table.hold(this.#thread, (this.#lowest = leaving));
  }
}
