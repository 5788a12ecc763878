/** Plays the log while calls in this thread wait for news from apply(): there may be no reads that do it. */
import { apart } from '../../shared-memory/real-time.ts';

/** Plays the log until `look`, which is called each time the view has caught up, returns true. */
export type PlayUntil = (look: () => true | undefined) => Promise<unknown>;

/** Base class for a collection of waiting calls. It runs one playback loop while any call waits. */
export abstract class PlayedWaits {
  readonly #playUntil: PlayUntil;
  #isPlaying = false;

  constructor(playUntil: PlayUntil) {
    this.#playUntil = playUntil;
  }

  protected abstract isWaitedFor(): boolean;

  /** Nothing more will be told. */
  protected abstract fail(error: unknown): void;

  /** Call AFTER a wait has begun. */
  play(): void {
    if (this.#isPlaying) return;
    this.#isPlaying = true;
    // Outside the first caller's context, since it goes on for later ones.
    void apart(() => this.#play());
  }

  async #play(): Promise<void> {
    // Not within the body of a transaction, where nothing can wait.
    await null;
    try {
      await this.#playUntil(() => {
        this.#isPlaying = this.isWaitedFor();
        return this.#isPlaying ? undefined : true;
      });
    } catch (error) {
      this.#isPlaying = false;
      this.fail(error);
    }
  }
}
