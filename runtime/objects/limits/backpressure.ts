/**
 * Makes changes wait for space. Compaction and the file's growth normally stay ahead of the changes. If they
 * do not, mustWait() closes the fast path, and the changes of an entry wait for the following, in order:
 *
 *   prepare()     1. earlier entries of `log.append` that wait for the file (log/waiting-appends.ts)
 *                 2. a checkpoint that they outrun, or that was already due at this thread's first check
 *                 3. the growth of the file (log/file-space.ts)
 *   data-quota.ts 4. a measurement of the data, if the decision to reject a change depends on it
 *   makeSpace()   5. checkpoints and trims, until the log is within its limits (compaction/space-budget.ts)
 *
 * In a store, an accepted change then holds a claim on the file's space.
 */
import { Counter } from '../../../actors/thread-counters.ts';
import { TangoError } from '../../../common/tango-error.ts';
import type { Compaction } from '../compaction/compaction.ts';
import type { LogGarbage } from '../compaction/log-garbage.ts';
import { dataBytesMax, type SpaceBudget } from '../compaction/space-budget.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import {
  failedDiskError,
  lowestHold,
  OVERSHOOT,
  type Position,
  type Procedure,
  pause,
  SPACE_WAIT_MS_MAX,
  type SpaceUse,
  untilRejected,
} from '../records/log.ts';

const POLL_MS = 1;
/** The pauses of changes that outrun a checkpoint are a promise (protocol.md#low-memory). */
const [FREE_BYTES, STEP_BYTES, PAUSE_MS_MAX, READ_MS_MAX] = [8 * 2 ** 20, 256 * 1024, 250, 10];

export type ChangeUse = Extract<SpaceUse, 'change' | 'deletion' | 'bulkRemoval'>;
/** The bytes of an entry's changes for each use, and how much they add to the data. */
export type SpaceNeeds = Record<ChangeUse | 'growth', number>;
export type SpaceErrors = Partial<Record<ChangeUse, TangoError>>;

interface BackpressureContext extends Pick<ThreadContext, 'client' | 'playback'> {
  readonly garbage: LogGarbage;
  readonly budget: SpaceBudget;
  readonly compaction: Compaction;
}

export class Backpressure {
  readonly #context: BackpressureContext;
  /** The tail after the last checkpoint that was written only because a change had no space. */
  #forcedAt: Position = -1;
  /** The hold and the trim that a change has timed out waiting for. Later changes do not wait for them. */
  #stuckAt = '';
  /** The claim for the entry that the outbox is sending. */
  #claimed = 0;
  /** Pauses begin at these bytes of all changes, and recur at these APPENDED_BYTES of this thread. */
  #pausesAt = { all: 0, own: 0, start: -1 };

  constructor(context: BackpressureContext) {
    this.#context = context;
  }

  /** Whether changes of `bytes` may have to wait, apart from the growth of the file. */
  mustWait(bytes: number): boolean {
    const { client, compaction } = this.#context;
    const isBehind = compaction.isOverdue() || this.#pauseMs() > 0;
    return !client.waitingAppends.isEmpty || this.#lacksSpace(bytes) || isBehind;
  }

  /** Claims the space for an entry of `bytes` that may all be new data, if the file has ample space. */
  tryClaim(bytes: number): boolean {
    const claim = this.#withGrowth(bytes, bytes);
    const isClaimed = this.#context.client.fileSpace.tryClaim(claim);
    if (isClaimed) this.#claimed += claim;
    return isClaimed;
  }

