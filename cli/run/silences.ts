/**
 * Detects gaps in service: intervals in which no thread had an append acknowledged. The threads share a
 * ring buffer with one slot per time interval, and each acknowledgement marks its slot:
 *
 *   thread 0   | ||  |          | | |
 *   thread 1   |  || |  |         ||
 *   buffer     | ||| |  |·······| |||
 *
 * A mark holds the number of the buffer's current lap, so that marks from earlier laps are ignored.
 */

/** The shortest gap that is reported. Acknowledgements arrive in batches, so shorter gaps are meaningless. */
export const SILENCE_MS_MIN = 0.25;
/** The time that one slot covers. */
const PLACE_MS = SILENCE_MS_MIN / 2;
/** The number of slots, which cover about half a minute. */
const PLACES = 2 ** 18;

/** Returns milliseconds on the process clock, which all threads share. */
export function processMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

export class ServiceMarks {
  readonly buffer: SharedArrayBuffer;
  readonly #marks: Uint8Array;
  /** The offset from this thread's performance.now() to the process clock. */
  readonly #offsetMs: number;

  constructor(buffer = new SharedArrayBuffer(PLACES), offsetMs = processMs() - performance.now()) {
    this.buffer = buffer;
    this.#marks = new Uint8Array(buffer);
    this.#offsetMs = offsetMs;
  }

  /**
   * Records that an append was acknowledged, or that a thread started its load.
   *
   * @param nowMs The value of performance.now().
   */
  mark(nowMs: number): void {
    const place = placeAt(nowMs + this.#offsetMs);
    this.#marks[place % PLACES] = roundOf(place);
  }

  /**
   * Returns the time of the last mark up to `toMs`, and the longest gap that ended between `fromMs` and
   * that mark. `gapMs` is 0 if the gap is shorter than SILENCE_MS_MIN. All times are on the processMs()
   * clock.
   */
  look(fromMs: number, toMs = processMs()): { lastMs: number; gapMs: number } {
    const from = placeAt(fromMs);
    let last = from;
    while (last > from - PLACES && !this.#isMarked(last)) last--;
    let longest = 0;
    for (let place = from + 1; place <= placeAt(toMs); place++) {
      if (!this.#isMarked(place)) continue;
      longest = Math.max(longest, place - last);
      last = place;
    }
    return { lastMs: last * PLACE_MS, gapMs: longest > 2 ? longest * PLACE_MS : 0 };
  }

  #isMarked(place: number): boolean {
    return this.#marks[place % PLACES] === roundOf(place);
  }
}

function placeAt(ms: number): number {
  return Math.floor(ms / PLACE_MS);
}

/** Returns the lap number of a slot, from 1 to 255. */
function roundOf(place: number): number {
  return 1 + (Math.floor(place / PLACES) % 255);
}
