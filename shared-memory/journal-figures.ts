/** What the journal has done for a log. The thread with the pen writes it, for the stats of all threads. */
import { JOURNAL_FIGURES_OFFSET } from './sequencer-layout.ts';

const [SYNCS, BYTES, SLOWEST_MS, FILE_BYTES, LACKS_END, TOLD_EARLY] = [0, 1, 2, 3, 4, 5];
const [LAST_MS, COUNT] = [6, 7];

export class JournalFigures {
  readonly #figures: Float64Array;

  /** `buffer` is that of the sequencer. */
  constructor(buffer: SharedArrayBuffer) {
    this.#figures = new Float64Array(buffer, JOURNAL_FIGURES_OFFSET, COUNT);
  }

  /** BEFORE the journal has a thread. */
  opened(fileBytes: number): void {
    this.#figures[FILE_BYTES] = fileBytes;
  }

  /** A batch of `bytes` was on the disk after `ms`; the file has `fileBytes`. */
  synced(bytes: number, ms: number, fileBytes: number): void {
    this.#figures[SYNCS]++;
    this.#figures[BYTES] += bytes;
    this.#figures[LAST_MS] = ms;
    this.#figures[SLOWEST_MS] = Math.max(this.#figures[SLOWEST_MS], ms);
    this.#figures[FILE_BYTES] = fileBytes;
  }

  /** The log is closed, and the disk lacks its end. `reason`: DISK_FULL or DISK_FAILED. */
  lacksEnd(reason: number): void {
    this.#figures[LACKS_END] = reason;
  }

  /** Any thread, BEFORE its first change that does not wait for the disk. */
  toldEarly(): void {
    this.#figures[TOLD_EARLY] = 1;
  }

  /** Whether the disk may lack changes that were acknowledged. */
  get mayLag(): boolean {
    return this.#figures[TOLD_EARLY] !== 0;
  }

  /** The reason, or 0. */
  get whyEndIsLacking(): number {
    return this.#figures[LACKS_END];
  }

  get syncs(): number {
    return this.#figures[SYNCS];
  }

  get bytes(): number {
    return this.#figures[BYTES];
  }

  get lastMs(): number {
    return this.#figures[LAST_MS];
  }

  get slowestMs(): number {
    return this.#figures[SLOWEST_MS];
  }

  get fileBytes(): number {
    return this.#figures[FILE_BYTES];
  }
}
