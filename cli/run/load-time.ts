/** Tracks how long the load has run, excluding the pauses between rounds. */
import { setTimeout } from 'node:timers/promises';

/** How often the main thread checks whether the round should end. */
const POLL_MS = 10;

export class LoadTime {
  readonly totalMs: number;
  readonly #stop: AbortSignal;
  #beforeMs = 0;
  #startMs = 0;

  /** Aborting `stop` ends the load early. */
  constructor(seconds: number, stop: AbortSignal) {
    this.totalMs = seconds * 1000;
    this.#stop = stop;
  }

  get elapsedMs(): number {
    const round = this.#startMs === 0 ? 0 : performance.now() - this.#startMs;
    return this.#beforeMs + round;
  }

  get isOver(): boolean {
    return this.#stop.aborted || this.elapsedMs >= this.totalMs;
  }

  get stoppedEarly(): boolean {
    return this.elapsedMs < this.totalMs;
  }

  begin(): void {
    this.#startMs = performance.now();
  }

  /** Polls `shouldEnd`, and resolves when it returns true or the time is up. */
  async waitForEnd(shouldEnd: () => boolean): Promise<void> {
    while (!shouldEnd() && !this.isOver) await setTimeout(POLL_MS);
  }

  end(): void {
    this.#beforeMs = this.elapsedMs;
    this.#startMs = 0;
  }
}
