/**
 * Owns the rule for a store's disk space (protocol.md#file-space): a change is accepted only if the file has
 * space for it and for the next checkpoint. Only allocated space counts, because a quota shows only when the
 * file fails to grow, and other files can fill the disk at any time.
 *
 *   ── in use ──┬── claims ──┬── margins ──┬── next checkpoint ──┬── reserve ──┤ end of the file
 *
 * A thread *claims* the space of a change BEFORE it reads the claims of the others, so two threads never rely
 * on the same bytes. While the margins are free too, the space is *ample*, and small entries need no claim.
 * In a log without a file, the space is always ample.
 */

import type { LogMemory } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { AdvisoryLock } from '../../shared-memory/view-table.ts';
import { headroomMargin, isRegainDue, requiredShare } from './deferred-space.ts';
import { type LogSpace, OVERSHOOT, TRIM_HINT } from './log-space.ts';
import { type Procedure, pause } from './procedure.ts';

/**
 * The share of the reserve that each use of space leaves to the uses below it. Whatever has filled the file,
 * a bulk removal (a clear() or a drop) and the small checkpoint after it therefore still fit.
 */
const RESERVE_SHARES = {
  change: 1,
  accepted: 1 / 2,
  deletion: 1 / 4,
  checkpoint: 1 / 8,
  bulkRemoval: 1 / 16,
  smallCheckpoint: 0,
} as const;
/** A checkpoint or another internal entry is small up to this share of the reserve. */
const SMALL_SHARE = 1 / 64;

export type SpaceUse = keyof typeof RESERVE_SHARES;

/** The largest entry that needs no claim while the space is ample. */
export const UNCLAIMED_BYTES_MAX = 64 * 1024;
/**
 * The margin for the next checkpoint is its own size, up to this many segments. It reveals a quota before the
 * data exceeds checkpointBytesMax(), and covers the budget of deferred-space.ts.
 */
const MARGIN_SEGMENTS = 2;
/** The journal's stand-in adds up to this many segments. For more, it starts a thread (stand-ins.ts). */
const INLINE_SEGMENTS_MAX = 2;
/** SegmentWriter.freeBytes() assumes that at most this share of a segment stays unused at its end. */
const UNUSED_END_SHARE = 1 / 4;
/** How long a change waits for a hold or a claim to end, or for space to be reclaimed. */
export const SPACE_WAIT_MS_MAX = 5000;
const POLL_MS = 1;

/** Limits the wait for the write lock of a shared store. Deadline implements it. */
export interface TimeLimit {
  readonly passed: boolean;
}

/** What FileSpace needs from LogAccess. */
interface FileClient {
  readonly memory: LogMemory;
  readonly space: LogSpace;
  readonly flight: Flight;
  readonly context: { now(): number };
  tail(): number;
  allocateInFile(bytes: number, deadline?: TimeLimit): Procedure<void>;
}

export class FileSpace {
  /** Whether the log writes to a file. */
  readonly isOn: boolean;
  /** Frees space for `log.append`, if this thread has objects open. */
  compact: (() => Procedure<void>) | undefined;
  readonly #client: FileClient;
  #claimed = 0;
  /** False while the claim is for deletions, which may use the space of the next checkpoint. */
  #isChangeClaimed = true;
  /** This thread's claim in shared memory, or -1 if it has none. */
  #published = -1;
  /** The free bytes that this thread is asking for, or 0. */
  #requested = 0;
  /** The tail at which this thread last had the free space measured exactly. */
  #measuredAt = -1;
  /** When claimOrWait() stops waiting. Consecutive calls share it, so that a queue waits only once. */
  #wait: { readonly trimMark: number; readonly endMs: number } | undefined;

  constructor(client: FileClient) {
    const { sizes, capabilities, fileUsage } = client.memory;
    this.#client = client;
    this.isOn = sizes.hasWindow === true && capabilities.hasDurableMark && !capabilities.isReadOnly;
    fileUsage.removeClaim(client.flight.thread);
  }

  /** Whether this thread may append small entries without a claim, until the next notice. */
  isAmple(): boolean {
    if (!this.isOn) return true;
    this.#publish();
    return this.ampleBytes() <= this.#client.space.allocated();
  }

  /** Claims `bytes` if the space stays ample, and returns whether it has. */
  tryClaim(bytes: number): boolean {
    if (!this.isOn) return true;
    return this.#tryClaimIf(bytes, () => this.ampleBytes(bytes));
  }

