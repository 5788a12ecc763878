/** Waits until another thread appends. The wait does not keep the thread alive: see beginWait(). */
import type { ViewTable } from '../../shared-memory/view-table.ts';
import { nextTurn, unlessAborted } from './abort.ts';

/** The timeout of a wait. A writer may die after it has appended, but before it has notified the waiters. */
const LOOK_AGAIN_MS = 25;

export class Arrivals {
  readonly #table: ViewTable;
  readonly #lookAgainMs: number;
  /** The wait in progress, which all callers in this thread share. */
  #ring: Promise<void> | undefined;

  constructor(table: ViewTable, lookAgainMs = LOOK_AGAIN_MS) {
    this.#table = table;
    this.#lookAgainMs = lookAgainMs;
  }

  /**
   * Resolves when there may be new entries. The caller checks for them, and waits again if there are none.
   * Rejects with ERR_ABORTED, or with the error that `hasCome` throws.
   *
   * @param hasCome Returns whether new entries have already arrived.
   * @param news A mask of the streams to wait for (see ViewTable). Defaults to any append.
   */
  async next(hasCome: () => boolean, signal?: AbortSignal, news?: number): Promise<void> {
    // Register the wait BEFORE the check, so that any append after the check sends a notification.
    const heard = this.#table.prepareToWait(news);
    // Yield even then: a caller that always finds new entries must not monopolize the thread.
    if (hasCome()) return nextTurn();
    this.#ring ??= this.#wait(heard);
    return unlessAborted(this.#ring, signal);
  }

  async #wait(heard: number): Promise<void> {
    await this.#table.waitAsync(heard, this.#lookAgainMs);
    this.#ring = undefined;
  }
}
