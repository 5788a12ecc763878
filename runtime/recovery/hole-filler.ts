/** Decides what was below the tail one round ago, and finishes trims. If it dies, the marks only lag. */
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
  /** The tail one round ago: every writer below it has had its chance. */
  #tailBefore: Position = 0;
  /** The memory mark that every unit has been told of, and the epoch in which they were told. */
  #trimmed: Position = 0;
  #trimmedEpoch = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  /** False if a unit is full, gone or does not answer: the mark stays, but later holes are still filled. */
  *#decide(position: Position): Procedure<boolean> {
    try {
      yield* fillPosition(this.#client, position);
      return true;
    } catch (error) {
      if (error instanceof TangoError) return false;
      throw error;
    }
  }

  /** A trimmer may have died before the unit's actor heard of it, or the actor itself. */
  #reclaim(): void {
    for (const unit of this.#client.map.units()) {
      if (this.#client.memory.unit(unit).slots.owesReclaim) this.#client.nudge(unitActor(unit));
    }
  }

  /** A thread that trimmed or evicted a prefix may have died before every unit was told. */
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
    this.#client.rest();
  }
}
