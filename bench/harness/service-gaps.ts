/**
 * Detects gaps in service: intervals in which no thread had an append or a transfer acknowledged. The threads
 * share a ring buffer with one slot per time interval, and each acknowledgement marks its slot:
 *
 *   thread 0   | ||  |          | | |
 *   thread 1   |  || |  |         ||
 *   buffer     | ||| |  |·······| |||
 *
 * The dots show a gap. A mark holds the number of the buffer's current lap, so that marks from earlier laps
 * are ignored.
 */

/** A gap must exceed this to be reported, because acknowledgements normally arrive in bursts. */
export const GAP_MS_MIN = 0.25;
/** The time that one slot covers. */
const SLOT_MS = GAP_MS_MIN / 2;
/** The number of slots, which cover about half a minute. */
const SLOTS = 2 ** 18;

/** Returns milliseconds on the machine's monotonic clock, which all threads and processes share. */
export function processMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** Returns the most consecutive slots in [from, to) in which no operation completed. */
export function longestGap(
  hasOperation: (slot: number) => boolean,
  from: number,
  to: number,
): number {
  let longest = 0;
  for (let slot = from, empty = 0; slot < to; slot++) {
    empty = hasOperation(slot) ? 0 : empty + 1;
    longest = Math.max(longest, empty);
  }
  return longest;
}

export class ServiceMarks {
  readonly buffer: SharedArrayBuffer;
  readonly #marks: Uint8Array;
  /** The offset from this thread's performance.now() to processMs(). */
  readonly #offsetMs: number;

  constructor(buffer = new SharedArrayBuffer(SLOTS), offsetMs = processMs() - performance.now()) {
    this.buffer = buffer;
    this.#marks = new Uint8Array(buffer);
    this.#offsetMs = offsetMs;
  }

  /**
   * Records that an operation was acknowledged, or that a thread started its load.
   *
   * @param nowMs The value of performance.now().
   */
  mark(nowMs: number): void {
    const slot = slotAt(nowMs + this.#offsetMs);
    this.#marks[slot % SLOTS] = lapOf(slot);
  }

  /**
   * Returns the time of the last mark up to `toMs`, and the longest gap that ended between `fromMs` and
   * that mark. `gapMs` is 0 unless the gap exceeds GAP_MS_MIN. All times are on the processMs()
   * clock.
   */
  findGap(fromMs: number, toMs = processMs()): { lastMs: number; gapMs: number } {
    const from = slotAt(fromMs);
    const isMarked = (slot: number) => this.#marks[slot % SLOTS] === lapOf(slot);
    let [first, last] = [from, Math.max(from, slotAt(toMs))];
    while (first > from - SLOTS && !isMarked(first)) first--;
    while (last > first && !isMarked(last)) last--;
    // The distance between two marks is one slot more than the empty slots between them.
    const longest = 1 + longestGap(isMarked, first, last);
    return { lastMs: last * SLOT_MS, gapMs: longest > 2 ? longest * SLOT_MS : 0 };
  }
}

function slotAt(ms: number): number {
  return Math.floor(ms / SLOT_MS);
}

/** Returns the lap number of a slot, from 1 to 255. */
function lapOf(slot: number): number {
  return 1 + (Math.floor(slot / SLOTS) % 255);
}
