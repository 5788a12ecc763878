/**
 * Makes changes wait while the log has no space for them. Compaction normally stays ahead of the changes, so
 * a change waits only if changes have outrun the checkpoints, or if a hold prevents trimming. In a store, an
 * accepted change holds a claim on the file's space (runtime/log/file-space.ts).
 *
 * The limits here are promises (protocol.md#limit).
 */
import { TangoError } from '../../../common/tango-error.ts';
import {
  describeSizes,
  OVERSHOOT,
  type Position,
  type Procedure,
  pause,
  SPACE_WAIT_MS_MAX,
  type SpaceUse,
} from '../records/log.ts';
import type { LogGarbage } from './log-garbage.ts';
import type { CheckpointContext } from './state-encoder.ts';

/** Changes wait once the log occupies this share of the slots in its storage units. */
const POSITIONS_SHARE_MAX = 7 / 8;
const POLL_MS = 1;
/**
 * A store keeps space for a second checkpoint only beyond this many times a checkpoint's size: the last
 * checkpoint, the next one, and enough changes between them to make the next one worthwhile.
 */
const CHECKPOINTS_MIN = 2.75;

/**
 * Without compaction, the data may never be measured, and counting the whole log would double the file. The
 * data is assumed to have at most doubled, or grown by this much (durability.md#a-full-disk).
 */
const UNMEASURED_BYTES = 16 * 1024 * 1024;

export type ChangeUse = Extract<SpaceUse, 'change' | 'deletion' | 'bulkRemoval'>;
/** The bytes of an entry's changes for each use, and how much they add to the data. */
export type SpaceNeeds = Record<ChangeUse | 'growth', number>;
export type SpaceErrors = Partial<Record<ChangeUse, TangoError>>;

/** What Backpressure needs from Compaction. */
interface Compactor {
  readonly isOn: boolean;
  readonly isRunning: boolean;
  readonly isWriting: boolean;
  runForSpace(isForced?: boolean): Procedure<void>;
}

export class Backpressure {
  /** The space that the change in makeSpace() needs. History gives way to it. Read-only outside. */
  waitingBytes = 0;
  readonly #context: CheckpointContext;
  readonly #compaction: Compactor;
  readonly #garbage: LogGarbage;
  /** The tail after the last checkpoint that was written only because a change had no space. */
  #forcedAt: Position = -1;
  /** The hold and the trim that a change has timed out waiting for. Later changes do not wait for them. */
  #stuckAt = '';
  /** The claim for the entry that the outbox is sending. */
  #claimed = 0;

  constructor(context: CheckpointContext, compaction: Compactor, garbage: LogGarbage) {
    this.#context = context;
    this.#compaction = compaction;
    this.#garbage = garbage;
  }

