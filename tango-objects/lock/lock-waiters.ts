/**
 * This thread's requests that wait for a lock. There may be thousands, so a release wakes only the new
 * holder. All are woken only if the thread's session ends or the view is restored from a checkpoint.
 */
import { unlessAborted } from '../../runtime/log/abort.ts';
import { beginWait } from '../../runtime/log/endless-waits.ts';
import { PlaybackWaiters } from '../base/playback-waiters.ts';

interface Waiter {
  readonly wake: () => void;
  readonly fail: (error: unknown) => void;
}

export class LockWaiters extends PlaybackWaiters {
  /** The waiters, by request number. */
  readonly #waiting = new Map<number, Waiter>();
  /**
   * Resolves when the request's state may have changed. The caller then checks it, and waits again if
   * necessary. Rejects with ERR_ABORTED if `signal` is aborted.
   */
  async next(request: number, signal: AbortSignal | undefined): Promise<void> {
    const endWait = beginWait(signal);
    const woken = new Promise<void>((wake, fail) => {
      this.#waiting.set(request, { wake, fail });
    });
    this.play();
    try {
      await unlessAborted(woken, signal);
    } finally {
      this.#waiting.delete(request);
      endWait();
    }
  }

  wake(request: number): void {
    this.#waiting.get(request)?.wake();
  }

  wakeAll(): void {
    for (const { wake } of this.#waiting.values()) wake();
  }

  protected hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  protected fail(error: unknown): void {
    for (const { fail } of this.#waiting.values()) fail(error);
    this.#waiting.clear();
  }
}
