/**
 * A close or a vacuum returns the space of the next checkpoint. Allocating all of it again would delay the
 * first change in proportion to the data, so it is *deferred*: the journal regains it in the background,
 * while the changes use a *budget* (protocol.md#file-space). The margins that the file had before it shrank
 * show that a quota has space for that budget.
 *
 *   used share of the budget   0 ── 1/32 ──────────────── 1/2 ─────────────────────────────── 1
 *                                   the journal begins    changes need a part of the space    all of it
 */
import type { LogMemory } from '../../actors/log-memory.ts';

/** A program that writes less than this share of the budget does not grow the file for the checkpoint. */
const REGAINED_FROM_SHARE = 1 / 32;
/** Space for the batches that opening and closing write, which no thread counts. */
const UNCOUNTED_BYTES = 4096;
/** The unit of the budget is at most this share of the checkpoint, for which the data limit leaves space. */
const UNIT_SHARE = 1 / 8;
/**
 * The *headroom* is the free segments that a close or a vacuum leaves at the end of a large file. It enlarges
 * the budget to this share of the checkpoint, which lasts while the disk is 32 times as fast as the changes.
 * Benchmark: the p99 of small writes in the first seconds of a service (docs/reference/sizes.md#the-file).
 */
const HEADROOM_SHARE = 1 / 32;

/** Returns the share of the next checkpoint's space that must be allocated for a change of `bytes`. */
export function requiredShare(memory: LogMemory, bytes: number): number {
  return Math.max(0, 2 * usedShare(memory, bytes, fullHeadroom(memory)) - 1);
}

/** Whether the journal should allocate the deferred space now. */
export function isRegainDue(memory: LogMemory): boolean {
  return usedShare(memory, 0, fullHeadroom(memory)) >= REGAINED_FROM_SHARE;
}

/** Returns the margin that covers the headroom. Each entry needs space in the next checkpoint too. */
export function headroomMargin(memory: LogMemory): number {
  const segments = fullHeadroom(memory);
  // The budget of the following run begins in another segment.
  return segments === 0 ? 0 : 2 * (segments + 1) * memory.sharedFile.segmentBytes;
}

/**
 * Returns the headroom, in segments, that a close or a vacuum may leave. It is the only record that the file
 * has had its margins, so a run that has used its headroom without regaining them leaves none.
 */
export function retainedHeadroom(memory: LogMemory): number {
  const { fileUsage } = memory;
  const [deferral, segments] = [fileUsage.deferral(), fullHeadroom(memory)];
  if (fileUsage.growthBytes() < headroomMargin(memory)) return 0;
  if (deferral === undefined) return segments;
  return usedShare(memory, 0, 0) < 1 ? Math.min(segments, deferral.headroomSegments) : 0;
}

/** A shared store has no headroom, because each of its processes would use all of it. */
function fullHeadroom({ fileUsage, sharedFile, sizes }: LogMemory): number {
  const bytes = sizes.isShared ? 0 : HEADROOM_SHARE * fileUsage.checkpointBytes();
  return bytes === 0 ? 0 : Math.floor(bytes / sharedFile.segmentBytes);
}

/**
 * Returns the share of the budget that is used after a change of `bytes`, or 1 if nothing is deferred.
 * Without headroom, the budget is half of the way to the next multiple of a unit in the segment. So one of a
 * series of short runs allocates everything before the series has written a unit.
 */
function usedShare(memory: LogMemory, bytes: number, headroomMax: number): number {
  const { fileUsage, sharedFile, usage } = memory;
  const [deferral, all] = [fileUsage.deferral(), fileUsage.checkpointBytes()];
  if (deferral === undefined || all === 0 || fileUsage.growthBytes() < all) return 1;
  const { segmentBytes } = sharedFile;
  const unit = Math.min(segmentBytes, 2 ** Math.floor(Math.log2(UNIT_SHARE * all)));
  const left = ((deferral.left - 1) % unit) + 1;
  const headroom = Math.min(deferral.headroomSegments, headroomMax) * segmentBytes;
  const budget = Math.max((left - UNCOUNTED_BYTES) / 2, headroom);
  const written = usage.total() - deferral.total + bytes;
  return written >= budget ? 1 : written / budget;
}
