/** Lets a thread sleep until the log changes. Neither class keeps the thread alive. */
import type { ViewTable } from '../../shared-memory/view-table.ts';

/** Notifies the listeners of one thread when any thread appends. They share one wait. */
export class Arrivals {
  readonly #table: ViewTable;
  readonly #listeners = new Set<() => void>();
  #isWaiting = false;
  #hasEnded = false;

  constructor(table: ViewTable) {
    this.#table = table;
  }

  /**
   * Calls `listener` once, when there may be new entries. Check for entries once more AFTER this call. The
   * caller also needs a timer, because a writer may die before it has notified the waiters. Returns false,
   * and does nothing, after end().
   *
   * @param wakeMask A mask of the streams to wait for (see ViewTable). Defaults to any append.
   */
  readonly listen = (listener: () => void, wakeMask?: number): boolean => {
    if (this.#hasEnded) return false;
    const wakeCount = this.#table.prepareToWait(wakeMask);
    this.#listeners.add(listener);
    if (!this.#isWaiting) void this.#wait(wakeCount);
    return true;
  };

  /** Calls the listeners, and ends this and all later waits, which would retain the log's memory. */
  end(): void {
    this.#hasEnded = true;
    if (!this.#isWaiting) return;
    this.#table.prepareToWait();
    this.#table.wakeWaiters();
  }

  async #wait(wakeCount: number): Promise<void> {
    this.#isWaiting = true;
    await this.#table.waitAsync(wakeCount, Infinity);
    this.#isWaiting = false;
    const listeners = [...this.#listeners];
    this.#listeners.clear();
    for (const listener of listeners) listener();
  }
}

/** The number of rounds without a change after which periodic work has nothing left to do. */
const QUIET_ROUNDS = 5;

/** Decides when periodic work slows down, and restores its pace as soon as something changes. */
export class Dormancy {
  readonly #listen: (onChange: () => void) => boolean;
  readonly #onWake: () => void;
  #state: unknown;
  #quietRounds = 0;
  /** Read-only outside this class. */
  isDormant = false;

  /**
   * @param listen Arranges a call of `onChange` at the next change. Returns false if that is not possible.
   * @param onWake Called at the first change while the work is dormant.
   */
  constructor(listen: (onChange: () => void) => boolean, onWake: () => void) {
    this.#listen = listen;
    this.#onWake = onWake;
  }

  /**
   * Call it once per round. Returns true if the next round can wait for a change or a long timer.
   * @param state A value that differs after every change, or undefined if there is unfinished work.
   */
  onRound(state: unknown): boolean {
    if (state === undefined || state !== this.#state) {
      this.#state = state;
      this.#quietRounds = 0;
      this.isDormant = false;
    } else if (++this.#quietRounds >= QUIET_ROUNDS) {
      // Listen one round BEFORE slowing down, so that the next round finds a change that came just earlier.
      if (this.#quietRounds > QUIET_ROUNDS) this.isDormant = true;
      else if (!this.#listen(this.#onChange)) this.#quietRounds = 0;
    }
    return this.isDormant;
  }

  readonly #onChange = (): void => {
    const wasDormant = this.isDormant;
    this.#quietRounds = 0;
    this.isDormant = false;
    if (wasDormant) this.#onWake();
  };
}
