/** Waits for what other threads append, without polling. It keeps no thread alive: see beginWait(). */
import type { ViewTable } from '../../shared-memory/view-table.ts';
import { nextTurn, unlessAborted } from './abort.ts';

/** A thread that has appended something may die before it rings. */
const LOOK_AGAIN_MS = 25;

export class Arrivals {
  readonly #table: ViewTable;
  readonly #lookAgainMs: number;
  /** The wait under way, shared by all callers of this thread. */
  #ring: Promise<void> | undefined;

  constructor(table: ViewTable, lookAgainMs = LOOK_AGAIN_MS) {
    this.#table = table;
    this.#lookAgainMs = lookAgainMs;
  }

  /**
   * Settles when there may be news: look, and wait again. `hasCome`: whether there is some already.
   * `news`: see ViewTable; default: any. Rejects with ERR_ABORTED, and what `hasCome` throws.
   */
  async next(hasCome: () => boolean, signal?: AbortSignal, news?: number): Promise<void> {
    // Announced BEFORE the look: a thread that appends after it rings.
    const heard = this.#table.prepareToWait(news);
    // A caller that always finds something new in the log must not monopolize the thread.
    if (hasCome()) return nextTurn();
    this.#ring ??= this.#wait(heard);
    return unlessAborted(this.#ring, signal);
  }

  async #wait(heard: number): Promise<void> {
    await this.#table.waitAsync(heard, this.#lookAgainMs);
    this.#ring = undefined;
  }
}