  /** Grows the file until the space is ample for a change of `bytes`, unless that is known not to fit. */
  *allocate(bytes: number): Procedure<void> {
    if (!this.isOn) return;
    this.#publish();
    if (this.#neededBytes(bytes, 'change') > this.#client.space.free()) return;
    yield* this.#grow(() => this.ampleBytes(bytes));
  }

  /**
   * Claims `bytes`, and grows the file if necessary. Returns false if they do not fit. Returns true if the
   * disk rejects writes, because the append reports that. If it throws, nothing is claimed.
   */
  *claim(bytes: number, use: SpaceUse): Procedure<boolean> {
    if (!this.isOn) return true;
    if (use === 'change') yield* this.allocate(bytes);
    const needed = (): number => (this.#isRejecting ? 0 : this.#neededBytes(bytes, use));
    while (yield* this.#tryAllocate(needed)) {
      if (!this.#tryClaimIf(bytes, needed)) continue;
      this.#isChangeClaimed &&= use === 'change';
      return true;
    }
    return false;
  }

  /** Like claim(), for `log.append`. Waits for space that is being freed, or else returns ERR_DISK_FULL. */
  *claimOrWait(bytes: number): Procedure<TangoError | undefined> {
    if (this.tryClaim(bytes)) return undefined;
    const { space, context, memory } = this.#client;
    for (; ; yield* pause(POLL_MS)) {
      // Read this BEFORE the space, which may be freed at any moment.
      const mayImprove =
        space.isReclaiming() || this.claimedBytes() > 0 || memory.fileUsage.isCompacted();
      if (yield* this.claim(bytes, 'change')) return void (this.#wait = undefined);
      const trimMark = memory.sequencer.trimMark();
      const isNew = this.#wait?.trimMark !== trimMark;
      if (isNew) this.#wait = { trimMark, endMs: context.now() + SPACE_WAIT_MS_MAX };
      const mayWait = mayImprove && context.now() < (this.#wait?.endMs ?? 0);
      if (isNew || mayWait) yield* this.compact?.() ?? [];
      else return this.error('the entry', bytes, 'change', TRIM_HINT);
    }
  }

  /** Ends a claim. Call it AFTER the entries have been passed to the log client, or have failed. */
  release(bytes: number): void {
    if (!this.isOn) return;
    const { space, memory } = this.#client;
    // Without margins, other threads need the exact count.
    if (memory.fileUsage.growthBytes() === 0) space.flush();
    this.#claimed -= bytes;
    this.#isChangeClaimed ||= this.#claimed === 0;
    this.#publish();
  }

  /**
   * Allocates `bytes` for a checkpoint or another internal entry, which may use the space that changes have
   * left free. Returns false if they do not fit.
   * @param isPart Set for a part of a large change. Other processes do not see the change's claim.
   */
  *tryAllocateInternal(bytes: number, isPart = false): Procedure<boolean> {
    return !this.isOn || (yield* this.#tryAllocate(() => this.#internalBytes(bytes, isPart)));
  }

  /**
   * Grows the file so that the space is still ample after a checkpoint of `bytes`, if possible. The next
   * change would otherwise wait for all of that growth. Does nothing unless `bytes` are already allocated, or
   * their allocation is only deferred.
   */
  *replenish(bytes: number): Procedure<void> {
    const { space, memory } = this.#client;
    if (!this.isOn || (bytes > space.allocated() && !memory.fileUsage.deferral())) return;
    const wanted = this.#withLead(bytes + this.#ampleBytes());
    // The end is fixed, so that a steady flow of changes cannot postpone the checkpoint.
    const end = memory.usage.total() + wanted;
    const remaining = (): number => (memory.threads.closed() ? 0 : end - memory.usage.total());
    if (wanted <= space.free()) yield* this.#grow(remaining);
  }

  /**
   * Returns the free bytes that the journal allocates without a request: so that ample space stays ample, and
   * to regain deferred space. A checkpoint allocates for itself, because the file shrinks after the
   * checkpoint of a close or a vacuum.
   */
  unrequestedBytes(): number {
    const { space, memory } = this.#client;
    const ample = this.#ampleBytes();
    const wanted = this.#withLead(ample);
    const isIdle = memory.views.owner(AdvisoryLock.CHECKPOINT) === 0 && !memory.threads.closed();
    const isDue = memory.fileUsage.deferral() ? isRegainDue(memory) : ample <= space.allocated();
    const hasWriters = this.claimedBytes(1) > 0;
    const mayGrow = wanted > space.allocated() && wanted <= space.free();
    return isIdle && isDue && hasWriters && mayGrow ? wanted : space.reserveBytes;
  }

  /** Whether the file has all the space that changes need, without a deferral. */
  isComplete(): boolean {
    return this.#ampleBytes() <= this.#client.space.allocated();
  }

  /** Whether the file has to grow by so much that it should not happen on the event loop. */
  isFarBehind(): boolean {
    const { space, memory } = this.#client;
    if (!this.isOn) return false;
    const lacking = Math.max(this.#requested, this.unrequestedBytes()) - space.allocated();
    return lacking > INLINE_SEGMENTS_MAX * memory.sharedFile.segmentBytes;
  }

  /** Checks an accepted entry of `log.append` again, because other processes may have used its space. */
  *confirm(bytes: number, deadline: TimeLimit): Procedure<void> {
    if (yield* this.#tryAllocate(() => bytes + this.#keptBytes(bytes, 'accepted'), deadline))
      return;
    throw this.error('the entry', bytes, 'accepted', TRIM_HINT);
  }

  /** Whether tryAllocateInternal() would succeed without waiting. */
  isAllocatedInternal(bytes: number, isPart: boolean): boolean {
    return !this.isOn || this.#internalBytes(bytes, isPart) <= this.#client.space.allocated();
  }

  /** Returns ERR_DISK_FULL for `bytes` that do not fit. */
  error(what: string, bytes: number, use: SpaceUse, remedy: string): TangoError {
    const free = this.#client.space.free() - (this.#neededBytes(bytes, use) - bytes);
    const sizes = `needed=${Math.ceil(bytes)}, free=${Math.max(0, Math.floor(free))}`;
    const text = `the disk is too full for ${what}: ${sizes}; ${remedy}, or free disk space`;
    return new TangoError('ERR_DISK_FULL', text);
  }

  /** Called after the free space has decreased. Closes the fast paths once the space is no longer ample. */
  onSpaceUsed(): void {
    if (this.#published >= 0 && !this.isAmple()) this.#client.memory.threads.notice();
  }

  /** Called when an append on the slow path has ended. */
  onAppendEnded(): void {
    if (this.#published > 0) this.#publish();
  }

  /** Returns the claims of this process, with `extraBytes` for each thread that writes. */
  claimedBytes(extraBytes = 0): number {
    return this.isOn ? this.#client.memory.fileUsage.claimed(this.#isAlive, extraBytes) : 0;
  }

  /** Returns the space that a change of `bytes` needs, besides the next checkpoint and the reserve. */
  bytesFor(bytes: number): number {
    return this.isOn ? bytes + this.#unusedBytes(bytes) + this.claimedBytes() : bytes;
  }

  /** Returns the free bytes with which the space is still ample after a change of `bytes`. */
  ampleBytes(bytes = 0): number {
    return this.#ampleBytes(bytes, this.#checkpointBytes(bytes));
  }

  /**
   * Returns the size of the largest checkpoint after which the next one still fits. The trimmed part of the
   * oldest segment is not free, which matters on a small disk.
   */
  checkpointBytesMax(): number {
    if (!this.isOn) return Number.POSITIVE_INFINITY;
    const { space, memory } = this.#client;
    const bytes = Math.max(0, memory.fileUsage.capacity() - space.reserveBytes);
    return Math.max((bytes - memory.sharedFile.segmentBytes) / 2, bytes / 3);
  }

  /** Returns the free bytes below which the changes of another process may be waiting for space. */
  nearlyFullBytes(): number {
    return this.ampleBytes() + MARGIN_SEGMENTS * this.#client.memory.sharedFile.segmentBytes;
  }

  /**
   * Adds a *lead* to `bytes`, and caps them at the file's maximum size. The file stays up to a segment
   * ahead of the changes, so that neither a change nor a read of that change waits for the file to grow.
   * Benchmark: the p99 of `tangolog bench ycsb --records 1000 --rate 10000 --seconds 8 --durability later`.
   */
  #withLead(bytes: number): number {
    const { space, memory } = this.#client;
    const { journalStats, usage, fileUsage, sharedFile } = memory;
    // A program that writes little must not grow the file for nothing.
    const lead = Math.min(usage.total() - fileUsage.openedTotal(), sharedFile.segmentBytes);
    // Go by the file's size, because trimmed entries occupy it until they are reclaimed.
    const growthMax = OVERSHOOT * space.limit - journalStats[JournalStat.FILE_BYTES];
    const max = space.allocated() + (1 - UNUSED_END_SHARE) * growthMax;
    return Math.min(bytes + lead, max);
  }

  #neededBytes(bytes: number, use: SpaceUse): number {
    return this.bytesFor(bytes) + this.#keptBytes(bytes, use);
  }

  #internalBytes(bytes: number, isPart: boolean): number {
    if (isPart && this.#isChangeClaimed && this.#client.memory.capabilities.hasOtherProcesses)
      return bytes + this.#keptBytes(bytes, 'accepted');
    const isSmall = bytes <= SMALL_SHARE * this.#client.space.reserveBytes;
    const kept = this.#keptBytes(bytes, isSmall ? 'smallCheckpoint' : 'checkpoint');
    return bytes + this.#unusedBytes(bytes) + kept;
  }

  /** Returns the space that has to stay free after `bytes` of this use. */
  #keptBytes(bytes: number, use: SpaceUse): number {
    const isChange = use === 'change' || use === 'accepted';
    const checkpoint = isChange ? this.#withinLimit(this.#checkpointBytes(bytes)) : 0;
    return checkpoint + RESERVE_SHARES[use] * this.#client.space.reserveBytes;
  }

  /** Returns the space to allocate for the next checkpoint, before a change of `bytes`. */
  #checkpointBytes(bytes: number): number {
    const { space, memory } = this.#client;
    return memory.fileUsage.checkpointBytes() * requiredShare(memory, space.pending + bytes);
  }

  /** Like ampleBytes(), for the given space of the next checkpoint. By default, none of it is deferred. */
  #ampleBytes(bytes = 0, checkpoint = this.#client.memory.fileUsage.checkpointBytes()): number {
    const { space, memory } = this.#client;
    const marginMax = MARGIN_SEGMENTS * memory.sharedFile.segmentBytes + headroomMargin(memory);
    const margin = Math.min(checkpoint, marginMax);
    // A thread can append this much before it notices that the space is no longer ample.
    const unclaimed = space.flushBytes + Math.min(UNCLAIMED_BYTES_MAX, memory.sizes.entryBytesMax);
    const changes = bytes + this.#unusedBytes(bytes) + this.claimedBytes(unclaimed);
    return changes + this.#withinLimit(checkpoint + margin) + space.reserveBytes;
  }

  /** Caps the space for a checkpoint, to keep the file within its maximum size (sizes.md#the-file). */
  #withinLimit(bytes: number): number {
    const { space } = this.#client;
    const max = OVERSHOOT * space.limit;
    return max === Infinity ? bytes : Math.max(0, Math.min(bytes, max - space.used()));
  }

  /** An entry does not span segments, so each large entry that is not written yet may waste its own size. */
  #unusedBytes(bytes: number): number {
    const { space, memory } = this.#client;
    const { entryBytesMax } = memory.sizes;
    if (entryBytesMax <= UNUSED_END_SHARE * memory.sharedFile.segmentBytes) return 0;
    return Math.min(bytes, entryBytesMax) + (space.backlog() + space.inFlight) / 2;
  }

  /** @param needed Counts `bytes` in addition to the claims. */
  #tryClaimIf(bytes: number, needed: () => number): boolean {
    this.#claimed += bytes;
    this.#publish();
    // Read the claims BEFORE the space: a thread counts its entries, and THEN releases its claim.
    if (needed() - bytes <= this.#client.space.allocated()) return true;
    this.release(bytes);
    return false;
  }

  /** Returns true once `needed()` bytes are allocated or the disk rejects writes, and otherwise false. */
  *#tryAllocate(needed: () => number, deadline?: TimeLimit): Procedure<boolean> {
    const client = this.#client;
    for (let hasMeasured = false; ;) {
      if (needed() <= client.space.allocated() || this.#isRejecting) return true;
      if (needed() <= client.space.free()) yield* this.#grow(needed, deadline);
      else if (hasMeasured || this.#measuredAt === client.tail()) return false;
      else {
        // The estimate is too low while entries wait for the journal.
        const tail = client.tail();
        yield* this.#client.allocateInFile(0, deadline);
        [hasMeasured, this.#measuredAt] = [true, tail];
      }
    }
  }

  /** Grows the file until `wanted()` bytes are allocated, or until it cannot grow. */
  *#grow(wanted: () => number, deadline?: TimeLimit): Procedure<void> {
    const { space, memory } = this.#client;
    const mayGrow = (): boolean =>
      wanted() > space.allocated() && memory.fileUsage.growthBytes() > 0 && !this.#isRejecting;
    while (mayGrow()) {
      this.#requested = Math.ceil(wanted());
      try {
        yield* this.#client.allocateInFile(this.#requested, deadline);
      } finally {
        this.#requested = 0;
      }
      if (mayGrow()) yield* pause(POLL_MS);
    }
  }

  #publish(): void {
    const { space, memory, flight } = this.#client;
    const bytes = this.#claimed + Math.floor(space.inFlight / space.flushBytes) * space.flushBytes;
    if (bytes !== this.#published) memory.fileUsage.setClaim(flight.thread, bytes);
    this.#published = bytes;
  }

  get #isRejecting(): boolean {
    return this.#client.memory.sequencer.rejectReason() !== 0;
  }

  readonly #isAlive = (thread: number): boolean =>
    this.#client.memory.threads.state(thread) === ThreadState.ALIVE;
}
