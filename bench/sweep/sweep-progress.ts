/**
 * Shows the progress of a sweep. On a terminal it updates one line, and otherwise it prints one line per
 * trial.
 *
 *   trial 7 of 40, 1 min 12 s left: clients=2 window=16, repeat 1
 */
import { Progress, type ProgressStream } from '../../common/text/progress.ts';

export class SweepProgress implements Disposable {
  readonly #stream: ProgressStream;
  readonly #trials: number;
  readonly #itemName: string;
  readonly #clock: () => number;
  readonly #startMs: number;
  #begun = 0;
  #label = '';
  #trialStartMs = 0;
  #live: Progress | undefined;

  constructor(
    stream: ProgressStream,
    trials: number,
    clock: () => number = () => performance.now(),
    itemName = 'trial',
  ) {
    this.#stream = stream;
    this.#trials = trials;
    this.#clock = clock;
    this.#itemName = itemName;
    this.#startMs = clock();
  }

  begin(label: string): void {
    this.#begun++;
    this.#label = label;
    this.#trialStartMs = this.#clock();
    if (!this.#stream.isTTY) this.#stream.write(`${this.#line()}\n`);
    else this.#live ??= new Progress(this.#stream, () => this.#line());
  }

  /** Prints a message that the progress line does not overwrite. */
  print(sentence: string): void {
    this[Symbol.dispose]();
    this.#stream.write(`${sentence}\n`);
  }

  /** Clears the progress line. */
  [Symbol.dispose](): void {
    this.#live?.stop();
    this.#live = undefined;
  }

  #line(): string {
    return `${this.#itemName} ${this.#begun} of ${this.#trials}${this.#timeLeft()}: ${this.#label}`;
  }

  /**
   * Estimates the remaining time from the finished trials. Returns an empty string during the first trial.
   */
  #timeLeft(): string {
    const done = this.#begun - 1;
    if (done === 0) return '';
    const msPerTrial = (this.#trialStartMs - this.#startMs) / done;
    const currentTrialMs = Math.min(this.#clock() - this.#trialStartMs, msPerTrial);
    return `, ${describeTime(msPerTrial * (this.#trials - done) - currentTrialMs)} left`;
  }
}

/** Formats a duration as `42 s`, `1 min 12 s` or `2 h 5 min`. */
function describeTime(ms: number): string {
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 60) return `${seconds} s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes} min ${seconds % 60} s`;
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
}
