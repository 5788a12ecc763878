/**
 * Divides the log's capacity between data, history and checkpoints. This file never waits, and starts no
 * work. The shares are promises (protocol.md#limit):
 *
 *   bytes         positions   beyond this share                                  enforced in
 *   data: 45 %    -           changes that add data are rejected                 data-quota.ts
 *   log: 7/8      1/2         history is dropped, and checkpoints come earlier   schedule.ts
 *   log: 1        7/8         changes wait, except during a checkpoint           backpressure.ts
 *   OVERSHOOT     7/8         changes wait in any case                           backpressure.ts
 *
 * Changes also wait if they would use reservedBytes().
 */

import { TangoError } from '../../../common/tango-error.ts';
import { describeSizes, failedDiskError, type LogClient, type Position } from '../records/log.ts';
import type { LogGarbage } from './log-garbage.ts';
import type { Retention } from './retention.ts';

/** The share of the capacity that data may use. The log must fit two checkpoints and the changes between. */
export const DATA_SHARE = 0.45;
/** The log is too long if it fills these shares of its capacity or of its positions. */
const [BYTES_SHARE, POSITIONS_SHARE] = [7 / 8, 1 / 2];
/** Changes wait once the log occupies this share of the slots in its storage units. */
const POSITIONS_SHARE_MAX = 7 / 8;
/**
 * A store keeps space for a second checkpoint only beyond this many times a checkpoint's size: the last
 * checkpoint, the next one, and enough changes between them to make the next one worthwhile.
 */
const CHECKPOINTS_MIN = 2.75;
/**
 * Without compaction, the data may never be measured, and counting the whole log would double the file. The
 * data is assumed to have at most doubled, or grown by this much (sizes.md#a-full-disk).
 */
const UNMEASURED_BYTES = 16 * 1024 * 1024;

/** Returns the maximum size of the data of all objects, in bytes. */
export function dataBytesMax({ space, fileSpace }: LogClient): number {
  return Math.floor(Math.min(DATA_SHARE * space.capacity(), fileSpace.checkpointBytesMax()));
}

export class SpaceBudget {
  /** The space that a waiting change needs. History gives way to it. */
  waitingBytes = 0;
  /** See HistoryTrimmer.stoppedAt. */
  appendedAt: Position = -1;
  readonly #client: LogClient;
  readonly #garbage: LogGarbage;
  readonly #retention: Pick<Retention, 'isCompacted'>;

  constructor(client: LogClient, garbage: LogGarbage, retention: Pick<Retention, 'isCompacted'>) {
    this.#client = client;
    this.#garbage = garbage;
    this.#retention = retention;
  }

  /** Whether retaining the log from `position` on would leave too little space or too few positions. */
  readonly isTooLong = (position: Position): boolean => {
    return this.lacksPositions(position) || this.#client.space.used(position) > this.usedMax();
  };

  /** Whether an entry from `log.append` has stopped the last trim, so that no checkpoint can free space. */
  get isHeldByAppend(): boolean {
    return this.appendedAt >= this.#client.memory.sequencer.trimMark();
  }

  lacksPositions(from: Position): boolean {
    const { space, memory } = this.#client;
    return memory.sequencer.tail() - from > POSITIONS_SHARE * space.positionsMax;
  }

  /** Returns the size above which the log is trimmed regardless of `historyBytes`. */
  usedMax(): number {
    const { space } = this.#client;
    const physical = space.total() - this.reservedBytes() - this.waitingBytes;
    return BYTES_SHARE * Math.min(space.limit, physical);
  }

  /** Whether a store would have space for another checkpoint, after one that has to retain `hold`. */
  leavesSpaceDespite(hold: Position): boolean {
    const { space, fileSpace, memory } = this.#client;
    if (!fileSpace.isOn || space.used(hold) < this.#garbage.bytesMin()) return true;
    const retained = space.used(hold) + memory.sharedFile.segmentBytes;
    return retained + 2 * this.#garbage.costMax() <= space.total();
  }

  /** Returns the error for a change of `bytes` for which there is no space. */
  spaceError(bytes: number): TangoError {
    const { space } = this.#client;
    const failure = failedDiskError(this.#client);
    if (failure !== undefined) return failure;
    const used = space.used();
    const max = Math.min(space.limit, used + space.free() - this.reservedBytes());
    const sizes = describeSizes(bytes, used, max);
    const manual = this.#manualRemedy();
    if (this.isDiskTheCause(bytes)) {
      const text = `the disk is too full for the change and the next checkpoint: ${sizes}`;
      return new TangoError(
        'ERR_DISK_FULL',
        `${text}; ${manual ?? 'delete something'}, or free disk space`,
      );
    }
    const remedy = manual ?? 'end any long-running transaction or backup';
    const text = `the log has reached its limit, ${space.describeLimit()}, and cannot be trimmed: ${sizes}`;
    return new TangoError('ERR_LOG_FULL', `${text}; ${remedy}, or ${space.adviceOnLimit()}`);
  }

  /** Returns the remedy if only the application can trim the log. */
  #manualRemedy(): string | undefined {
    if (this.#retention.isCompacted) {
      const cause = `automatic trims stop at an entry from log.append, at position=${this.appendedAt}`;
      const remedy = `discard your old entries with tango.forget(p), where p > ${this.appendedAt}`;
      return this.isHeldByAppend ? `${cause}; ${remedy}` : undefined;
    }
    const isStored = this.#client.memory.sizes.compaction === undefined;
    const stored = 'the log has recorded compaction: false; open it with compaction: true, or ';
    return `${isStored ? stored : ''}call checkpoint() and forget()`;
  }

  /**
   * Returns the space that compaction keeps free for the next checkpoint and for deletions. An interrupted
   * checkpoint occupies a store until a later one is complete, so a store keeps space for both if it can.
   */
  reservedBytes(): number {
    const { space, fileSpace } = this.#client;
    const cost = this.publishCheckpointBytes();
    const canSpare = fileSpace.isOn && this.#retention.isCompacted;
    const spare = canSpare ? space.total() - space.reserveBytes - CHECKPOINTS_MIN * cost : 0;
    return cost + Math.max(0, Math.min(cost, spare)) + space.reserveBytes;
  }

  /** Estimates the size of the next checkpoint for all threads, and returns it. */
  publishCheckpointBytes(): number {
    const { fileSpace, memory } = this.#client;
    const isOn = this.#retention.isCompacted;
    if (!fileSpace.isOn) return isOn ? this.#garbage.costMax() : 0;
    const known = isOn ? Infinity : Math.max(this.#garbage.cost(), memory.usage.data().bytes);
    const bytes = Math.min(this.#garbage.costMax(), known + Math.max(known, UNMEASURED_BYTES));
    memory.fileUsage.setCheckpointBytes(bytes);
    return bytes;
  }

  isDiskTheCause(bytes: number): boolean {
    const { space, fileSpace } = this.#client;
    return space.isBoundByDisk() || (fileSpace.isOn && !this.exceedsLimit(bytes, 1));
  }

  /** Whether `bytes` would exceed `overshoot` times the log's limit, or the units are short of slots. */
  exceedsLimit(bytes: number, overshoot: number): boolean {
    const { space, memory } = this.#client;
    const positions = memory.sequencer.tail() - memory.sequencer.trimMark();
    return (
      space.used() + bytes > overshoot * space.limit ||
      positions > POSITIONS_SHARE_MAX * space.positionsMax
    );
  }
}
