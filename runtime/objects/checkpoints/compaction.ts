/**
 * Decides when to write a checkpoint and how much to trim, in the same way in memory, on disk and over etcd:
 *
 *   checkpoint   when it would replace at least twice its own size, and at least 4 MiB
 *   trim         up to the newest checkpoint that leaves `historyBytes` of changes (history-trimmer.ts)
 *
 * Both happen earlier if the log nears its limit or the disk fills up: history gives way first. A checkpoint
 * is exempt from the limit, so changes never compete with it for space. They only wait for it if they have
 * outrun it.
 */
import { nominalBytes } from '../../../actors/log-memory.ts';
import { TangoError } from '../../../actors/tango-error.ts';
import type { UsageMoment } from '../../../shared-memory/log-usage.ts';
import type { CheckpointIndex } from '../base/checkpoint-index.ts';
import {
  describeSizes,
  type Position,
  type Procedure,
  pause,
  Settled,
  untilRefused,
  untilTrimsKept,
} from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { CheckpointRequests } from './checkpoint-requests.ts';
import type { Checkpointer } from './checkpointer.ts';
import { HistoryTrimmer } from './history-trimmer.ts';
import { LogGarbage } from './log-garbage.ts';
import type { CheckpointWorld } from './state-encoder.ts';
import { WriterWatch } from './writer-watch.ts';

/**
 * Checkpoints then add at most half to the bytes written, and a restart reads at most three times the data.
 */
const GARBAGE_PER_COST = 2;
const GARBAGE_BYTES_MIN = 4 * 1024 * 1024;
/** The same as a share of a small capacity. */
const GARBAGE_SHARE_MIN = 1 / 32;
/** The default history, as a share of the limit, for a low and for a high `compaction.trigger`. */
const [HISTORY_SHARE_MIN, HISTORY_SHARE_MAX] = [1 / 4, 7 / 16];
/** A log that fills this share of its capacity or of its positions is too long. */
const [BYTES_SHARE, POSITIONS_SHARE] = [7 / 8, 1 / 2];
/** How far a checkpoint under way, or a transaction that holds the log, may take it beyond its limit. */
const OVERSHOOT = 1.5;
/** How often a thread checks the rules while it appends the least garbage. */
const CHECKS = 16;
const WAIT_MS = 1;
/** How long a change waits for another thread's transaction, or for memory to be reclaimed. */
const HELD_MS_MAX = 5000;

export interface CompactionContext extends CheckpointWorld {
  readonly checkpointer: Checkpointer;
  readonly requests: CheckpointRequests;
}

export class Compaction {
  /** False: the application writes checkpoints and trims. */
  readonly isOn: boolean;
  readonly history: HistoryTrimmer;
  /** This thread's counters at which isDue() checks the rules again. The first check comes at once. */
  checksAgainAt = { bytes: 0, appends: 0 };
  readonly #context: CompactionContext;
  readonly #garbage: LogGarbage;
  readonly #writer: WriterWatch;
  #isRunning = false;
  /**
   * The log's total bytes at which the history is trimmed next, and before which no checkpoint is retried.
   */
  #trimAt = 0;
  #retryAt = 0;
  /** The counters at the start of the last checkpoint that failed, until deletions have allowed a retry. */
  #failedAt: UsageMoment | undefined;
  /** The tail when a waiting change last made this thread compact. */
  #retriedAt: Position = -1;
  /** The tail after the last checkpoint that was written only because a change had no space. */
  #forcedAt: Position = -1;
  /** What tend() saw last. */
  #tended = { position: 0, pin: Number.POSITIVE_INFINITY };
  /** A hold that has kept a change waiting in vain. Later changes do not wait for it. */
  #stuckHold: Position | undefined;

