/**
 * Waits until another thread appends. The wait does not keep the thread alive; callers use beginWait() in
 * endless-waits.ts for that.
 */

import type { ViewTable } from '../../shared-memory/view-table.ts';
import { unlessAborted, yieldToEventLoop } from './abort.ts';
import type { SharedStoreCalls } from './log-access.ts';

/** The timeout of a wait. A writer may die after it has appended, but before it has notified the waiters. */
const RECHECK_MS = 25;

export class Arrivals {
  readonly #table: ViewTable;
  readonly #recheckMs: number;
  readonly #sharedStore: SharedStoreCalls | undefined;
  readonly #checkDisk: (() => void) | undefined;
  /** The wait in progress, which all callers in this thread share. */
  #pendingWait: Promise<void> | undefined;

  /** @param checkDisk Throws if the disk has failed, after which a wait would never end. */
  constructor(
    table: ViewTable,
    recheckMs = RECHECK_MS,
    sharedStore?: SharedStoreCalls,
    checkDisk?: () => void,
  ) {
    this.#checkDisk = checkDisk;
    this.#sharedStore = sharedStore;
    this.#table = table;
    this.#recheckMs = recheckMs;
  }

  /**
   * Resolves when there may be new entries. The caller checks for them, and waits again if there are none.
   * Rejects with ERR_ABORTED if the signal is aborted during the wait, or with the error that `hasArrived`
   * or `checkDisk` throws.
   *
   * @param hasArrived Returns whether new entries have already arrived.
   * @param wakeMask A mask of the streams to wait for (see ViewTable). Defaults to any append.
   */
  async next(hasArrived: () => boolean, signal?: AbortSignal, wakeMask?: number): Promise<void> {
    // Register the wait BEFORE the check, so that any append after the check sends a notification.
    const wakeCount = this.#table.prepareToWait(wakeMask);
    this.#sharedStore?.watch();
    const isBehind = this.#sharedStore?.trySync() === false;
    // Yield even if entries have arrived: a caller that always finds new entries must not monopolize the
    // thread.
    if (hasArrived() || isBehind) return yieldToEventLoop();
    this.#checkDisk?.();
    this.#pendingWait ??= this.#wait(wakeCount);
    return unlessAborted(this.#pendingWait, signal);
  }

  async #wait(wakeCount: number): Promise<void> {
    await this.#table.waitAsync(wakeCount, this.#recheckMs);
    this.#pendingWait = undefined;
  }
}
