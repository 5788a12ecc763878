/**
 * The memory window. For an on-disk log, the storage units hold only the newest positions, and older
 * positions are read from the file (protocol.md#window).
 *
 *   ── trimmed ──┬── in the file ──┬── in both ──┬── in memory ──┬──▶
 *            trim mark        window mark   durable mark        tail
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import { ProjectionMap } from '../../actors/projection.ts';
import { assert } from '../../shared-memory/assert.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { dropFromUnits } from '../log/chain.ts';
import type { LogAccess } from '../log/log-access.ts';
import { trimMissingPrefix } from '../log/trims.ts';
import { Segments } from './format/segments.ts';
import type { StoreFile } from './format/store-file.ts';
import type { StoreContents } from './format/store-scanner.ts';
import { headroomStart } from './shrinking.ts';

/** How many of the newest bytes stay in memory, so that slightly lagging threads need not read the file. */
const WINDOW_BYTES = 2 * 1024 * 1024;
/** The window is also limited to this share of the slots, which matters if entries are very small. */
const WINDOW_SLOTS_SHARE = 1 / 8;
/** countBytes() attributes a segment's bytes to this many evenly spaced positions. */
const PARTS_PER_SEGMENT = 8;

/**
 * Initializes the log to continue where a store ends, with the whole store below the window mark. The next
 * `junk` positions, which may have been granted before a crash, become junk. No other thread may have the log
 * yet, and the sequencer must be built afterwards.
 */
export function openWindow(
  memory: LogMemory,
  { file, shape }: StoreFile,
  contents: StoreContents,
  junk: number,
): void {
  const { sequencer, sharedFile, layoutStore, threads } = memory;
  const { mark, trimMark, number } = contents.end;
  const projection = layoutStore.latest();
  assert(projection !== undefined, 'the first projection is installed');
  const map = new ProjectionMap(projection);
  for (const { unit, address } of map.prefixAddresses(mark)) memory.unit(unit).slots.wipe(address);
  for (let position = mark; position < mark + junk; position++) {
    for (const unit of map.chainOf(position)) {
      const outcome = memory.unit(unit).slots.tryJunk(map.addressOf(position));
      assert(outcome === SlotOutcome.OK, 'the positions that a crash has lost fit the slots');
    }
  }
  trimMissingPrefix(memory, trimMark);
  memory.usage.raiseAppendedEnd(mark);
  sequencer.raiseWindowMark(mark);
  sequencer.setTail(mark + junk);
  sequencer.raiseDecidedMark(mark + junk);
  sequencer.raiseDurableMark(mark + junk);
  threads.setLastIncarnation(contents.threads);
  sharedFile.open(file.descriptor ?? -1, shape.id, shape.segmentBytes);
  if (contents.mayHaveTrims) sharedFile.recordTrims(number, mark);
  countBytes(memory, contents);
  const [total, left] = [memory.usage.total(), shape.segmentBytes - contents.end.offset];
  const segments = new Segments(file, shape.segmentBytes, contents.end.segments);
  // After a crash, the free segments at the end may be from an unfinished attempt to regain the space.
  const free = contents.window === 0 ? segments.count - headroomStart(segments) : 0;
  memory.fileUsage.setOpenedTotal(total);
  memory.fileUsage.beginDeferral({ total, left, headroomSegments: Math.max(0, free) });
}

/**
 * Estimates the log's usage without reading entries, by assuming that all entries of a segment have the same
 * size.
 */
function countBytes({ usage }: LogMemory, { end, recordBytes }: StoreContents): void {
  for (const [i, { first }] of end.segments.entries()) {
    const positions = (end.segments[i + 1]?.first ?? end.mark) - first;
    for (let part = 1; part <= PARTS_PER_SEGMENT; part++) {
      const position = first + Math.floor(((part - 0.5) * positions) / PARTS_PER_SEGMENT);
      usage.add(Math.floor(recordBytes[i] / PARTS_PER_SEGMENT), position);
    }
  }
}

/**
 * Drops durable positions from the storage units, except for the newest ones. If this thread dies after it
 * has advanced the window mark, the hole filler makes the units drop the positions.
 */
export function evict(client: LogAccess): void {
  const { sequencer, usage } = client.memory;
  const durable = sequencer.durableMark();
  const slots = Math.floor(client.memory.unit(0).slots.count * WINDOW_SLOTS_SHARE);
  /** Returns where the window would begin if it were `times` as large. */
  const startOf = (times: number): number =>
    Math.min(
      durable,
      Math.max(usage.positionBefore(times * WINDOW_BYTES), durable - times * slots),
    );
  // Evict in bulk: only once memory holds twice the window.
  if (startOf(2) <= sequencer.memoryMark()) return;
  const position = startOf(1);
  // Advance the mark BEFORE the units drop anything. A reader that does not find a position in the units then
  // checks the mark again, and reads the file.
  sequencer.raiseWindowMark(position);
  client.run(dropFromUnits(client, position));
}
