/** Tracks how long the load has run, excluding the pauses between rounds. */
import { setTimeout } from 'node:timers/promises';

/** How often the main thread checks whether the round should end. */
const POLL_MS = 10;

export class LoadTime {
  readonly totalMs: number;
  readonly #stop: AbortSignal;
  #earlierRoundsMs = 0;
  /** When the current round began, or 0 between rounds. */
  #roundStartMs = 0;

  /** Aborting `stop` ends the load early. */
  constructor(seconds: number, stop: AbortSignal) {
    this.totalMs = seconds * 1000;
    this.#stop = stop;
  }

  get elapsedMs(): number {
    const round = this.#roundStartMs === 0 ? 0 : performance.now() - this.#roundStartMs;
    return this.#earlierRoundsMs + round;
  }

  get isOver(): boolean {
    return this.#stop.aborted || this.elapsedMs >= this.totalMs;
  }

  get stoppedEarly(): boolean {
    return this.elapsedMs < this.totalMs;
  }

  begin(): void {
    this.#roundStartMs = performance.now();
  }

  /** Polls `shouldEnd`, and resolves when it returns true, the time is up or `stop` is aborted. */
  async waitForEnd(shouldEnd: () => boolean): Promise<void> {
    while (!shouldEnd() && !this.isOver) await setTimeout(POLL_MS);
  }

  end(): void {
    this.#earlierRoundsMs = this.elapsedMs;
    this.#roundStartMs = 0;
  }
}
