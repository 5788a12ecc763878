/**
 * The positions that this thread needs, which must not be trimmed: the snapshot of a running transaction, and
 * the place from which it looks for an entry of its own. Others see only the lowest one (view-table.ts).
 */
import type { ThreadIndex, ThreadTable } from '../../../shared-memory/thread-table.ts';
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import type { ViewTable } from '../../../shared-memory/view-table.ts';
import type { Position } from '../records/log.ts';

export class Holds {
  readonly #table: ViewTable;
  readonly #thread: ThreadIndex;
  /** undefined: nothing is held. */
  #lowest: Position | undefined;
  /** Usually there are none. */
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

  /** The lowest position that any living thread needs; Infinity: none. */
  lowestOfAll(threads: ThreadTable): Position {
    const lives = (thread: ThreadIndex): boolean => threads.state(thread) === ThreadState.ALIVE;
    return this.#table.lowestHold(threads.count, lives);
  }

  /** Announce FIRST, then look whether a trim has passed it, then rely on it. */
  hold(position: Position): void {
    const lowest = this.#lowest;
    if (lowest !== undefined) {
      this.#others.push(Math.max(position, lowest));
      if (position >= lowest) return;
    }
    this.#table.hold(this.#thread, (this.#lowest = position));
  }

  /** Once for each hold(position). */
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
