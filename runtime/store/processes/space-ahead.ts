/**
 * Keeps a segment allocated ahead of the changes of a shared store (protocol.md#when-to-checkpoint). A quota
 * shows only when the file cannot grow, and writers can outrun the maintainer. They would fill the file
 * before they learn of the quota, and no checkpoint would ever fit.
 */
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import type { LogAccess } from '../../log/log-access.ts';
import { OVERSHOOT } from '../../log/log-space.ts';
import { FileUpkeep } from '../file-upkeep.ts';
import type { BatchCursor } from '../format/batch-cursor.ts';
import type { SegmentWriter } from '../format/segment-writer.ts';
import { SEGMENTS_MIN } from '../format/segments.ts';
import type { StoreWriter } from './store-writer.ts';

/**
 * Returns the free bytes that a change needs in the file. It needs none in a store of one segment, whose file
 * stays small, or if the file could exceed its maximum size (durability.md#sizes).
 */
export function bytesAhead({ memory, space }: LogAccess, writer: SegmentWriter): number {
  const { segmentBytes, segments } = writer;
  const isCheckpointing = memory.views.owner(AdvisoryLock.CHECKPOINT) !== 0;
  const usedMax = (isCheckpointing ? OVERSHOOT : 1) * space.limit;
  return segments.usedCount > 1 && segments.usedCount * segmentBytes <= usedMax ? segmentBytes : 0;
}

export class SpaceAhead {
  readonly #client: LogAccess;
  readonly #writer: StoreWriter;
  readonly #cursor: BatchCursor;
  /** The segment of the last check. Its index can be reused only after a trim. */
  #checked = { segmentIndex: -1, trimMark: 0 };

  constructor(client: LogAccess, writer: StoreWriter, cursor: BatchCursor) {
    this.#client = client;
    this.#writer = writer;
    this.#cursor = cursor;
  }

  /**
   * Once per segment, allocates the next segment, or else publishes how little space is left. Needs the write
   * lock. Throws system errors, except for a full disk.
   */
  beforeChange(): void {
    const { segmentIndex, last } = this.#cursor;
    const { trimMark } = last;
    if (segmentIndex === this.#checked.segmentIndex && trimMark === this.#checked.trimMark) return;
    this.#checked = { segmentIndex, trimMark };
    if (last.segments <= SEGMENTS_MIN) return;
    const segments = this.#writer.listSegments();
    const wanted = bytesAhead(this.#client, segments);
    if (segments.freeBytes(0) >= wanted) return;
    const upkeep = new FileUpkeep(this.#client);
    if (upkeep.tryGrow(segments, wanted)) return;
    const { usage, threads } = this.#client.memory;
    upkeep.publish(segments, usage.reclaimedTo());
    threads.notice();
  }
}
