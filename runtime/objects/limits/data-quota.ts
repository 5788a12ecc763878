/**
 * Enforces the quota: the limit on the data of all objects, which is a share of `logBytes` or of the disk's
 * capacity. It leaves a margin, so an estimate of the data is sufficient. The quota never rejects a change
 * that frees data, although a full disk can. There is no quota if compaction is disabled.
 *
 * Each checkpoint measures the data. Well below the quota, every byte appended since then counts as growth,
 * and changes are not examined. Near the quota, each change is tracked: its object estimates its growth
 * (growth.ts). The data is measured again only if too many untracked bytes were appended, after a bulk
 * removal such as clear(), or before a rejection if the estimate may be too high. The shares below uphold
 * protocol.md#limit, and size-limit.test.ts checks that repeated rejections do not measure again.
 */

import { TangoError } from '../../../common/tango-error.ts';
import type { DataEstimate } from '../../../shared-memory/log-usage.ts';
import type { ObjectPlayer } from '../base/object-binding.ts';
import { OBJECT_BYTES } from '../base/state-growth.ts';
import type { Checkpointer } from '../checkpoints/checkpointer.ts';
import { expireDue } from '../checkpoints/due-entries.ts';
import type { Compaction } from '../compaction/compaction.ts';
import type { PendingChange, Retention } from '../compaction/retention.ts';
import { DATA_SHARE, dataBytesMax, type SpaceBudget } from '../compaction/space-budget.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { dataLimitError } from '../records/change-errors.ts';
import { describeSizes, isDiskFullError, type Procedure, pause } from '../records/log.ts';
import { BATCH_HEADER_BYTES, isLinked, type ObjectId, RecordKind } from '../records/record.ts';
import type { Backpressure, ChangeUse, SpaceErrors, SpaceNeeds } from './backpressure.ts';
import { type Growth, growthsOf } from './growth.ts';

/** Above this share of dataBytesMax(), every change is tracked and a warning is emitted once. */
const NEAR_SHARE = 0.8;
/** The share of dataBytesMax() by which the estimate may be wrong before the data is measured again. */
const TOLERANCE = 1 / 64;
/** After changes that amount to this share of dataBytesMax(), a rejection requires a new measurement. */
const STALE_SHARE = 1 / 8;
/** Optional measurements use at most this share of the thread's time. */
const MEASURING_SHARE = 1 / 10;
const RETRY_MS = 10;

interface QuotaContext extends Pick<ThreadContext, 'client' | 'playback'> {
  readonly checkpointer: Pick<Checkpointer, 'measure' | 'turns'>;
  readonly retention: Pick<Retention, 'isPending' | 'beforeChanges'>;
  readonly compaction: Pick<Compaction, 'isOn' | 'runForSpace'>;
  readonly budget: SpaceBudget;
  readonly backpressure: Backpressure;
  readonly hosted: {
    readonly byId: { readonly size: number };
    healthy(object: ObjectId): ObjectPlayer | undefined;
  };
  /** Returns the time against which entries expire. */
  now(): number;
}

interface Candidate extends PendingChange {
  readonly bytes: number;
}

function useOf({ bytes, hasBulkRemoval }: Growth): ChangeUse {
  return bytes >= 0 ? 'change' : hasBulkRemoval ? 'bulkRemoval' : 'deletion';
}

export class DataQuota {
  readonly #context: QuotaContext;
  /** The earliest expiry time in maps that are not open, as of this thread's last measurement. */
  #nextDeadline = Number.POSITIVE_INFINITY;
  /** The earliest time for this thread's next optional measurement. */
  #nextMeasurementMs = 0;
  /** The tail after this thread's last measurement. */
  #tail = -1;
  /** The value of #elements() at that time. */
  #measuredElements = 0;
  /** The changes that are tracked although their entry is not in the log yet. */
  readonly #unappended: { change: Candidate; growth: number; bytes: number }[] = [];
  /** The tracked growth of each appended commit, which may still abort. */
  readonly #commitGrowths = new WeakMap<Candidate, number>();

