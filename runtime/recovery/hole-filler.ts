/**
 * Fills the holes that were below the tail one round ago, advances the decided mark, and finishes interrupted
 * trims. If its thread dies, the decided mark and the units' watermarks lag behind until the thread is
 * replaced. Readers do not depend on it, because they fill any hole that they encounter.
 */
import { unitActor } from '../../actors/actor-ids.ts';
import { FILL_ROUND_POSITIONS_MAX } from '../../actors/config.ts';
import { TangoError } from '../../common/tango-error.ts';
import { dropFromUnits, fillPosition } from '../log/chain.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Position } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { decidedRunEnd } from '../log/read.ts';

export class HoleFiller {
  readonly #client: LogAccess;
  /** The tail one round ago. Every writer below it has had `holeFillMs` to finish. */
  #tailBefore: Position = 0;
  /** The position below which every unit has dropped its entries, and the epoch in which that was done. */
  #trimmed: Position = 0;
  #trimmedEpoch = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  /**
   * Fills a position. Returns false if that fails, for example because a unit is full, lost or unresponsive.
   * The decided mark then stops at the position, but later holes are still filled.
   */
  *#decide(position: Position): Procedure<boolean> {
    try {
      yield* fillPosition(this.#client, position);
      return true;
    } catch (error) {
      if (error instanceof TangoError) return false;
      throw error;
    }
  }

  /** Reminds units to reclaim memory, in case a trimming thread or the unit's actor has died. */
  #reclaim(): void {
    for (const unit of this.#client.map.units()) {
      if (this.#client.memory.unit(unit).slots.needsReclaim)
        this.#client.requestReclaim(unitActor(unit));
    }
  }

  /**
   * Makes every unit drop the entries that are trimmed or, for a log on disk, evicted to the file. The thread
   * that started the trim or eviction may have died before it reached every unit.
   */
  *#finishTrim(): Procedure<void> {
    const mark = this.#client.memory.sequencer.memoryMark();
    const { epoch } = this.#client.map;
    if (mark === this.#trimmed && epoch === this.#trimmedEpoch) return;
    yield* dropFromUnits(this.#client, mark);
    this.#trimmed = mark;
    this.#trimmedEpoch = epoch;
  }

  *round(): Procedure<void> {
    const { sequencer } = this.#client.memory;
    const limit = this.#tailBefore;
    this.#tailBefore = this.#client.tail();
    this.#reclaim();
    const start = sequencer.decidedMark();
    const end = Math.min(limit, start + FILL_ROUND_POSITIONS_MAX);
    yield* this.#finishTrim();
    let stuck = false;
    for (let position = start; position < end; position++) {
      position = decidedRunEnd(this.#client, position, end);
      if (!stuck) sequencer.raiseDecidedMark(position);
      if (position < end && !(yield* this.#decide(position))) stuck = true;
    }
    if (!stuck) sequencer.raiseDecidedMark(end);
    this.#client.releaseChunks();
  }
}