  /**
   * Whether a change of `bytes` would exceed the log's size limit or use space that the next checkpoint
   * needs, or the storage units are running out of slots.
   */
  lacksSpace(bytes: number, growth = bytes): boolean {
    const { space, fileSpace } = this.#context.client;
    const { isOn } = this.#compaction;
    return (
      fileSpace.bytesFor(this.#withGrowth(bytes, growth)) + this.reservedBytes() > space.free() ||
      this.#exceedsLimit(bytes, isOn && this.#compaction.isWriting ? OVERSHOOT : 1)
    );
  }

  /** Claims the space for an entry of `bytes` that may all be new data, if the file has ample space. */
  tryClaim(bytes: number): boolean {
    const claim = this.#withGrowth(bytes, bytes);
    const isClaimed = this.#context.client.fileSpace.tryClaim(claim);
    if (isClaimed) this.#claimed += claim;
    return isClaimed;
  }

  /** Grows the file so that tryClaim() succeeds, if possible. Returns any error except a lack of space. */
  *allocate(bytes: number): Procedure<TangoError | undefined> {
    try {
      this.publishCheckpointBytes();
      return void (yield* this.#context.client.fileSpace.allocate(this.#withGrowth(bytes, bytes)));
    } catch (error) {
      if (error instanceof TangoError) return error;
      throw error;
    }
  }

  release(): void {
    this.#context.client.fileSpace.release(this.#claimed);
    this.#claimed = 0;
  }

  /** Claims the space for an entry's changes. Returns an error for each use that has to be rejected. */
  *errorsFor(needs: SpaceNeeds): Procedure<SpaceErrors> {
    const { fileSpace } = this.#context.client;
    const removals = needs.deletion + needs.bulkRemoval;
    try {
      if (yield* this.makeSpace(needs.change + removals, needs.growth)) return {};
      const change = this.spaceError(needs.change + removals);
      if (removals === 0 || (yield* this.#claim(removals, 'deletion'))) return { change };
      const deletion = fileSpace.error(
        'a deletion',
        removals,
        'deletion',
        'clear or drop an object',
      );
      const hasSpace = yield* this.#claim(needs.bulkRemoval, 'bulkRemoval');
      return hasSpace ? { change, deletion } : { change, deletion, bulkRemoval: deletion };
    } catch (error) {
      if (error instanceof TangoError)
        return { change: error, deletion: error, bulkRemoval: error };
      throw error;
    } finally {
      this.waitingBytes = 0;
    }
  }

  /**
   * Compacts the log, or waits for the thread that is compacting it, until there is space for a change of
   * `bytes` that adds `growth` bytes of data. Claims that space, or returns false.
   */
  *makeSpace(bytes: number, growth: number): Procedure<boolean> {
    const { client, holds, lowestHold, playback } = this.#context;
    const { space, fileSpace } = client;
    const compaction = this.#compaction;
    const { sequencer } = client.memory;
    const needed = this.#withGrowth(bytes, growth);
    const claim = (): Procedure<boolean> => this.#claim(needed, 'change');
    let endMs = client.context.now() + SPACE_WAIT_MS_MAX;
    // Stop waiting if the disk rejects writes. The append reports that error.
    for (; sequencer.rejectReason() === 0; yield* pause(POLL_MS)) {
      if (!this.lacksSpace(bytes, growth) && (yield* claim())) return true;
      const [tail, trimMark, start] = [client.tail(), sequencer.trimMark(), this.#garbage.start];
      const wasWriting = compaction.isWriting;
      // Only playback shows that another thread or process has finished its checkpoint.
      if (client.memory.capabilities.outlivesProcess) yield* playback.playTo(tail);
      this.waitingBytes = fileSpace.bytesFor(needed);
      if (compaction.isOn) yield* compaction.runForSpace();
      else if (!fileSpace.isOn || this.#exceedsLimit(bytes, 1)) return false;
      // Read this BEFORE the space, which may be freed at any moment.
      const isFreeing = space.isReclaiming() || fileSpace.claimedBytes() > 0;
      if (!this.lacksSpace(bytes, growth) && (yield* claim())) return true;
      // There is no timeout as long as some thread is making progress. A checkpoint that another thread has
      // finished during this round counts, because the trim that follows it may still be missing.
      const hasMoved = sequencer.trimMark() !== trimMark || this.#garbage.start !== start;
      if (hasMoved || wasWriting || compaction.isWriting || compaction.isRunning) {
        endMs = client.context.now() + SPACE_WAIT_MS_MAX;
        continue;
      }
      const hold = lowestHold();
      const isHeld = compaction.isOn && space.used(hold) >= this.#garbage.bytesMin();
      // Do not wait for this thread's own hold: the change may be the commit that releases it.
      const isOwnHold = isHeld && holds.lowest === hold;
      const fits = fileSpace.isOn || bytes + (isOwnHold ? 0 : this.reservedBytes()) <= space.free();
      if (fits && (isOwnHold || !this.#exceedsLimit(bytes, OVERSHOOT)) && (yield* claim()))
        return true;
      if (!isHeld && this.#mayForceCheckpoint(bytes, isFreeing)) {
        yield* compaction.runForSpace(true);
        if (!compaction.isWriting) this.#forcedAt = client.tail();
        continue;
      }
      // Other threads may have used the space after this round found no compaction due.
      const hasLostRace = fileSpace.isOn && !isHeld && client.tail() !== tail;
      if (!isFreeing && !hasLostRace && (!isHeld || isOwnHold)) return false;
      const state = `${isHeld && hold} ${client.memory.usage.reclaimedTo()} ${trimMark}`;
      if (client.context.now() >= endMs) this.#stuckAt = state;
      if (this.#stuckAt === state) return false;
    }
    return true;
  }

  /**
   * Whether to write a checkpoint that is not due. The last one may have replaced nothing, because of a
   * change that was appended while it was written (replaced-range.ts).
   */
  #mayForceCheckpoint(bytes: number, isFreeing: boolean): boolean {
    const { client } = this.#context;
    const { space } = client;
    if (!this.#compaction.isOn || this.#forcedAt === client.tail()) return false;
    if (!this.#isDiskTheCause(bytes)) return true;
    // Deletions must get their checkpoint before they have used up the reserve.
    const garbage = space.used() - this.#garbage.costMax();
    return (
      !isFreeing && this.#garbage.costMax() <= space.free() && garbage >= space.reserveBytes / 2
    );
  }

  /** Returns the error for a change of `bytes` for which makeSpace() has found no space. */
  spaceError(bytes: number): TangoError {
    const { space } = this.#context.client;
    const used = space.used();
    const max = Math.min(space.limit, used + space.free() - this.reservedBytes());
    const sizes = describeSizes(bytes, used, max);
    if (this.#isDiskTheCause(bytes)) {
      const text = `the disk is too full for the change and the next checkpoint: ${sizes}`;
      return new TangoError('ERR_DISK_FULL', `${text}; delete something, or free disk space`);
    }
    const remedy = this.#compaction.isOn
      ? 'end any long-running transaction or backup'
      : 'call checkpoint() and forget()';
    const text = `the log has reached its limit, ${space.describeLimit()}, and cannot be trimmed: ${sizes}`;
    return new TangoError('ERR_LOG_FULL', `${text}; ${remedy}, or ${space.adviceOnLimit()}`);
  }

  /**
   * Returns the space that compaction keeps free for the next checkpoint and for deletions. An interrupted
   * checkpoint occupies a store until a later one is complete, so a store keeps space for both if it can.
   */
  reservedBytes(): number {
    const { space, fileSpace } = this.#context.client;
    const cost = this.publishCheckpointBytes();
    const canSpare = fileSpace.isOn && this.#compaction.isOn;
    const spare = canSpare ? space.total() - space.reserveBytes - CHECKPOINTS_MIN * cost : 0;
    return cost + Math.max(0, Math.min(cost, spare)) + space.reserveBytes;
  }

  /** Estimates the size of the next checkpoint for all threads, and returns it. */
  publishCheckpointBytes(): number {
    const { fileSpace, memory } = this.#context.client;
    const { isOn } = this.#compaction;
    if (!fileSpace.isOn) return isOn ? this.#garbage.costMax() : 0;
    const known = isOn ? Infinity : Math.max(this.#garbage.cost(), memory.usage.data().bytes);
    const bytes = Math.min(this.#garbage.costMax(), known + Math.max(known, UNMEASURED_BYTES));
    memory.fileUsage.setCheckpointBytes(bytes);
    return bytes;
  }

  *#claim(bytes: number, use: SpaceUse): Procedure<boolean> {
    const isClaimed = yield* this.#context.client.fileSpace.claim(bytes, use);
    if (isClaimed) this.#claimed += bytes;
    return isClaimed;
  }

  /** In a store, a change also needs the space by which it enlarges the next checkpoint. */
  #withGrowth(bytes: number, growth: number): number {
    return this.#context.client.fileSpace.isOn ? bytes + growth : bytes;
  }

  #isDiskTheCause(bytes: number): boolean {
    const { space, fileSpace } = this.#context.client;
    return space.isBoundByDisk() || (fileSpace.isOn && !this.#exceedsLimit(bytes, 1));
  }

  /** Whether `bytes` would exceed `overshoot` times the log's limit, or the units are short of slots. */
  #exceedsLimit(bytes: number, overshoot: number): boolean {
    const { space, memory } = this.#context.client;
    const positions = memory.sequencer.tail() - memory.sequencer.trimMark();
    return (
      space.used() + bytes > overshoot * space.limit ||
      positions > POSITIONS_SHARE_MAX * space.positionsMax
    );
  }
}