  /** Performs steps 1 to 3, after which tryClaim() may succeed. Returns any error except a lack of space. */
  *prepare(bytes: number): Procedure<TangoError | undefined> {
    const { client, budget, compaction } = this.#context;
    yield* client.waitingAppends.untilEarlierEnded();
    const [pauseMs, reads] = [this.#pauseMs(), client.waitingReads];
    if (pauseMs > 0) {
      yield { pauseMs, until: () => !compaction.isWriting || client.waitingReads > reads };
      this.#pausesAt.own = client.counters.get(Counter.APPENDED_BYTES) + STEP_BYTES;
    }
    // A program that always exits soon after its first change would otherwise never finish a checkpoint.
    if (compaction.isOverdue()) {
      // A failed checkpoint does not concern the change that waits.
      client.run(compaction.run());
      yield* untilRejected(client, () => !compaction.isOverdue() || client.waitingReads > 0);
    }
    try {
      budget.publishCheckpointBytes();
      if (bytes <= dataBytesMax(client))
        yield* client.fileSpace.allocate(this.#withGrowth(bytes, bytes));
    } catch (error) {
      if (error instanceof TangoError) return error;
      throw error;
    }
    return failedDiskError(client);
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
      const change = this.#context.budget.spaceError(needs.change + removals);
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
      this.#context.budget.waitingBytes = 0;
    }
  }

  /**
   * Compacts the log, or waits for the thread that is compacting it, until there is space for a change of
   * `bytes` that adds `growth` bytes of data. Claims that space, or returns false.
   */
  *makeSpace(bytes: number, growth: number): Procedure<boolean> {
    const { client, playback, garbage, budget, compaction } = this.#context;
    const { space, fileSpace } = client;
    const { sequencer } = client.memory;
    const needed = this.#withGrowth(bytes, growth);
    const claim = (): Procedure<boolean> => this.#claim(needed, 'change');
    let endMs = client.context.now() + SPACE_WAIT_MS_MAX;
    // Stop waiting if the disk rejects writes. The append reports that error.
    for (; sequencer.rejectReason() === 0; yield* pause(POLL_MS)) {
      if (!this.#lacksSpace(bytes, growth) && (yield* claim())) return true;
      const [tail, trimMark, start] = [client.tail(), sequencer.trimMark(), garbage.start];
      const wasWriting = compaction.isWriting;
      // Only playback shows that another thread or process has finished its checkpoint.
      if (client.memory.capabilities.outlivesProcess) yield* playback.playTo(tail);
      budget.waitingBytes = fileSpace.bytesFor(needed);
      if (compaction.isOn) yield* compaction.runForSpace();
      else if (!fileSpace.isOn || budget.exceedsLimit(bytes, 1)) return false;
      // Read this BEFORE the space, which may be freed at any moment.
      const isFreeing = space.isReclaiming() || fileSpace.claimedBytes() > 0;
      if (!this.#lacksSpace(bytes, growth) && (yield* claim())) return true;
      // There is no timeout as long as some thread is making progress. A checkpoint that another thread has
      // finished during this round counts, because the trim that follows it may still be missing.
      const hasMoved = sequencer.trimMark() !== trimMark || garbage.start !== start;
      if (hasMoved || wasWriting || compaction.isWriting || compaction.isRunning) {
        endMs = client.context.now() + SPACE_WAIT_MS_MAX;
        continue;
      }
      const hold = lowestHold(client.memory);
      const isHeld = compaction.isOn && space.used(hold) >= garbage.bytesMin();
      // Do not wait for this thread's own hold: the change may be the commit that releases it.
      const isOwnHold = isHeld && client.pins.holds.lowest === hold;
      const fits =
        fileSpace.isOn || bytes + (isOwnHold ? 0 : budget.reservedBytes()) <= space.free();
      if (fits && (isOwnHold || !budget.exceedsLimit(bytes, OVERSHOOT)) && (yield* claim()))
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

  /** A tick has one time slice of a checkpoint but any number of changes, which could fill the memory. */
  #pauseMs(): number {
    const { client, garbage, compaction } = this.#context;
    const [{ usage, capabilities }, at] = [client.memory, this.#pausesAt];
    const isInvolved = compaction.isRunning || compaction.watch.memory.isLow;
    if (capabilities.outlivesProcess || !isInvolved || !compaction.isWriting) return 0;
    // The tracked bytes are those of checkpoints. The state start identifies the checkpoint in progress.
    const [all, start] = [usage.total() - usage.snapshot().bytes, usage.stateStart()];
    if (at.start !== start) [at.all, at.start] = [all + FREE_BYTES + garbage.cost() / 2, start];
    if (client.counters.get(Counter.APPENDED_BYTES) < at.own) return 0;
    const msMax = client.waitingReads > 0 ? READ_MS_MAX : PAUSE_MS_MAX;
    return Math.min((all - at.all) / STEP_BYTES, msMax);
  }

  /**
   * Whether a change of `bytes` would exceed the log's size limit or use space that the next checkpoint
   * needs, or the storage units are running out of slots.
   */
  #lacksSpace(bytes: number, growth = bytes): boolean {
    const { client, budget, compaction } = this.#context;
    const { space, fileSpace } = client;
    return (
      fileSpace.bytesFor(this.#withGrowth(bytes, growth)) + budget.reservedBytes() > space.free() ||
      budget.exceedsLimit(bytes, compaction.isOn && compaction.isWriting ? OVERSHOOT : 1)
    );
  }

  /**
   * Whether to write a checkpoint that is not due. The last one may have replaced nothing, because of a
   * change that was appended while it was written (replaced-range.ts).
   */
  #mayForceCheckpoint(bytes: number, isFreeing: boolean): boolean {
    const { client, garbage, budget, compaction } = this.#context;
    const { space } = client;
    if (!compaction.isOn || this.#forcedAt === client.tail() || budget.isHeldByAppend) return false;
    if (!budget.isDiskTheCause(bytes)) return true;
    // Deletions must get their checkpoint before they have used up the reserve.
    const freed = space.used() - garbage.costMax();
    return !isFreeing && garbage.costMax() <= space.free() && freed >= space.reserveBytes / 2;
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
}
