/**
 * Manages the size of a store's file, for the journal or for the threads of a shared store. It grows the
 * file as runtime/log/file-space.ts requires, publishes the free space, and decides when the file shrinks.
 *
 * The file system reports its free space, but not a quota. A quota shows only when the file cannot grow
 * although there is free space. From then on the disk counts as full for all threads of the process, until
 * the file's size changes.
 */
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { AdvisoryLock } from '../../shared-memory/view-table.ts';
import type { LogAccess } from '../log/log-access.ts';
import { isFailedSync, isFull } from './files/file-system.ts';
import type { SegmentWriter } from './format/segment-writer.ts';
import type { Segments } from './format/segments.ts';
import { headroomStart, ShrinkSchedule } from './shrinking.ts';

/** How long the free space is cached, and how long the file is not grown after a failed attempt. */
const CACHE_MS = 100;

export class FileUpkeep {
  readonly #client: LogAccess;
  readonly #shrinking = new ShrinkSchedule();
  /** How many bytes the file could grow, with the time and the file size at which that was measured. */
  #measured = { bytes: 0, atMs: 0, size: -1 };
  #retryMs = 0;
  /** The number of segments at the last call of publish(). */
  #count = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  /** Whether the file is at a quota. Only a successful tryGrow() can show that the quota was raised. */
  get isAtQuota(): boolean {
    return this.#client.memory.fileUsage.quotaSize() !== 0;
  }

  get isShrinking(): boolean {
    return this.#shrinking.isInProgress;
  }

  /**
   * Adds a segment if fewer than `wantedBytes` are free, or if the file is at a quota. Returns false if it
   * has added none, for example because there was no space a moment ago. Throws other errors.
   * @param grow Adds the segment, if `writer` must not do so itself.
   */
  tryGrow(
    writer: SegmentWriter,
    wantedBytes: number,
    grow = () => writer.segments.grow(),
  ): boolean {
    const nowMs = this.#client.context.now();
    const isEnough =
      writer.freeBytes(0) - this.#bytesAfter(writer) >= wantedBytes && !this.isAtQuota;
    if (isEnough || nowMs < this.#retryMs) return false;
    try {
      this.#client.outsideFlight(grow);
      return true;
    } catch (error) {
      if (!isFull(error as Error) || isFailedSync(error)) throw error;
      this.#retryMs = nowMs + CACHE_MS;
      this.onFull(writer);
      return false;
    }
  }

  /** Call after a write has failed for lack of space. */
  onFull(writer: SegmentWriter): void {
    this.#measured.size = -1;
    const isQuota = this.#reported(writer) >= writer.segmentBytes;
    this.#client.memory.fileUsage.setQuotaSize(isQuota ? writer.bytes : 0);
  }

  /** Publishes the file's size, and how much more it can hold with the space below `reclaimedTo` free. */
  publish(writer: SegmentWriter, reclaimedTo: number): void {
    const { usage, fileUsage, journalStats } = this.#client.memory;
    const allocated = writer.freeBytes(0);
    journalStats[JournalStat.FILE_BYTES] = writer.bytes;
    // Read the total FIRST, so that an entry that is appended meanwhile lowers the result.
    fileUsage.setAllocatedEnd(usage.total() - this.#bytesAfter(writer) + allocated);
    // Repeat if another thread has found a quota meanwhile, because its estimate may have been overwritten.
    for (let quotaSize = -1; quotaSize !== fileUsage.quotaSize();) {
      quotaSize = fileUsage.quotaSize();
      const growth = writer.freeBytes(this.#growthBytes(writer, quotaSize)) - allocated;
      fileUsage.setGrowthBytes(growth);
      fileUsage.setCapacity((writer.segments.count - 1) * writer.usableSegmentBytes + growth);
    }
    usage.setReclaimedTo(reclaimedTo);
    this.#updateDeferral(writer);
  }

  /** Whether the file should grow although no thread has asked for that. */
  get lacksSpace(): boolean {
    const { fileSpace, space } = this.#client;
    const wanted = fileSpace.unrequestedBytes();
    return wanted > Math.max(space.reserveBytes, space.allocated());
  }

  /** Call it regularly. Returns whether to call shrink(). */
  isShrinkDue(writer: SegmentWriter): boolean {
    const nowMs = this.#client.context.now();
    return this.#shrinking.isDue(writer.segments, nowMs, this.isAtQuota, this.keptSegments(writer));
  }

  /**
   * Returns how many more free segments than usual shrinking must retain: for the next checkpoint, and for
   * one that this process is writing. That one has allocated the space of both (FileSpace.replenish()).
   */
  keptSegments(writer: SegmentWriter): number {
    const { fileSpace, memory, membership } = this.#client;
    const checkpoint = memory.fileUsage.checkpointBytes();
    const owner = memory.views.owner(AdvisoryLock.CHECKPOINT);
    const running = owner !== 0 && membership.lives(owner) ? checkpoint : 0;
    const bytes = running + Math.max(fileSpace.ampleBytes(), checkpoint);
    return Math.floor(bytes / writer.usableSegmentBytes);
  }

  /**
   * Runs `step`, a step of shrinking that returns the file's segments if it was the last. Rethrows errors.
   */
  shrink(step: () => Segments | undefined): void {
    try {
      const segments = step();
      if (segments !== undefined) this.#shrinking.finished(segments);
    } catch (error) {
      this.#shrinking.failed();
      throw error;
    }
  }

  /** Defers the space of the next checkpoint if a vacuum, in any process, has returned it. */
  #updateDeferral({ segments, unwritten: left }: SegmentWriter): void {
    const { memory, fileSpace } = this.#client;
    const { fileUsage, usage } = memory;
    const hasShrunk = segments.count < this.#count;
    this.#count = segments.count;
    // Each thread of a shared store notices the same vacuum, and must not renew the budget.
    if (fileUsage.deferral() !== undefined) {
      if (fileSpace.isComplete()) fileUsage.endDeferral();
    } else if (hasShrunk && !fileSpace.isComplete()) {
      const headroomSegments = Math.max(0, segments.count - headroomStart(segments));
      fileUsage.beginDeferral({ total: usage.total(), left, headroomSegments });
    }
  }

  /** Returns an upper bound for the bytes of the entries that `writer` does not know. */
  #bytesAfter({ mark }: SegmentWriter): number {
    const { usage } = this.#client.memory;
    return mark >= this.#client.tail() ? 0 : usage.bytesSince(mark) + usage.step;
  }

  /** Returns how many bytes the file can grow, or Infinity if that is unknown. */
  #growthBytes(writer: SegmentWriter, quotaSize: number): number {
    const [size, nowMs] = [writer.bytes, this.#client.context.now()];
    if (size === quotaSize) return 0;
    // Another thread has grown the file since `writer` listed its segments.
    if (size < quotaSize && writer.file.size() >= quotaSize) return quotaSize - size;
    if (quotaSize !== 0) this.#client.memory.fileUsage.setQuotaSize(0);
    if (size !== this.#measured.size || nowMs >= this.#measured.atMs + CACHE_MS)
      this.#measured = { bytes: this.#reported(writer), atMs: nowMs, size };
    return this.#measured.bytes;
  }

  #reported({ file, bytes }: SegmentWriter): number {
    return this.#client.outsideFlight(() => file.growthMax?.(bytes) ?? Number.POSITIVE_INFINITY);
  }
}
