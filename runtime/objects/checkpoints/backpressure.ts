/**
 * Makes changes wait while the log has no space for them. Compaction normally stays ahead of the changes, so
 * a change waits only if changes have outrun the checkpoints, or if a hold prevents trimming.
 *
 * The limits here are promises (protocol.md#limit).
 */
import { TangoError } from '../../../common/tango-error.ts';
import { describeSizes, OVERSHOOT, type Position, type Procedure, pause } from '../records/log.ts';
import type { LogGarbage } from './log-garbage.ts';
import type { CheckpointContext } from './state-encoder.ts';

/** Changes wait once the log occupies this share of the slots in its storage units. */
const POSITIONS_SHARE_MAX = 7 / 8;
const POLL_MS = 1;
/** How long a change waits for another thread to release a hold, or for space to be reclaimed. */
const WAIT_MS_MAX = 5000;

/** What Backpressure needs from Compaction. */
interface Compactor {
  readonly isOn: boolean;
  readonly isRunning: boolean;
  readonly isWriting: boolean;
  runForSpace(isForced?: boolean): Procedure<void>;
}

export class Backpressure {
  readonly #context: CheckpointContext;
  readonly #compaction: Compactor;
  readonly #garbage: LogGarbage;
  /** The tail after the last checkpoint that was written only because a change had no space. */
  #forcedAt: Position = -1;
  /** A hold that a change has timed out waiting for. Later changes do not wait for this hold. */
  #stuckHold: Position | undefined;

  constructor(context: CheckpointContext, compaction: Compactor, garbage: LogGarbage) {
    this.#context = context;
    this.#compaction = compaction;
    this.#garbage = garbage;
  }

  /**
   * Whether a change of `bytes` would exceed the log's size limit or use space that the next checkpoint
   * needs, or the storage units are running out of slots.
   */
  lacksSpace(bytes: number): boolean {
    const { isOn } = this.#compaction;
    return this.#exceeds(bytes, isOn && this.#compaction.isWriting ? OVERSHOOT : 1);
  }

  /**
   * Compacts the log, or waits for the thread that is compacting it, until there is space for a change of
   * `bytes`. Returns false if the change has to be rejected.
   */
  *makeSpace(bytes: number): Procedure<boolean> {
    const { client, holds, lowestHold } = this.#context;
    const compaction = this.#compaction;
    const { sequencer } = client.memory;
    let endMs = client.context.now() + WAIT_MS_MAX;
    // Stop waiting if the disk rejects writes. The append reports that error.
    for (; this.lacksSpace(bytes) && sequencer.rejectReason() === 0; yield* pause(POLL_MS)) {
      if (!compaction.isOn) return false;
      const [trimMark, start] = [sequencer.trimMark(), this.#garbage.start];
      const wasWriting = compaction.isWriting;
      yield* compaction.runForSpace();
      // Read this BEFORE the space, which may be reclaimed at any moment.
      const isReclaiming = client.space.isReclaiming();
      if (!this.lacksSpace(bytes)) return true;
      // There is no timeout as long as some thread is making progress. A checkpoint that another thread has
      // finished during this round counts, because the trim that follows it may still be missing.
      const hasMoved = sequencer.trimMark() !== trimMark || this.#garbage.start !== start;
      if (hasMoved || wasWriting || compaction.isWriting || compaction.isRunning) {
        endMs = client.context.now() + WAIT_MS_MAX;
        continue;
      }
      if (!this.#exceeds(bytes, OVERSHOOT)) return true;
      const hold = lowestHold();
      const isHeld = client.space.used(hold) >= this.#garbage.bytesMin();
      // Do not wait for this thread's own hold: the change may be the commit that releases it.
      if (isHeld && holds.lowest === hold) return bytes <= client.space.free();
      // If neither a hold nor the disk is the cause, force one more checkpoint. The last one may have
      // replaced nothing, because of a change that was appended while it was written (replaced-range.ts).
      if (!isHeld && !client.space.isBoundByDisk() && this.#forcedAt !== client.tail()) {
        yield* compaction.runForSpace(true);
        if (!compaction.isWriting) this.#forcedAt = client.tail();
        continue;
      }
      const mayImprove = isReclaiming || (isHeld && hold !== this.#stuckHold);
      if (mayImprove && client.context.now() < endMs) continue;
      this.#stuckHold = hold;
      return false;
    }
    return true;
  }

  /** Returns the error for a change of `bytes` for which makeSpace() has found no space. */
  spaceError(bytes: number): TangoError {
    const { space } = this.#context.client;
    const used = space.used();
    const max = Math.min(space.limit, used + space.free() - this.reservedBytes());
    const sizes = describeSizes(bytes, used, max);
    if (space.isBoundByDisk()) {
      const text = `the disk is too full for the change and the next checkpoint: ${sizes}`;
      return new TangoError('ERR_DISK_FULL', `${text}; delete something, or free disk space`);
    }
    const remedy = this.#compaction.isOn
      ? 'end any long-running transaction or backup'
      : 'call checkpoint() and forget()';
    const text = `the log has reached its limit, ${space.describeLimit()}, and cannot be trimmed: ${sizes}`;
    return new TangoError('ERR_LOG_FULL', `${text}; ${remedy}, or ${space.adviceOnLimit()}`);
  }

  /** Like lacksSpace(), with the log's limit multiplied by `overshoot`. */
  #exceeds(bytes: number, overshoot: number): boolean {
    const { space, memory } = this.#context.client;
    const positions = memory.sequencer.tail() - memory.sequencer.trimMark();
    return (
      space.used() + bytes > overshoot * space.limit ||
      positions > POSITIONS_SHARE_MAX * space.positionsMax ||
      bytes + this.reservedBytes() > space.free()
    );
  }

  /** Returns the space that has to stay free for the next checkpoint and for deletions. */
  reservedBytes(): number {
    const { space } = this.#context.client;
    return this.#compaction.isOn ? this.#garbage.costMax() + space.reserveBytes : 0;
  }
}
