/**
 * Requests that wait for their lock. A release wakes one of them, and other changes none: there may be
 * thousands.
 */
import { unlessAborted } from '../../runtime/log/abort.ts';
import { beginWait } from '../../runtime/log/endless-waits.ts';
import { PlayedWaits } from '../base/played-waits.ts';

interface Waiter {
  readonly wake: () => void;
  readonly fail: (error: unknown) => void;
}

export class LockWaits extends PlayedWaits {
  /** By the number of the request. */
  readonly #waiting = new Map<number, Waiter>();
  /** Resolves when there may be news of the request: look, and wait again. Rejects with ERR_ABORTED. */
  async next(request: number, signal: AbortSignal | undefined): Promise<void> {
    const endWait = beginWait(signal);
    const told = new Promise<void>((wake, fail) => {
      this.#waiting.set(request, { wake, fail });
    });
    this.play();
    try {
      await unlessAborted(told, signal);
    } finally {
      this.#waiting.delete(request);
      endWait();
    }
  }

  tell(request: number): void {
    this.#waiting.get(request)?.wake();
  }

  tellAll(): void {
    for (const { wake } of this.#waiting.values()) wake();
  }

  protected isWaitedFor(): boolean {
    return this.#waiting.size > 0;
  }

  protected fail(error: unknown): void {
    for (const { fail } of this.#waiting.values()) fail(error);
    this.#waiting.clear();
  }
}
