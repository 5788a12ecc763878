/**
 * Decides how far a process applies the trims of a log that other processes share. Holds and pins exist only
 * in the memory of their own process, so each process defers the trims that would remove its held or pinned
 * positions.
 */
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Position } from '../log/log-entry.ts';
import { Queue } from '../log/queue.ts';

/** Pins are ignored once the log fills this share of its capacity, as in a log of one process. */
const PINNED_SHARE_MAX = 7 / 8;

export class PendingTrims {
  /**
   * The highest trim position so far. A trim removes the entries below its position. Read-only outside this
   * class.
   */
  end: Position = 0;
  readonly #client: LogAccess;
  /** The trims that a pin still prevents, in ascending order. */
  readonly #pending = new Queue<Position>();
  #unpinnedEnd: Position = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  add(position: Position): void {
    if (position <= this.end) return;
    this.end = position;
    this.#pending.add(position);
  }

  /**
   * Returns the highest trim position at or below the lowest pin, or `end` if the log is nearly full. The log
   * must not be trimmed to the pin itself, because commits above the pin may depend on entries below it.
   */
  unpinnedEnd(): Position {
    const { memory, space } = this.#client;
    const pending = this.#pending;
    if (pending.first === undefined) return this.#unpinnedEnd;
    const isFull = space.used() > PINNED_SHARE_MAX * space.capacity();
    const pin = isFull ? Infinity : memory.views.lowestPin(memory.threads.count, this.#isAlive);
    for (let next = pending.first; next !== undefined && next <= pin; next = pending.first) {
      this.#unpinnedEnd = Math.max(this.#unpinnedEnd, next);
      pending.take();
    }
    return this.#unpinnedEnd;
  }

  /** Lets the trims so far take effect regardless of pins. */
  ignorePins(): void {
    this.#unpinnedEnd = this.end;
  }

  /** Returns the lowest position that a live thread of this process holds, or Infinity. */
  readonly lowestHold = (): Position => {
    const { views, threads } = this.#client.memory;
    return views.lowestHold(threads.count, this.#isAlive);
  };

  readonly #isAlive = (thread: number): boolean =>
    this.#client.memory.threads.state(thread) === ThreadState.ALIVE;
}