  /** `trigger`: the option `compaction.trigger`; 0: there is no compaction. */
  constructor(context: CompactionContext, trigger: number) {
    const { memory, space } = context.client;
    const share = Math.max(HISTORY_SHARE_MIN, Math.min(trigger, HISTORY_SHARE_MAX));
    const { historyBytes = share * nominalBytes(memory.sizes) * space.chains } = memory.sizes;
    this.#context = context;
    this.isOn = trigger > 0;
    this.history = new HistoryTrimmer(context, historyBytes);
    this.#garbage = new LogGarbage(context);
    this.#writer = new WriterWatch(context.client);
  }

  /** Whether this thread is compacting, or is encoding states for another thread's checkpoint. */
  get isBusy(): boolean {
    return this.#isRunning || this.#context.checkpointer.offers.isOffering;
  }

  /** Whether any thread of any process is writing a checkpoint. */
  get isWriting(): boolean {
    return this.#writer.incarnation !== 0 || this.#context.checkpointer.turns.isElsewhere;
  }

  marked(): void {
    this.#garbage.marked();
  }

  checkpointed(index: CheckpointIndex): void {
    this.#garbage.checkpointed(index);
  }

  /** See LogGarbage.opened(). */
  opened(object: ObjectId, count: number): void {
    this.#garbage.opened(object, count);
    // The new view may have played removals although the thread's position is unchanged.
    this.#tended.position = -1;
  }

