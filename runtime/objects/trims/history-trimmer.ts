/**
 * Trims the log, automatically according to `historyBytes`, and on request for `tango.forget`. It examines
 * each checkpoint while that is still in memory, so that the trim need not read the file.
 * Benchmark: the p99.9 of `tangolog bench ycsb --records 1000 --rate 10000 --seconds 30 --durability later`.
 */

import type { CheckpointTable, PositionedSummary } from '../base/checkpoint-table.ts';
import { replacedBy, replacedTo } from '../checkpoints/replaced-range.ts';
import type { CheckpointContext } from '../checkpoints/state-encoder.ts';
import { KnownCheckpoints, newestCheckpoint, sectionsOf } from '../playback/checkpoints-in-log.ts';
import { KnownInterims } from '../playback/interims-in-log.ts';
import { damagedPosition } from '../records/entry-loader.ts';
import {
  durableTail,
  lowestHistoryPin,
  lowestHold,
  lowestIteratorPin,
  lowestTablePin,
  type Position,
  type Procedure,
  pause,
  trimPrefix,
} from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';
import { firstRawEntry } from './appended-entries.ts';
import { TableWait } from './table-wait.ts';

/** This much history remains however low memory is. */
const HISTORY_MIN = 16 * 2 ** 20;
const TABLE_POLL_MS = 2;
/** The most bytes of the log that #followCheckpoints() searches at once. */
const FOLLOWED_BYTES_MAX = 16 * 2 ** 20;

export class HistoryTrimmer {
  /** The entry from `log.append` at which the last automatic trim has stopped, or -1. */
  stoppedAt: Position = -1;
  /** See Due.retainedMax. */
  retainedMax = Number.POSITIVE_INFINITY;
  readonly #context: CheckpointContext;
  readonly #retention: { readonly historyBytes: number };
  readonly #checkpoints = new KnownCheckpoints();
  readonly #interims: KnownInterims;
  /** No entry from `log.append` lies below this position. A hold may have delayed the trim. */
  #searchedTo: Position = 0;
  /** Checkpoints below this position cannot be found, because the file is damaged there. */
  #readableFrom: Position = 0;
  /** Caches replacedBy(), which may read many entries, by the position of the checkpoint record. */
  readonly #replaced = new Map<Position, Position>();

  constructor(context: CheckpointContext, retention: { readonly historyBytes: number }) {
    this.#context = context;
    this.#retention = retention;
    this.#interims = new KnownInterims(context.client);
  }

  get historyBytes(): number {
    return this.#retention.historyBytes;
  }

  /** Returns the lowest position that a feed, snapshot or iterator in this process needs, or Infinity. */
  lowestPin(): Position {
    const { memory } = this.#context.client;
    return Math.min(lowestHistoryPin(memory), lowestIteratorPin(memory));
  }

