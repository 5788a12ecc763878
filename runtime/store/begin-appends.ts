/** The first writes to a store that has been opened (docs/reference/format.md#opening). */
import type { LogMemory } from '../../actors/log-memory.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import type { OpenFile } from './files/file-system.ts';
import { Absent, BATCH_HEADER_BYTES, RUN_BYTES } from './format/batch.ts';
import { BatchWriter } from './format/batch-writer.ts';
import { HeaderMarks, Mark, writeMark } from './format/header-marks.ts';
import { SegmentWriter } from './format/segment-writer.ts';
import type { StoreFile } from './format/store-file.ts';
import { type StoreContents, syncRecovered } from './format/store-scanner.ts';
import { upgradeFormat } from './format/store-shape.ts';

/** The end of a store's file, and the grant window that its last batch records. */
export interface OpenedStore {
  readonly writer: SegmentWriter;
  readonly window: number;
}

/**
 * Syncs the recovered state, upgrades the format, and enables grants. Call it AFTER fillFrom(). If it
 * throws, it can be repeated with the file's contents at that time.
 * @param now If given, the shorter of two syncs is recorded, which shows whether the disk is slow.
 */
export function beginAppends(
  { file, shape }: StoreFile,
  contents: StoreContents,
  memory: LogMemory,
  now?: () => number,
): OpenedStore {
  const first = firstWindow(memory);
  syncRecovered(file, shape, contents.end);
  // The junk is already in memory. An earlier attempt may have written it to the file too.
  const junk = memory.sequencer.durableMark() - contents.end.mark;
  const writer = new SegmentWriter(file, shape, contents.end);
  const startedMs = now?.() ?? 0;
  writeOpened(writer, { ...contents, window: junk }, first);
  const openedMs = now?.() ?? 0;
  const marks = new HeaderMarks(file, shape.id).load();
  if (marks.get(Mark.ORIGIN) > 0) writeMark(file, Mark.ORIGIN, 0);
  // Upgrade AFTER the opening batch, so that a store whose disk is too full for that batch keeps its format.
  // Every version can read the batch. Upgrade BEFORE any append.
  upgradeFormat(file);
  if (now !== undefined)
    memory.journalStats[JournalStat.LAST_MS] = Math.min(openedMs - startedMs, now() - openedMs);
  // The process that has missed a batch no longer has the store open.
  if (marks.get(Mark.MISSING) > 0) writeMark(file, Mark.MISSING, 0);
  memory.storeProgress?.raiseDurableBatch(contents.end.number + 1);
  memory.journalStats[JournalStat.FILE_BYTES] = file.size();
  memory.sequencer.raiseGrantLimit(memory.sequencer.tail() + first);
  return { writer, window: first };
}

/** Overwrites one byte with itself. On a disk that rejects overwrites, this is the cheapest way to fail. */
export function checkOverwrites(file: OpenFile): void {
  const byte = new Uint8Array(1);
  file.read(byte, 0);
  file.write(byte, 0);
}

/**
 * Writes the opening batch, which records the previous run's grant window as junk and opens a new window of
 * `first` positions. It must be durable BEFORE any new position is granted (protocol.md#durable).
 */
function writeOpened(
  writer: SegmentWriter,
  { end, threads, window, mayHaveTrims }: StoreContents,
  first: number,
): void {
  const batch = new BatchWriter(BATCH_HEADER_BYTES + RUN_BYTES);
  batch.begin(BATCH_HEADER_BYTES + RUN_BYTES);
  if (window > 0) batch.addAbsent(Absent.JUNK, window);
  const head = { trimMark: end.trimMark, threads, window: first, hasNoTrims: !mayHaveTrims };
  writer.write(batch, head);
}

const INITIAL_WINDOW_MAX = 1024;
const WINDOW_MAX = 32_768;
/** The initial and maximum windows are also limited to 1/256 and 1/8 of the positions that fit in memory. */
const INITIAL_DIVISOR = 256;
const MAX_DIVISOR = 8;

/**
 * Sizes the grant window: how many positions the sequencer may grant beyond the durable mark. The window
 * starts small and grows under load, because a crash turns all its positions into junk.
 */
function firstWindow(memory: LogMemory): number {
  return Math.ceil(Math.min(INITIAL_WINDOW_MAX, positionsOf(memory) / INITIAL_DIVISOR));
}

/**
 * Returns the next window. `ahead` is the number of granted positions beyond the batch that is being written.
 * If they fill at least half of the window, it doubles, up to the maximum.
 */
export function nextWindow(memory: LogMemory, window: number, ahead: number): number {
  if (2 * ahead < window) return window;
  const limit = Math.min(2 * window, WINDOW_MAX, positionsOf(memory) / MAX_DIVISOR);
  return Math.ceil(Math.max(window, limit));
}

function positionsOf(memory: LogMemory): number {
  // Count one chain only, because the store may be reopened with fewer chains.
  return memory.unit(0).slots.count;
}
