/** Counts the bytes that a thread appends, and reports how much space the log uses and has left. */
import { type LogMemory, nominalBytes } from '../../actors/log-memory.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { ENTRY_HEADER_BYTES } from '../../shared-memory/entry-layout.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import { WORD_BYTES } from '../../shared-memory/words.ts';

/**
 * While a checkpoint is in progress or a hold prevents trimming, the log may exceed its size limit by this
 * factor.
 */
export const OVERSHOOT = 1.5;
/** Appends pause when more than this many bytes wait for the disk, and resume when half of that is left. */
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024;
/** A thread adds its byte count to the shared total this many times per LogUsage.step bytes. */
const FLUSHES_PER_STEP = 8;
/** The average padding of an entry, which is half of the alignment. */
const PADDING_BYTES = 4;
/** The overhead in bytes of an entry without streams. */
export const ENTRY_BYTES = ENTRY_HEADER_BYTES + PADDING_BYTES;
/**
 * Once this fraction of the units is used, free() counts whole free chunks instead of subtracting the used
 * bytes, because the unused ends of chunks then matter.
 */
const COUNT_CHUNKS_SHARE = 1 / 4;
/**
 * `reserveBytes` is this share of nominalBytes(), up to the maximum. Both constants are half of those that
 * size a segment of the store's file (store-shape.ts), so the reserve is at most half a segment.
 */
const [RESERVE_BYTES_MAX, RESERVE_SHARE] = [1024 * 1024, 1 / 64];

/** The remedy if `log.append` lacks space. Automatic trims stop at its first entry. */
export const TRIM_HINT =
  'trim the log with tango.forget(position) or, without objects, log.trimPrefix(position)';

interface SpaceClient {
  readonly memory: LogMemory;
  readonly map: ProjectionMap;
  readonly fileSpace: { onSpaceUsed(): void };
}

/** Formats the sizes for an error about a limit. `free` is `max` minus `used`, and at least 0. */
export function describeSizes(needed: number, used: number, max: number): string {
  const [usedBytes, maxBytes] = [Math.floor(used), Math.max(0, Math.floor(max))];
  const free = Math.max(0, maxBytes - usedBytes);
  return `needed=${Math.ceil(needed)}, free=${free}, used=${usedBytes}, max=${maxBytes}`;
}

/** Returns LogSpace.reserveBytes. */
export function reserveBytesOf(sizes: LogMemory['sizes']): number {
  const reserve = Math.min(RESERVE_BYTES_MAX, Math.floor(RESERVE_SHARE * nominalBytes(sizes)));
  return sizes.hasWindow ? reserve : 0;
}

/** One thread's space accounting. All sizes are summed over the chains, and count one replica per chain. */
export class LogSpace {
  /** The bytes of this thread's appends that are in progress. */
  inFlight = 0;
  readonly #client: SpaceClient;
  /** The bytes that each of an entry's streams adds to its header. */
  readonly streamBytes: number;
  /** The value of `pending` at which it is added to the shared total. */
  readonly flushBytes: number;
  /**
   * The part of free() that only deletions and checkpoints may use (file-space.ts). It is 0 unless the log is
   * on disk.
   */
  readonly reserveBytes: number;
  /** The bytes that this thread has appended but not yet added to the shared total. */
  pending = 0;
  /** Called whenever this thread has added to the shared total. */
  onFlush = (): void => {};

  constructor(client: SpaceClient) {
    this.#client = client;
    this.streamBytes = client.memory.sequencer.headerWords * WORD_BYTES;
    this.flushBytes = client.memory.usage.step / FLUSHES_PER_STEP;
    this.reserveBytes = reserveBytesOf(client.memory.sizes);
  }

  /** Returns the approximate size of an entry, in memory and on disk. */
  footprint(payloadBytes: number, streams: number): number {
    return ENTRY_BYTES + streams * this.streamBytes + payloadBytes;
  }

  /** Counts an entry that this thread has appended. */
  add(payloadBytes: number, streams: number): void {
    this.pending += this.footprint(payloadBytes, streams);
    if (this.pending >= this.flushBytes) this.flush();
  }

  /** Adds this thread's count to the shared total, and pauses appends if the disk is too far behind. */
  flush(): void {
    if (this.pending === 0) return;
    const { sequencer, usage } = this.#client.memory;
    usage.add(this.pending, Math.max(0, sequencer.tail() - 1));
    this.pending = 0;
    this.#client.fileSpace.onSpaceUsed();
    this.onFlush();
    if (this.backlog() <= BACKLOG_BYTES_MAX || sequencer.isPaused()) return;
    const half = usage.positionBefore(BACKLOG_BYTES_MAX / 2) + 1;
    sequencer.pauseUntilDurable(Math.min(half, sequencer.tail()));
  }

  get chains(): number {
    return this.#client.map.active.extents.length;
  }

