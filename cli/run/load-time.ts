/** Tracks how long the load has run, excluding the pauses between rounds. */
import { setTimeout } from 'node:timers/promises';

/** How often the main thread checks whether the round should end. */
const WATCH_MS = 10;

export class LoadTime {
  readonly wholeMs: number;
  readonly #stop: AbortSignal;
  #beforeMs = 0;
  #startMs = 0;

  /** Aborting `stop` ends the load early. */
  constructor(seconds: number, stop: AbortSignal) {
    this.wholeMs = seconds * 1000;
    this.#stop = stop;
  }

  get elapsedMs(): number {
    const round = this.#startMs === 0 ? 0 : performance.now() - this.#startMs;
    return this.#beforeMs + round;
  }

  get isOver(): boolean {
    return this.#stop.aborted || this.elapsedMs >= this.wholeMs;
  }

  get stoppedEarly(): boolean {
    return this.elapsedMs < this.wholeMs;
  }

  begin(): void {
    this.#startMs = performance.now();
  }

  /** Polls `look`, and resolves when it returns true or the time is up. */
  async watch(look: () => boolean): Promise<void> {
    while (!look() && !this.isOver) await setTimeout(WATCH_MS);
  }

  end(): void {
    this.#beforeMs = this.elapsedMs;
    this.#startMs = 0;
  }
}
