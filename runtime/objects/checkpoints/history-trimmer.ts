/** Trims the log: by the rule for history, and for `tango.forget`. */
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import type { CheckpointTable, PlacedVerdicts } from '../base/checkpoint-table.ts';
import { KnownCheckpoints, newestCheckpoint } from '../playback/checkpoints-in-log.ts';
import { damagedPosition } from '../records/entry-loader.ts';
import { type Position, type Procedure, trimPrefix } from '../records/log.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';
import { replacedBy, replacedTo } from './replaced-range.ts';
import type { CheckpointWorld } from './state-encoder.ts';

export class HistoryTrimmer {
  readonly #world: CheckpointWorld;
  readonly #historyBytes: number;
  readonly #checkpoints = new KnownCheckpoints();
  /** Checkpoints below it cannot be found, because the file is damaged there. */
  #readableFrom: Position = 0;
  /** What replacedBy() has returned for the checkpoints at these positions: it reads a whole checkpoint. */
  readonly #replaced = new Map<Position, Position>();

  constructor(world: CheckpointWorld, historyBytes: number) {
    this.#world = world;
    this.#historyBytes = historyBytes;
  }

  /** The lowest position that open feeds and snapshots need, in any thread; Infinity: none. */
  lowestPin(): Position {
    const { threads, views } = this.#world.client.memory;
    return views.lowestPin(threads.count, (thread) => threads.state(thread) === ThreadState.ALIVE);
  }

  /** Call after writing a checkpoint: other threads need not read what it replaces any more. */
  *advanceStateStart(): Procedure<void> {
    const { client, playback } = this.#world;
    const newest = yield* newestCheckpoint(client, playback.loader);
    if (newest !== undefined) client.memory.usage.raiseStateStart(yield* this.#replacedBy(newest));
  }

  /**
   * Trims up to the newest checkpoint after which the log still has `historyBytes` of changes and all that is
   * pinned. Trims further, up to the newest one, while `isTooLong` for what would be left.
   */
  *trim(isTooLong: (from: Position) => boolean): Procedure<void> {
    const { client, lowestHold } = this.#world;
    const trimMark = client.memory.sequencer.trimMark();
    const isForced = isTooLong(trimMark);
    if (client.space.used() < this.#historyBytes && !isForced) return;
    const { needed, isComplete } = this.#neededForHistory(yield* this.#table(), trimMark);
    if (!isComplete && !isForced) return;
    for (const [i, checkpoint] of needed.entries()) {
      const isNewest = i === needed.length - 1;
      if (!isNewest && isTooLong(checkpoint.limit)) continue;
      if (Math.min(checkpoint.limit, lowestHold()) <= trimMark && !isForced) return;
      const replaced = yield* this.#replacedBy(checkpoint);
      const unpinnedTo = isForced ? 0 : checkpoint.covered;
      if (isNewest || !isTooLong(replaced)) return yield* this.#trimTo(replaced, unpinnedTo);
    }
  }

  /**
   * The checkpoints within the history, oldest first, and whether the history is complete from the first on.
   */
  #neededForHistory(
    table: CheckpointTable,
    trimMark: Position,
  ): { needed: PlacedVerdicts[]; isComplete: boolean } {
    const { space } = this.#world.client;
    const pin = this.lowestPin();
    const needed: PlacedVerdicts[] = [];
    let [history, after, isComplete] = [0, 0, false];
    let one = table.furthest(Number.POSITIVE_INFINITY);
    for (
      ;
      one !== undefined && one.limit >= trimMark && !isComplete;
      one = table.furthest(one.covered - 1)
    ) {
      needed.push(one);
      // The bytes between a checkpoint's mark and its record are mostly its own, and are no history.
      history += Math.max(0, space.used(one.position) - after);
      after = space.used(one.covered);
      isComplete = history >= this.#historyBytes && one.covered <= pin;
    }
    return { needed: needed.reverse(), isComplete };
  }

  /** Trims below `position`, as far as no object and no transaction under way needs what is there. */
  *forget(position: Position): Procedure<void> {
    const { client, playback } = this.#world;
    yield* this.#trimTo(Math.min(position, yield* replacedTo(client, playback.loader)));
  }

  /** Trims nothing if a pin below `unpinnedTo` appears while the trim waits for the disk. */
  *#trimTo(position: Position, unpinnedTo: Position = 0): Procedure<void> {
    const { client, lowestHold } = this.#world;
    if (Math.min(position, lowestHold()) <= client.memory.sequencer.trimMark()) return;
    const lowestNeeded = (): Position => (this.lowestPin() < unpinnedTo ? 0 : lowestHold());
    yield* trimPrefix(client, position, lowestNeeded);
    for (const record of this.#replaced.keys())
      if (record < position) this.#replaced.delete(record);
  }

  /** 0 if the checkpoint is trimmed or damaged. */
  *#replacedBy(checkpoint: PlacedVerdicts): Procedure<Position> {
    const { client, playback } = this.#world;
    let replaced = this.#replaced.get(checkpoint.position);
    try {
      replaced ??= (yield* unlessTrimmed(replacedBy(client, playback.loader, checkpoint))) ?? 0;
    } catch (error) {
      if (damagedPosition(error) === undefined) throw error;
    }
    this.#replaced.set(checkpoint.position, replaced ?? 0);
    return replaced ?? 0;
  }

  /** Damage in the history must not stop trimming: that is what removes it in the end. */
  *#table(): Procedure<CheckpointTable> {
    const { client, playback } = this.#world;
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