  /**
   * The bytes that `logBytes` allows, or Infinity for an unlimited store. Only a store can be unlimited: in
   * memory or in etcd, the maximum size of a unit also applies.
   */
  get limit(): number {
    const { sizes, usage } = this.#client.memory;
    return Math.min(usage.limit(), sizes.hasWindow ? Infinity : UNIT_BYTES_MAX) * this.chains;
  }

  /**
   * Returns the number of bytes that the log can hold: its limit, or less if there is not enough memory or
   * disk space.
   */
  capacity(): number {
    const { memory } = this.#client;
    if (memory.sizes.hasWindow) return Math.min(this.limit, this.total());
    const { count, chunkBytes } = memory.unit(0).chunks;
    // Include the unit's slot table, so that a unit of the maximum size reports its nominal size.
    return Math.min(
      this.limit,
      (count * chunkBytes + memory.unit(0).chunks.chunkOffset(1)) * this.chains,
    );
  }

  /**
   * Returns the used and the free bytes together, regardless of the limit. In a store, this includes trimmed
   * bytes that free() does not include yet, so that the result does not drop after every trim.
   */
  total(): number {
    const { sizes, usage, sequencer } = this.#client.memory;
    const reclaimedTo = sizes.hasWindow ? usage.reclaimedTo() : Number.POSITIVE_INFINITY;
    return this.used(Math.min(reclaimedTo, sequencer.trimMark())) + this.free();
  }

  /** Returns whether the free disk space is a tighter bound than the limit. */
  isBoundByDisk(): boolean {
    return this.#client.memory.sizes.hasWindow === true && this.used() + this.free() < this.limit;
  }

  /** Describes the limit for an error message. */
  describeLimit(): string {
    const logBytes = this.#client.memory.usage.limit();
    const each = Number.isFinite(logBytes)
      ? `logBytes=${logBytes}`
      : `the ${this.capacity() / this.chains} bytes that a log in memory or in etcd can hold`;
    return this.chains === 1 ? each : `${each} for each of ${this.chains} chains`;
  }

  /** Returns advice on how to raise the limit, for an error message. */
  adviceOnLimit(): string {
    const { sizes, usage } = this.#client.memory;
    if (usage.limit() < UNIT_BYTES_MAX) return 'raise logBytes';
    return sizes.hasWindow
      ? 'open with logBytes: Infinity'
      : 'use a log on disk, which has no size limit by default';
  }

  /** The number of positions that the log can hold at once. */
  get positionsMax(): number {
    const { memory } = this.#client;
    return memory.sizes.hasWindow ? Infinity : memory.unit(0).slots.count * this.chains;
  }

  /** Returns the bytes from `position` to the tail. By default it counts everything that is not trimmed. */
  used(position = this.#client.memory.sequencer.trimMark()): number {
    return this.#client.memory.usage.bytesSince(position) + this.pending;
  }

  /**
   * Like used(), but rounds up. used() can be one step too low. In a reopened store it can miss a segment
   * more, because only the total of each segment is known (window.ts).
   */
  usedAtMost(position: number): number {
    const { usage, sharedFile } = this.#client.memory;
    return Math.min(this.used(0), this.used(position) + usage.step + sharedFile.segmentBytes);
  }

  /** Returns the free bytes for which a store's file need not grow. */
  allocated(): number {
    const { usage, fileUsage } = this.#client.memory;
    return Math.max(0, fileUsage.allocatedEnd() - usage.total() - this.pending);
  }

  /** Returns the free bytes in memory or on disk, regardless of the limit. */
  free(): number {
    const { memory, map } = this.#client;
    if (memory.sizes.hasWindow) return memory.fileUsage.growthBytes() + this.allocated();
    const { count, chunkBytes } = memory.unit(0).chunks;
    const [all, used] = [count * chunkBytes * this.chains, this.used()];
    if (used < all * COUNT_CHUNKS_SHARE) return all - used;
    const fewest = Math.min(...map.units().map((unit) => memory.unit(unit).chunks.freeCount()));
    return fewest * chunkBytes * this.chains;
  }

  /**
   * Returns whether free() has yet to include the space of trimmed positions. In a store, a trim frees space
   * only after it is durable and every process has applied it.
   */
  isReclaiming(): boolean {
    const { memory, map } = this.#client;
    if (memory.sizes.hasWindow && memory.usage.reclaimedTo() < memory.sequencer.trimMark())
      return true;
    return map.units().some((unit) => memory.unit(unit).slots.needsReclaim);
  }

  /** Returns the bytes that the journal has yet to flush, or 0 without a journal, as in a shared store. */
  backlog(): number {
    const { sequencer, usage, capabilities } = this.#client.memory;
    return capabilities.hasDurableMark && capabilities.appendsLocally
      ? usage.bytesSince(sequencer.durableMark())
      : 0;
  }
}
