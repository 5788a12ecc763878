/**
 * Wakes the threads that wait for entries when another process writes to the store. Only a waiting thread
 * watches the file, and only for one event at a time, so a process that waits for nothing is never woken.
 */
import {
  clearTimeout,
  performance,
  setTimeout,
  type Timer,
} from '../../shared-memory/real-time.ts';
import type { ViewTable } from '../../shared-memory/view-table.ts';
import type { StoreAccess } from './store-access.ts';

/** If a check leaves threads waiting, an event within this time is handled only after a pause this long. */
const PAUSE_MS = 1;
/** The polling interval if the file cannot be watched, for example because the user has too many watches. */
const POLL_MS = 4;

export class StoreWatcher {
  readonly #access: StoreAccess;
  readonly #views: ViewTable;
  readonly #trySync: () => boolean;
  /** Ends the watch in progress. */
  #stop: (() => void) | undefined;
  #timer: Timer | undefined;
  #uselessEventMs = Number.NEGATIVE_INFINITY;

  constructor(access: StoreAccess, views: ViewTable, trySync: () => boolean) {
    this.#access = access;
    this.#views = views;
    this.#trySync = trySync;
  }

  /**
   * Call it BEFORE the last check for new entries. Any later write makes this thread follow the file, as long
   * as a thread of this process is waiting.
   */
  watch(): void {
    if (this.#stop !== undefined || this.#timer !== undefined) return;
    this.#stop = this.#access.watch(this.#onEvent);
    if (this.#stop === undefined) this.#timer = setTimeout(this.#follow, POLL_MS).unref();
  }

  close(): void {
    this.#stop?.();
    clearTimeout(this.#timer);
    this.#stop = this.#timer = undefined;
  }

  readonly #onEvent = (): void => {
    this.close();
    if (performance.now() - this.#uselessEventMs >= PAUSE_MS) this.#follow();
    else this.#timer = setTimeout(this.#follow, PAUSE_MS).unref();
  };

  readonly #follow = (): void => {
    this.#timer = undefined;
    if (!this.#views.hasWaiters) return;
    this.watch();
    let isAtEnd = false;
    try {
      isAtEnd = this.#trySync();
    } catch {
      // The waiting threads meet the same error once they are awake.
    }
    if (!isAtEnd) this.#views.wakeWaiters();
    if (this.#views.hasWaiters) this.#uselessEventMs = performance.now();
  };
}
