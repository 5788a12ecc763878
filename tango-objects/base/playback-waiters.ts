/**
 * Keeps a view playing the log while calls in this thread wait for apply() to wake them. A view normally
 * catches up when it is read, and a waiting thread may not be reading.
 */
import { inRootContext } from '../../shared-memory/real-time.ts';

/** Plays the log, and calls `check` each time the view has caught up. Resolves when `check` returns true. */
export type PlayUntil = (check: () => true | undefined) => Promise<unknown>;

/** Base class for a collection of waiting calls. It runs one playback loop while any call waits. */
export abstract class PlaybackWaiters {
  readonly #playUntil: PlayUntil;
  #isPlaying = false;

  constructor(playUntil: PlayUntil) {
    this.#playUntil = playUntil;
  }

  protected abstract hasWaiters(): boolean;

  /** Rejects all waiting calls, because playback has failed and nothing will wake them. */
  protected abstract fail(error: unknown): void;

  /** Starts the playback loop unless it is running. Call it AFTER registering a waiter. */
  play(): void {
    if (this.#isPlaying) return;
    this.#isPlaying = true;
    // Leave the first caller's async context, because the loop also serves later callers.
    void inRootContext(() => this.#play());
  }

  async #play(): Promise<void> {
    // Defer the start: the caller may be in a transaction function, where waiting is not allowed.
    await null;
    let hasEnded = false;
    try {
      await this.#playUntil(() => {
        this.#isPlaying = this.hasWaiters();
        hasEnded = !this.#isPlaying;
        return hasEnded || undefined;
      });
    } catch (error) {
      // After the end, a new waiter may have started another loop.
      if (hasEnded) return;
      this.#isPlaying = false;
      this.fail(error);
    }
  }
}