  /** Call after writing a checkpoint. Publishes the position below which the log is only history. */
  *advanceStateStart(): Procedure<void> {
    const { client, playback } = this.#context;
    const newest = yield* newestCheckpoint(client, playback.loader);
    if (newest !== undefined) client.memory.usage.raiseStateStart(yield* this.#replacedBy(newest));
  }

  /**
   * Trims up to the newest checkpoint after which `historyBytes` of changes and all pinned positions remain.
   * While `isTooLong` is true for what would remain, trims further, at most up to the newest checkpoint.
   * It never passes an entry from `log.append`.
   * @param isUrgent See TableWait.
   */
  *trim(isTooLong: (from: Position) => boolean, isUrgent?: () => boolean): Procedure<void> {
    const { client, playback } = this.#context;
    // Another process may have stored options in the entries that this thread has not played.
    const known = client.memory.capabilities.hasOtherProcesses ? playback.position : Infinity;
    if (client.space.used() < this.historyBytes) yield* this.#followCheckpoints();
    const trimMark = client.memory.sequencer.trimMark();
    const isForced = isTooLong(trimMark);
    if (client.space.used() < Math.min(this.historyBytes, this.retainedMax) && !isForced) return;
    // Read the tail BEFORE the search, which may miss the marks above it.
    const tail = client.tail();
    const { needed, isComplete, isShort } = yield* this.#neededForHistory(trimMark, tail, known);
    // The record of the newest checkpoint may itself be waiting for the space that this trim frees.
    const { sequencer } = client.memory;
    const isWaiting = ({ position }: PositionedSummary): boolean =>
      sequencer.rejectReason() !== 0 && position >= durableTail(client);
    while (needed.length > 0 && isWaiting(needed[needed.length - 1])) needed.pop();
    if (!isComplete && !isForced) return;
    for (const [i, checkpoint] of needed.entries()) {
      const isNewest = i === needed.length - 1;
      if (!isNewest && isTooLong(checkpoint.limit)) continue;
      if (Math.min(checkpoint.limit, lowestHold(client.memory)) <= trimMark && !isForced) return;
      const replaced = yield* this.#replacedBy(checkpoint);
      const unpinnedTo = isForced ? 0 : checkpoint.covered;
      if (!isNewest && isTooLong(replaced)) continue;
      const end = yield* firstRawEntry(client, this.#searchedTo, replaced, true);
      this.#searchedTo = Math.max(this.#searchedTo, end);
      this.stoppedAt = end < replaced ? end : -1;
      // Record the cause BEFORE the trim, which a feed in another thread may notice at once.
      if (isShort && end > trimMark) client.memory.usage.droppedTo(end);
      return yield* this.#trimTo(end, unpinnedTo, checkpoint.position + 1, isUrgent);
    }
  }

  /**
   * Returns the checkpoints up to `known` that the history needs, oldest first. `isComplete` is true if the
   * log from the first of them to `tail` contains the whole history, or what `retainedMax`
   * leaves of it (`isShort`).
   */
  *#neededForHistory(
    trimMark: Position,
    tail: Position,
    known: Position,
  ): Procedure<{ needed: PositionedSummary[]; isComplete: boolean; isShort: boolean }> {
    const { client, playback } = this.#context;
    const { space, memory } = client;
    const table = yield* this.#table();
    const from = Math.max(trimMark, this.#readableFrom);
    // Another process may have written interim checkpoints, even before a move to etcd.
    const isStored = memory.sizes.hasWindow || memory.capabilities.isRemote;
    const interims = isStored ? yield* this.#interims.sizes(playback.loader, from) : [];
    const pin = this.lowestPin();
    const needed: PositionedSummary[] = [];
    let [history, end, isComplete, isShort] = [0, tail, false, false];
    let checkpoint = table.furthest(known);
    while (checkpoint !== undefined && checkpoint.limit >= trimMark && !isComplete) {
      needed.push(checkpoint);
      // The bytes from a mark to the next record may belong to a checkpoint, even if that has never finished.
      end = Math.min(end, this.#checkpoints.markAbove(checkpoint.position));
      let bytes = space.used(checkpoint.position) - space.used(end);
      for (const [at, size] of interims) if (at > checkpoint.position && at < end) bytes -= size;
      history += Math.max(0, bytes);
      if (this.retainedMax < Infinity && history < HISTORY_MIN)
        history += (yield* unlessTrimmed(this.#changesDuring(checkpoint))) ?? 0;
      [end, checkpoint] = [checkpoint.covered, table.furthest(checkpoint.covered - 1)];
      const withOlder = space.used(Math.max(trimMark, checkpoint?.limit ?? 0));
      isShort = withOlder > this.retainedMax && history < this.historyBytes;
      isComplete = history >= (isShort ? HISTORY_MIN : this.historyBytes) && end <= pin;
    }
    return { needed: needed.reverse(), isComplete, isShort };
  }

  /** Checkpoints may follow each other directly while memory is low, so that there are no other changes. */
  *#changesDuring({ covered, position }: PositionedSummary): Procedure<number> {
    const { client, playback } = this.#context;
    const sections = [...(yield* sectionsOf(client, playback.loader, position)).values()];
    const all = client.space.used(covered) - client.space.used(position) - client.memory.usage.step;
    return Math.max(0, all - sections.reduce((sum, { bytes }) => sum + bytes, 0));
  }

  /** Trims below `position`, except for entries that an object or a running transaction needs. */
  *forget(position: Position): Procedure<void> {
    const { client, playback } = this.#context;
    yield* this.#trimTo(Math.min(position, yield* replacedTo(client, playback.loader)));
  }

  /**
   * Trims below `position`. Stops at the lowest hold. Trims nothing if a pin below `unpinnedTo` appears while
   * the trim waits for the disk. See trimPrefix() for `replacedBelow`.
   */
  *#trimTo(
    position: Position,
    unpinnedTo: Position = 0,
    replacedBelow?: Position,
    isUrgent?: () => boolean,
  ): Procedure<void> {
    const { client } = this.#context;
    if (Math.min(position, lowestHold(client.memory)) <= client.memory.sequencer.trimMark()) return;
    let isRefused = false;
    const lowestNeeded = (): Position => {
      isRefused = lowestTablePin(client.memory, true) < position;
      return this.lowestPin() < unpinnedTo || isRefused ? 0 : lowestHold(client.memory);
    };
    const tables = new TableWait(client, position, isUrgent);
    // A thread whose table is still old may take a hold while the trim waits for the disk.
    do {
      while (tables.delaysTrim() && this.lowestPin() >= unpinnedTo) yield* pause(TABLE_POLL_MS);
      isRefused = false;
      yield* trimPrefix(client, position, lowestNeeded, replacedBelow);
    } while (isRefused && !tables.isOver());
    for (const record of this.#replaced.keys())
      if (record < position) this.#replaced.delete(record);
  }

  /** Returns the position below which the checkpoint replaces the log, or 0 if it is trimmed or damaged. */
  *#replacedBy(checkpoint: PositionedSummary): Procedure<Position> {
    const { client, playback } = this.#context;
    // If another thread has published this checkpoint's limit, it has already read the entries.
    const isPublished = client.memory.usage.stateStart() === checkpoint.limit;
    let replaced = isPublished ? checkpoint.limit : this.#replaced.get(checkpoint.position);
    try {
      replaced ??= (yield* unlessTrimmed(replacedBy(client, playback.loader, checkpoint))) ?? 0;
    } catch (error) {
      if (damagedPosition(error) === undefined) throw error;
    }
    this.#replaced.set(checkpoint.position, replaced ?? 0);
    return replaced ?? 0;
  }

  /**
   * Reads a store's new checkpoints while its history is filling up. The first trim would otherwise read all
   * of them from the file. A process that has written little leaves the checkpoints of earlier runs unread.
   */
  *#followCheckpoints(): Procedure<void> {
    const { space, memory } = this.#context.client;
    if (!memory.sizes.hasWindow || this.historyBytes === Number.POSITIVE_INFINITY) return;
    const written = memory.usage.total() - memory.fileUsage.openedTotal();
    const unread = space.used(Math.max(this.#checkpoints.end, memory.sequencer.trimMark()));
    if (unread <= Math.min(2 * written, FOLLOWED_BYTES_MAX)) yield* this.#table();
  }

  /** Returns the readable checkpoints. Damaged ones are skipped, because only a trim can remove them. */
  *#table(): Procedure<CheckpointTable> {
    const { client, playback } = this.#context;
    for (;;) {
      try {
        return yield* this.#checkpoints.from(client, playback.loader, () => this.#readableFrom);
      } catch (error) {
        const position = damagedPosition(error);
        if (position === undefined || position < this.#readableFrom) throw error;
        this.#readableFrom = position + 1;
      }
    }
  }
}