  constructor(context: QuotaContext) {
    this.#context = context;
    context.client.fileSpace.compact = () => this.#compactForAppend();
  }

  /** Whether changes of `bytes` must pass rejectionsOf(), because the quota is near or they may wait. */
  isNear(bytes: number): boolean {
    const { client, compaction, backpressure, retention } = this.#context;
    if (retention.isPending || backpressure.mustWait(bytes)) return true;
    if (!compaction.isOn) return false;
    const [data, max] = [client.memory.usage.data(), dataBytesMax(client)];
    return data.bytes + bytes > NEAR_SHARE * max || data.bytes + data.untrackedBytes + bytes > max;
  }

  /** Call after creating an object, which adds more data than the size of its entry. */
  objectCreated(): void {
    if (!this.isNear(0)) this.#context.client.memory.usage.track(OBJECT_BYTES, 0);
  }

  /** Accepts an entry of `bytes` if that needs neither rejectionsOf() nor a larger file. */
  tryAccept(bytes: number): boolean {
    return !this.isNear(bytes) && this.#context.backpressure.tryClaim(bytes);
  }

  /** Call once an accepted entry is in the log, BEFORE release(). Its changes then stay in the estimate. */
  onAppended(): void {
    for (const { change, growth } of this.#unappended.splice(0))
      if (change.record.kind === RecordKind.COMMIT) this.#commitGrowths.set(change, growth);
  }

  /** Removes the growth of an appended commit from the estimate, so that its retry is not counted twice. */
  onAborted(change: Candidate): void {
    const growth = this.#commitGrowths.get(change);
    if (growth !== undefined) this.#context.client.memory.usage.track(-growth, 0);
  }

  /**
   * Call after tryAccept() or rejectionsOf(), once the entry is in the log or has failed. Removes a failed
   * entry from the estimate. If it reaches the log after all, it counts as untracked bytes.
   */
  release(): void {
    const { usage } = this.#context.client.memory;
    for (const { growth, bytes } of this.#unappended.splice(0)) usage.track(-growth, -bytes);
    this.#context.backpressure.release();
  }

  /** Waits until the log has space for the changes of one entry. Returns each rejected change's error. */
  *rejectionsOf<C extends Candidate>(changes: readonly C[]): Procedure<Map<C, TangoError>> {
    const { client, compaction, backpressure, retention } = this.#context;
    if (retention.isPending) yield* retention.beforeChanges(changes);
    const allBytes = changes.reduce((sum, { bytes }) => sum + bytes, BATCH_HEADER_BYTES);
    // Allocate FIRST, because a quota that this reveals lowers the data limit.
    const failure = yield* backpressure.prepare(allBytes);
    if (failure) return new Map(changes.map((change) => [change, failure]));
    if (this.tryAccept(allBytes)) return new Map();
    let growths = yield* this.#growthsOf(changes);
    // Estimate again, because the views may have changed during the expiry or the measurement.
    if (compaction.isOn && (yield* this.#tryImproveEstimate(growths)))
      growths = yield* this.#growthsOf(changes);
    const rejections = new Map<C, TangoError>();
    const max = compaction.isOn ? dataBytesMax(client) : Number.POSITIVE_INFINITY;
    let used = client.memory.usage.data().bytes;
    let error: TangoError | undefined;
    const needs: SpaceNeeds = { change: 0, deletion: 0, bulkRemoval: 0, growth: 0 };
    for (const [i, change] of changes.entries()) {
      const { bytes } = growths[i];
      if (bytes > 0 && used + bytes > max)
        rejections.set(change, (error ??= this.#quotaError(bytes, used, max)));
      else {
        used = Math.max(0, used + bytes);
        needs[useOf(growths[i])] += change.bytes;
        needs.growth += Math.max(0, Math.ceil(bytes));
      }
    }
    if (rejections.size === changes.length) return rejections;
    const spaceErrors = yield* this.#spaceErrorsFor(needs);
    let entryBytes = client.space.footprint(BATCH_HEADER_BYTES, 1);
    for (const [i, change] of changes.entries()) {
      // The outbox does not append the commits that are linked to a rejected commit.
      if (isLinked(change.record) && rejections.has(changes[i - 1])) break;
      if (rejections.has(change)) continue;
      const rejection = spaceErrors[useOf(growths[i])];
      if (rejection) {
        rejections.set(change, rejection);
        continue;
      }
      // Track the change BEFORE it is appended, so that other threads cannot rely on the same capacity.
      const [growth, bytes] = [Math.round(growths[i].bytes), change.bytes + entryBytes];
      client.memory.usage.track(growth, bytes);
      this.#unappended.push({ change, growth, bytes });
      if (growths[i].hasBulkRemoval) client.memory.usage.noteBulkRemoval();
      entryBytes = 0;
    }
    if (used >= NEAR_SHARE * max) this.#warn(used, max);
    return rejections;
  }

  /** Claims the space. The next checkpoint's size is an estimate, so it may measure before it rejects. */
  *#spaceErrorsFor(needs: SpaceNeeds): Procedure<SpaceErrors> {
    const { backpressure } = this.#context;
    const errors = yield* backpressure.errorsFor(needs);
    if (!isDiskFullError(needs.change > 0 ? errors.change : errors.deletion)) return errors;
    if (!this.#mayOverstateCheckpoint()) return errors;
    this.release();
    while (!(yield* this.#tryMeasure())) yield* pause(RETRY_MS);
    return yield* backpressure.errorsFor(needs);
  }

  /** The entries of `log.append` count as data until it is measured, and as history afterwards. */
  *#compactForAppend(): Procedure<void> {
    const { client, compaction, hosted, playback } = this.#context;
    if (hosted.byId.size === 0) return;
    yield* playback.playTo(client.tail());
    if (this.#mayOverstateCheckpoint()) yield* this.#tryMeasure();
    if (compaction.isOn) yield* compaction.runForSpace();
    this.#context.budget.publishCheckpointBytes();
  }

  #mayOverstateCheckpoint(): boolean {
    const { memory, space } = this.#context.client;
    const data = memory.usage.data();
    return this.#mayBeTooHigh(data) || data.untrackedBytes > TOLERANCE * space.capacity();
  }

  *#growthsOf(changes: readonly Candidate[]): Procedure<Growth[]> {
    const { client, hosted, playback } = this.#context;
    yield* playback.playTo(client.tail());
    const find = (object: ObjectId): ObjectPlayer | undefined => hosted.healthy(object);
    return client.outsideFlight(() =>
      playback.speculatively(() =>
        growthsOf(
          changes.map(({ record }) => record),
          find,
        ),
      ),
    );
  }

  /** Expires entries and measures the data if the decision depends on it. Returns true if it did either. */
  *#tryImproveEstimate(growths: readonly Growth[]): Procedure<boolean> {
    const { client, playback, now } = this.#context;
    const needed = growths.reduce((sum, { bytes }) => sum + Math.max(0, bytes), 0);
    const { usage } = client.memory;
    const isRejected = (): boolean =>
      needed > 0 && usage.data().bytes + needed > dataBytesMax(client);
    const hasExpired = isRejected() && (yield* expireDue(client, playback, now()));
    const isEstimateUncertain = (): boolean =>
      isRejected() ? this.#mayBeTooHigh(usage.data()) : this.#mayBeTooLow(usage.data());
    let hasMeasured = false;
    // A checkpoint of this thread cancels the measurement. Pause, so that the checkpoint can start.
    while (isEstimateUncertain() && !(hasMeasured = yield* this.#tryMeasure()))
      yield* pause(RETRY_MS);
    const hasExpiredSince =
      hasMeasured && isRejected() && (yield* expireDue(client, playback, now()));
    return hasExpired || hasMeasured || hasExpiredSince;
  }

  /**
   * Whether to measure although the changes seem to fit: either the estimate may be too low, or a bulk
   * removal may have freed so much that a measurement would reopen the fast path.
   */
  #mayBeTooLow({ bytes, untrackedBytes, hasBulkRemovals }: DataEstimate): boolean {
    const { client, checkpointer } = this.#context;
    const max = dataBytesMax(client);
    // Near the quota, do not measure while another process writes a checkpoint. Its entries count as
    // untracked bytes here, and would trigger repeated measurements.
    if (checkpointer.turns.isHeldByOtherProcess && bytes > NEAR_SHARE * max) return false;
    if (hasBulkRemovals && client.context.now() >= this.#nextMeasurementMs) return true;
    return untrackedBytes > TOLERANCE * max && bytes + untrackedBytes > NEAR_SHARE * max;
  }

  /** Whether to measure before rejecting changes. */
  #mayBeTooHigh({ hasBulkRemovals, bytesSinceMeasured }: DataEstimate): boolean {
    const { client, now } = this.#context;
    // Errors accumulate: threads that overwrite the same value concurrently each count the difference, and
    // the change of a thread that dies before its append stays in the estimate.
    if (hasBulkRemovals || bytesSinceMeasured > STALE_SHARE * dataBytesMax(client)) return true;
    // Other processes track their deletions in their own memory.
    const mayOthersHaveDeleted =
      client.memory.capabilities.hasOtherProcesses && this.#tail !== client.tail();
    if (client.context.now() < this.#nextMeasurementMs)
      return mayOthersHaveDeleted && this.#elements() < (1 - STALE_SHARE) * this.#measuredElements;
    return (
      mayOthersHaveDeleted ||
      bytesSinceMeasured > TOLERANCE * dataBytesMax(client) ||
      now() >= this.#nextDeadline
    );
  }

  /** Counts the elements in this thread's views. */
  #elements(): number {
    let count = 0;
    for (const player of this.#context.playback.players.values()) count += player.count?.() ?? 0;
    return count;
  }

  *#tryMeasure(): Procedure<boolean> {
    const { checkpointer, client, now } = this.#context;
    const startMs = client.context.now();
    const measured = yield* checkpointer.measure(() => false, now());
    if (measured === undefined) return false;
    this.#nextDeadline = measured.nextDeadline;
    this.#tail = client.tail();
    this.#measuredElements = this.#elements();
    this.#nextMeasurementMs = startMs + (client.context.now() - startMs) / MEASURING_SHARE;
    return true;
  }

  #quotaError(needed: number, used: number, max: number): TangoError {
    const { space, fileSpace } = this.#context.client;
    const [sizes, share] = [describeSizes(needed, used, max), `${100 * DATA_SHARE} % of`];
    if (max < Math.floor(DATA_SHARE * space.limit) && fileSpace.isOn) {
      const text = `the disk is too full for more data: ${sizes}, at most ${share} the store's space`;
      return new TangoError('ERR_DISK_FULL', `${text}; delete something, or free disk space`);
    }
    const text = `the objects have reached their limit: ${sizes}, which is ${share} ${space.describeLimit()}`;
    return dataLimitError(`${text}; delete something, or ${space.adviceOnLimit()}`);
  }

  #warn(used: number, max: number): void {
    const { memory, space } = this.#context.client;
    if (!memory.views.mayWarn()) return;
    const percent = Math.round((100 * used) / max);
    const text = `objects take up ${percent} % of their limit: bytes=${Math.floor(used)}, bytesMax=${max}`;
    const remedy = space.isBoundByDisk() ? 'free disk space' : space.adviceOnLimit();
    const detail = `At 100 %, changes that add data are rejected: delete something, or ${remedy}.`;
    process.emitWarning(text, { type: 'TangoWarning', code: 'TANGO_NEARLY_FULL', detail });
  }
}
