/**
 * Marks a store as a copy, and makes the copy skip positions when it is first opened for writing. See
 * log/skipped-positions.ts.
 */

import { lineAt, MARGIN, originOf } from '../../common/position-line.ts';
import { DiskFolder } from './files/disk-folder.ts';
import { type OpenFile, type ReadableFile, STORE_NAME } from './files/file-system.ts';
import { Absent, BATCH_HEADER_BYTES, RUN_BYTES } from './format/batch.ts';
import { BatchWriter } from './format/batch-writer.ts';
import { HeaderMarks, Mark, writeMark } from './format/header-marks.ts';
import { SegmentWriter } from './format/segment-writer.ts';
import { openStore, type StoreFile } from './format/store-file.ts';
import { type StoreContents, StoreScanner, syncRecovered } from './format/store-scanner.ts';
import { directoryError } from './locks/store-directory.ts';

/** Returns undefined unless the store is a copy that has not been opened for writing. */
export function storedOrigin(file: ReadableFile): number | undefined {
  return new HeaderMarks(file, 0).load().get(Mark.ORIGIN) || undefined;
}

/** Returns the origin for a copy of a log whose tail was `end` at the time `atMs`, by default now. */
export function originOfCopy(end: number, atMs?: number): number {
  return originOf(end + MARGIN, atMs);
}

/** Marks a store that is not in use, without a sync. Throws ENOSPC. */
export function markAsCopy(file: OpenFile, originMs: number): void {
  if (!writeMark(file, Mark.ORIGIN, originMs))
    throw Object.assign(new Error('the disk is full'), { code: 'ENOSPC' });
}

/**
 * Marks the closed store in a directory, durably. If it has skipped positions already, it gets an earlier
 * origin, so that a later open still skips more than an earlier one. Throws ERR_DISK_FULL.
 */
export function markDirectoryAsCopy(directory: string, originMs: number): void {
  const { file, shape } = openStore(new DiskFolder(directory))!;
  try {
    const { end } = new StoreScanner(file, STORE_NAME, shape).scan();
    markAsCopy(file, Math.min(originMs, originOfCopy(end.mark)));
    file.sync();
  } catch (error) {
    throw directoryError(directory, error);
  } finally {
    file.close();
  }
}

/**
 * Appends the skipped positions, durably. The mark remains until beginAppends(), so if the open fails or the
 * process dies, the next open skips the positions of the time in between.
 */
export function skipPositions(
  { file, shape }: StoreFile,
  { end, threads, mayHaveTrims }: StoreContents,
  originMs: number,
): void {
  syncRecovered(file, shape, end);
  const batch = new BatchWriter(BATCH_HEADER_BYTES + RUN_BYTES);
  batch.begin(BATCH_HEADER_BYTES + RUN_BYTES);
  batch.addAbsent(Absent.SKIPPED, Math.max(MARGIN, lineAt(originMs) - end.mark));
  const head = { trimMark: end.trimMark, threads, window: 0, hasNoTrims: !mayHaveTrims };
  new SegmentWriter(file, shape, end).write(batch, head);
}
