/**
 * Returns the free segments of a store's file to the file system. The journal, or the maintainer of a shared
 * store, runs these steps. Other batches may be written between them:
 *
 *   switch to a low segment ──▶ move high segments down ──▶ write a batch with the new count ──▶ truncate
 *
 * The file is a valid store after every disk call (segments.ts).
 */
import type { SegmentWriter } from './format/segment-writer.ts';
import { MOVABLE_MAX, type Segments } from './format/segments.ts';

/** The free segments to retain: the spare, and the next one to be written. */
const FREE_RETAINED = 2;
/** A file with at most this many free segments does not shrink. */
const FREE_TOLERATED = 4;
/**
 * How long the file must be mostly free before it shrinks. The delay is multiplied by DELAY_FACTOR after each
 * failed or premature shrink (see ShrinkSchedule).
 */
const [DELAY_MS_MIN, DELAY_MS_MAX, DELAY_FACTOR] = [1000, 3_600_000, 4];
/**
 * If less than this share of the segments is in use, the file shrinks after DELAY_MS_MIN, unless the last
 * shrink failed. A steady workload stays above this share.
 */
const NEARLY_EMPTY_SHARE = 1 / 8;

type SegmentCounts = Pick<Segments, 'count' | 'usedCount'>;

export interface ShrinkCalls {
  /** Writes and syncs a batch without positions. See SegmentWriter.write() for `beginsSegment`. */
  writeEmpty(beginsSegment: boolean): void;
  /** Runs a call that waits for the disk. */
  blocking(call: () => void): void;
}

/** A step that rearranges the file, such as shrinkStep(). */
export type FileStep<T> = (writer: SegmentWriter, calls: ShrinkCalls) => T;

/** Returns true if more than half of the segments are free, and more than FREE_TOLERATED besides `kept`. */
export function isWorthShrinking({ count, usedCount }: SegmentCounts, kept = 0): boolean {
  return count - usedCount > Math.max(usedCount, FREE_TOLERATED + kept) && count <= MOVABLE_MAX;
}

/**
 * Runs the next step and returns true if it was the last. If it throws, the file must be read again.
 * @param free How many free segments to retain, at least 1.
 * @param kept How many more to retain at the end of the file, from where releaseEnd() can remove them.
 */
export function shrinkStep(
  writer: SegmentWriter,
  calls: ShrinkCalls,
  free = FREE_RETAINED,
  kept = 0,
): boolean {
  const { writeEmpty, blocking } = calls;
  const { segments } = writer;
  const count = segments.usedCount + free;
  if (count + kept >= segments.count || segments.count > MOVABLE_MAX) return true;
  if (!writer.hasBegunSegment || (segments.index ?? 0) >= count) writeEmpty(true);
  else if (segments.highest >= count) blocking(() => writer.moveBelow(count));
  else {
    truncateTo(count + kept, writer, calls);
    return true;
  }
  return false;
}

/** Like isWorthShrinking(), without the unused space for the next checkpoint, which releaseEnd() removes. */
export function isWorthShrinkingAtClose(segments: Segments): boolean {
  if (!isWorthShrinking(segments)) return false;
  const count = Math.min(segments.count, segments.begunCount() + FREE_TOLERATED);
  return isWorthShrinking({ count, usedCount: segments.usedCount });
}

/** Returns how many segments remain after releaseEnd(): the segments in use, the spare and the reserve. */
export function countAtClose(writer: SegmentWriter, reserveBytes: number): number {
  const { count, usedCount, highest } = writer.segments;
  const free = writer.unwritten < reserveBytes ? FREE_RETAINED : 1;
  return Math.min(count, Math.max(highest + 1, usedCount + free));
}

/** Returns the index of the first segment that counts as headroom (runtime/log/deferred-space.ts). */
export function headroomStart({ highest, usedCount }: Segments): number {
  return Math.max(highest + 1, usedCount + FREE_RETAINED);
}

/** Removes the free segments from the end of a file that is being closed. It moves no segment. */
export function releaseEnd(
  writer: SegmentWriter,
  calls: ShrinkCalls,
  reserveBytes: number,
  headroom = 0,
): void {
  const count =
    headroom > 0 ? headroomStart(writer.segments) + headroom : countAtClose(writer, reserveBytes);
  if (count < writer.segments.count && writer.hasBegunSegment) truncateTo(count, writer, calls);
}

function truncateTo(count: number, writer: SegmentWriter, calls: ShrinkCalls): void {
  writer.segments.dropFrom(count);
  calls.writeEmpty(false);
  calls.blocking(() => writer.truncate());
}

/**
 * Decides when an open store shrinks. Under a steady workload every trim frees much of the file, which is
 * soon needed again. So the delay grows each time the file doubles after shrinking, until it outlasts that
 * cycle.
 */
export class ShrinkSchedule {
  isInProgress = false;
  #delayMs = DELAY_MS_MIN;
  #hasFailed = false;
  /**
   * The time since which the file has been worth shrinking, or undefined if it is not. A file that is opened
   * in that state shrinks at once, because no process may live as long as the delay.
   */
  #sinceMs: number | undefined = Number.NEGATIVE_INFINITY;
  /** The segments in use after the last shrink. It was premature if the file regrows well beyond them. */
  #usedAfterShrink = Number.POSITIVE_INFINITY;
  /** The number of segments at the last call of isDue(). */
  #count = Number.POSITIVE_INFINITY;

  /**
   * Call at each step of the journal, or round of the maintainer. Returns whether to call shrinkStep().
   * @param isAtQuota See FileUpkeep. The file then keeps its size unless it is nearly empty.
   * @param kept See shrinkStep().
   */
  isDue(segments: SegmentCounts, nowMs: number, isAtQuota = false, kept = 0): boolean {
    // A writer, possibly in another process, is about to use the new segments.
    if (segments.count > this.#count) this.#sinceMs = undefined;
    this.#count = segments.count;
    if (this.isInProgress) return true;
    const used = this.#usedAfterShrink;
    if (segments.count - used >= Math.max(used, FREE_TOLERATED + kept)) {
      this.#usedAfterShrink = Number.POSITIVE_INFINITY;
      this.#backOff();
    }
    this.#sinceMs = isWorthShrinking(segments, kept) ? (this.#sinceMs ?? nowMs) : undefined;
    if (this.#sinceMs === undefined) return false;
    const isUrgent = segments.usedCount < NEARLY_EMPTY_SHARE * segments.count && !this.#hasFailed;
    if (isAtQuota && !isUrgent) return false;
    this.isInProgress = nowMs - this.#sinceMs >= (isUrgent ? DELAY_MS_MIN : this.#delayMs);
    return this.isInProgress;
  }

  finished({ usedCount }: SegmentCounts): void {
    this.#end(false);
    this.#usedAfterShrink = usedCount;
  }

  failed(): void {
    this.#end(true);
    this.#backOff();
  }

  #end(hasFailed: boolean): void {
    this.isInProgress = false;
    this.#hasFailed = hasFailed;
    this.#sinceMs = undefined;
  }

  #backOff(): void {
    this.#delayMs = Math.min(DELAY_FACTOR * this.#delayMs, DELAY_MS_MAX);
  }
}