  /** Call after a change: whether run() should be called. Checks the rules only now and then. */
  isDue(): boolean {
    const { client, requests } = this.#context;
    const { appendedBytes, appends } = client.counters;
    const checks =
      appendedBytes >= this.checksAgainAt.bytes || appends >= this.checksAgainAt.appends;
    if (checks) {
      const bytes = this.#garbageMin() / CHECKS;
      this.checksAgainAt = {
        bytes: appendedBytes + bytes,
        appends: appends + bytes / client.space.footprint(0, 1),
      };
    }
    if (!this.isOn || this.#isRunning) return false;
    return requests.isDue || (checks && (this.#isTrimDue() || this.#isCheckpointDue()));
  }

  /** Call now and then: deletions and closed feeds make the log compactable without adding much to it. */
  tend(): void {
    const { client, playback } = this.#context;
    if (!this.isOn || this.#isRunning) return;
    const pin =
      client.memory.sizes.historyBytes === undefined ? Infinity : this.history.lowestPin();
    const hasPinMoved = pin > this.#tended.pin;
    const hasChanged = playback.position !== this.#tended.position;
    this.#tended = { position: playback.position, pin };
    if (hasPinMoved) this.#trimAt = 0;
    if (hasChanged) this.#garbage.checkForRemovals();
    const mayRetry = this.#mayFitAfterDeletions();
    if (mayRetry) [this.#retryAt, this.#failedAt] = [0, undefined];
    if (hasPinMoved || hasChanged || mayRetry) this.checksAgainAt = { bytes: 0, appends: 0 };
  }

  /** Applies both rules once, and answers requests. `isForced`: writes a checkpoint even if none is due. */
  *run(isForced = false): Procedure<void> {
    if (this.#isRunning) return;
    const { checkpointer, client, requests } = this.#context;
    this.#isRunning = true;
    try {
      // FIRST: a request that cannot be met is not tried again at each change.
      const requested = requests.take();
      const written = client.counters.checkpoints;
      if (this.#isTrimDue()) yield* this.#trim();
      if (isForced || this.#isCheckpointDue()) yield* this.#tryCheckpoint(isForced);
      else if (requested !== undefined) yield* checkpointer.cover(requested);
      if (client.counters.checkpoints !== written) yield* this.#afterCheckpoint();
    } finally {
      this.#isRunning = false;
    }
  }

  /** For `tango.checkpoint`. Throws ERR_LOG_FULL if nothing trims a log that is far beyond its limit. */
  *checkpoint(): Procedure<Position> {
    const { checkpointer, client } = this.#context;
    if (!this.isOn && client.space.used() > OVERSHOOT * client.space.limit)
      throw this.spaceError(this.#garbage.cost());
    if (this.isOn && this.#isTrimDue()) yield* this.#trim();
    const covered = yield* checkpointer.checkpoint();
    yield* this.#afterCheckpoint();
    return covered;
  }

  /** Before a store is closed: writes a checkpoint if that is due, or makes the next open much faster. */
  *runAtClose(garbagePerCost: number, garbageMin: number): Procedure<void> {
    const { checkpointer, client } = this.#context;
    while (this.#isRunning) yield* pause(WAIT_MS);
    this.tend();
    if (this.isOn) yield* this.run();
    const isDue = (): boolean =>
      this.#garbage.bytes() >= Math.max(garbageMin, garbagePerCost * this.#garbage.cost());
    if (!this.isOn || !isDue()) return;
    const written = client.counters.checkpoints;
    yield* checkpointer.tryWrite(isDue, {});
    if (client.counters.checkpoints !== written) yield* this.#trim();
  }

  /** Whether a change of `bytes` would exceed the limit, or take the space that is reserved. */
  lacksSpace(bytes: number, overshoot = this.isOn && this.isWriting ? OVERSHOOT : 1): boolean {
    const { space, memory } = this.#context.client;
    const positions = memory.sequencer.tail() - memory.sequencer.trimMark();
    if (
      space.used() + bytes > overshoot * space.limit ||
      positions > BYTES_SHARE * space.positionsMax
    )
      return true;
    return bytes + this.#reservedBytes() > space.free();
  }

  /** Compacts, or waits for the thread that does, until a change of `bytes` has space. False: it has none. */
  *makeSpace(bytes: number): Procedure<boolean> {
    const { client, holds, lowestHold } = this.#context;
    const { sequencer } = client.memory;
    let endMs = client.context.now() + HELD_MS_MAX;
    // If the disk refuses writes, the append reports that.
    for (; this.lacksSpace(bytes) && sequencer.refused() === 0; yield* pause(WAIT_MS)) {
      if (!this.isOn) return false;
      const trimMark = sequencer.trimMark();
      yield* this.#runUnlessRefused();
      if (!this.lacksSpace(bytes)) return true;
      if (this.#isRunning || this.isWriting || sequencer.trimMark() !== trimMark) {
        endMs = client.context.now() + HELD_MS_MAX;
        continue;
      }
      if (!this.lacksSpace(bytes, OVERSHOOT)) return true;
      const hold = lowestHold();
      const isHeld = client.space.used(hold) >= this.#garbageMin();
      // The change may be the commit that ends the hold.
      if (isHeld && holds.lowest === hold) return bytes <= client.space.free();
      // A change that was under way may have kept the last checkpoint from replacing anything.
      if (!isHeld && !client.space.isBoundByDisk() && this.#forcedAt !== client.tail()) {
        yield* this.#runUnlessRefused(true);
        if (!this.isWriting) this.#forcedAt = client.tail();
        continue;
      }
      const mayEnd = client.space.isReclaiming() || (isHeld && hold !== this.#stuckHold);
      if (mayEnd && client.context.now() < endMs) continue;
      this.#stuckHold = hold;
      return false;
    }
    return true;
  }

  /** The error for a change of `bytes` for which makeSpace() has found no space. */
  spaceError(bytes: number): TangoError {
    const { space } = this.#context.client;
    const used = space.used();
    const reserved = this.#reservedBytes();
    const sizes = describeSizes(bytes, used, Math.min(space.limit, used + space.free() - reserved));
    if (space.isBoundByDisk()) {
      const text = `the disk is too full for the change and the next checkpoint: ${sizes}`;
      return new TangoError('ERR_DISK_FULL', `${text}; delete something, or free disk space`);
    }
    const cause = this.isOn
      ? 'end the transaction or backup that holds it'
      : 'call checkpoint() and forget()';
    const text = `the log has reached its limit, ${space.describeLimit()}, and cannot be trimmed: ${sizes}`;
    return new TangoError('ERR_LOG_FULL', `${text}; ${cause}, or ${space.adviceOnLimit()}`);
  }

  /** The free space that is kept for the next checkpoint and for deletions. */
  #reservedBytes(): number {
    return this.isOn ? this.#garbage.costMax() + this.#context.client.space.reserveBytes : 0;
  }

  /** Whether a checkpoint has failed, and enough may have been deleted since for the next one to fit. */
  #mayFitAfterDeletions(): boolean {
    if (this.#failedAt === undefined) return false;
    const { memory, space } = this.#context.client;
    const { growth, removals } = memory.usage.moment();
    if (removals > this.#failedAt.removals) return true;
    return growth < this.#failedAt.growth && this.#garbage.costMax() <= space.free();
  }

  #garbageMin(): number {
    return Math.min(GARBAGE_BYTES_MIN, GARBAGE_SHARE_MIN * this.#context.client.space.capacity());
  }

  /** Whether the log from `position` on leaves too little space or too few positions. */
  readonly #isTooLong = (position: Position): boolean => {
    const { space, memory } = this.#context.client;
    if (memory.sequencer.tail() - position > POSITIONS_SHARE * space.positionsMax) return true;
    const physical = space.used() + space.free() - this.#reservedBytes();
    return space.used(position) > BYTES_SHARE * Math.min(space.limit, physical);
  };

  #isTrimDue(): boolean {
    const { sequencer, usage } = this.#context.client.memory;
    const trimMark = sequencer.trimMark();
    if (this.#garbage.start <= trimMark) return false;
    return usage.total() >= this.#trimAt || this.#isTooLong(trimMark);
  }

  #isCheckpointDue(): boolean {
    const { client, lowestHold } = this.#context;
    const garbage = this.#garbage;
    if (client.memory.usage.total() < this.#retryAt) return false;
    const isTooLong = this.#isTooLong(garbage.start);
    const least = Math.max(this.#garbageMin(), isTooLong ? 0 : GARBAGE_PER_COST * garbage.cost());
    const lacksPositions =
      client.memory.sequencer.tail() - garbage.start > POSITIONS_SHARE * client.space.positionsMax;
    // What a transaction or a backup holds is not replaced.
    return (
      (lacksPositions || garbage.bytes() >= least) &&
      garbage.bytes(lowestHold()) >= (lacksPositions ? 1 : least)
    );
  }

  *#tryCheckpoint(isForced: boolean): Procedure<void> {
    const { checkpointer, client } = this.#context;
    const takesOver = this.#writer.isBlocked(this.#garbage.costMax());
    const moment = client.memory.usage.moment();
    try {
      yield* checkpointer.tryWrite(() => isForced || this.#isCheckpointDue(), { takesOver });
    } catch (error) {
      this.#retryAt = client.memory.usage.total() + this.#garbageMin();
      this.#failedAt = moment;
      throw error;
    }
  }

  *#afterCheckpoint(): Procedure<void> {
    yield* this.history.advanceStateStart();
    if (this.isOn) yield* this.#trim();
  }

  *#trim(): Procedure<void> {
    const { client } = this.#context;
    const { sequencer, usage } = client.memory;
    const trimMark = sequencer.trimMark();
    this.#trimAt = usage.total() + this.#garbageMin();
    // A pin that limits this trim may be gone before tend() has seen it.
    this.#tended.pin = Math.min(this.#tended.pin, this.history.lowestPin());
    yield* this.history.trim(this.#isTooLong);
    // The disk's free space grows only when the file has recorded the trim.
    if (sequencer.trimMark() !== trimMark && client.space.isBoundByDisk())
      yield* untilTrimsKept(client);
  }

  /** Calls run(), but stops waiting if the disk refuses writes: the checkpoint may never end. */
  *#runUnlessRefused(isForced = false): Procedure<void> {
    const { client } = this.#context;
    // Deletions may have made a checkpoint possible that has failed before.
    if (this.#garbage.costMax() <= client.space.free() && this.#retriedAt !== client.tail())
      this.#retryAt = 0;
    const ended = new Settled<void>();
    client.run(this.run(isForced), ended);
    yield* untilRefused(client, ended.isSettled);
    this.#retriedAt = client.tail();
  }
}
