/**
 * Manages the size of a shared store's file, for the maintainer of each process. It grows the file ahead of
 * the writers, so that they need not do so with the write lock. It also shrinks the file, and publishes how
 * much more the store can hold.
 */
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import type { LogClient } from '../log/log-client.ts';
import { GrowthLimit } from '../store/growth-limit.ts';
import { type SegmentWriter, StoreReplaced } from '../store/segment-writer.ts';
import { ShrinkSchedule } from '../store/shrinking.ts';
import type { SharedFileClient } from './shared-file-client.ts';
import type { StoreAccess } from './store-access.ts';

/** How often the free space of the disk is measured while no process writes. */
const IDLE_MEASURE_MS = 500;
/** The most steps of shrinking in one round. Each of them holds the write lock for a few syncs. */
const SHRINK_STEPS_MAX = 2;

export class StoreSpace {
  readonly #client: LogClient;
  readonly #file: SharedFileClient;
  readonly #access: StoreAccess;
  readonly #growth: GrowthLimit;
  readonly #shrinking = new ShrinkSchedule();
  /** The segments in use, and a description of the state of the store for which they were listed. */
  #listed: { readonly writer: SegmentWriter; readonly state: string } | undefined;
  /** The last batch and the time at the last measurement of the free space. */
  #measured = { number: -1, ms: 0 };

  constructor(client: LogClient, file: SharedFileClient, access: StoreAccess) {
    this.#client = client;
    this.#file = file;
    this.#access = access;
    this.#growth = new GrowthLimit(access.store.file, access.store.shape.segmentBytes);
  }

  /** Call it AFTER following the file. Throws system errors, except for a full disk. */
  maintain(): void {
    const { cursor } = this.#file;
    const nowMs = this.#client.context.now();
    const before = this.#listed;
    // Read the marks BEFORE the listing, which counts the segments below both of them as free.
    const retainedFrom = this.#client.memory.storeProgress?.retainedFrom() ?? 0;
    const reclaimedTo = Math.min(cursor.last.trimMark, retainedFrom);
    const writer = this.#segments();
    if (writer === undefined) return;
    const isIdle = cursor.last.number === this.#measured.number && this.#listed === before;
    if (!isIdle || nowMs >= this.#measured.ms + IDLE_MEASURE_MS) {
      this.#measured = { number: cursor.last.number, ms: nowMs };
      this.#publishFreeSpace(this.#grow(writer, nowMs), nowMs);
      this.#client.memory.usage.setReclaimedTo(reclaimedTo);
    }
    if (this.#shrinking.isDue(writer.segments, nowMs, this.#growth.isAtQuota)) this.#shrink();
  }

  /** Returns a writer that lists the segments in use, or undefined if they changed during the listing. */
  #segments(): SegmentWriter | undefined {
    const { cursor, writer } = this.#file;
    const retainedFrom = this.#client.memory.storeProgress?.retainedFrom();
    const state = `${cursor.segmentIndex} ${cursor.last.segments} ${cursor.last.trimMark} ${retainedFrom}`;
    try {
      const isSameSegment =
        this.#listed !== undefined && cursor.bytesLeft <= this.#listed.writer.unwritten;
      if (this.#listed?.state !== state || !isSameSegment)
        this.#listed = { writer: writer.listSegments(), state };
    } catch (error) {
      if (error instanceof StoreReplaced) return undefined;
      throw error;
    }
    return writer.continued(this.#listed.writer);
  }

  /**
   * Adds a segment if the free space is less than half a segment, the reserve for deletions, or the largest
   * entry. At a quota, it tries regardless, because the quota may have been raised.
   */
  #grow(writer: SegmentWriter, nowMs: number): SegmentWriter {
    const { segmentBytes, entryBytesMax } = this.#access.store.shape;
    const wanted = Math.max(segmentBytes / 2, this.#client.space.reserveBytes, entryBytesMax);
    if (writer.freeBytes(0) >= wanted && !this.#growth.isAtQuota) return writer;
    const { bytes } = writer;
    if (!this.#growth.tryGrow(bytes, nowMs, () => this.#access.growTo(bytes + segmentBytes)))
      return writer;
    this.#listed = undefined;
    return this.#segments() ?? writer;
  }

  #publishFreeSpace(writer: SegmentWriter, nowMs: number): void {
    const { usage, storeProgress, journalStats } = this.#client.memory;
    const growthBytes = this.#growth.bytes(writer.bytes, nowMs);
    journalStats[JournalStat.FILE_BYTES] = writer.bytes;
    usage.setDiskFree(writer.freeBytes(growthBytes));
    storeProgress?.setDiskFreeTotal(usage.total());
  }

  #shrink(): void {
    const file = this.#file;
    for (let steps = 0; steps < SHRINK_STEPS_MAX && this.#shrinking.isInProgress; steps++) {
      file.tryWithLock(() => {
        this.#listed = undefined;
        try {
          if (file.writer.shrink()) this.#shrinking.finished(file.writer.listSegments().segments);
        } catch (error) {
          this.#shrinking.failed();
          throw error;
        }
      });
    }
  }
}
