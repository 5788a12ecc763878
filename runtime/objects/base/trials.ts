/**
 * Changes of a transaction, made in the views of its thread. An object has a trial for each part of the body
 * that has changed it, one on top of the other, so that a part is taken back alone:
 *
 *   part 0   the body           ──▶ trial of a   trial of b
 *   part 1   a body within it   ──▶              trial of b
 */
import { ON_TRIAL } from '../records/log-reference.ts';
import type { ObjectId, Update } from '../records/record.ts';
import type { ApplyContext } from './player.ts';

/** An operation, as the log has it. */
export type Encoded = Pick<Update, 'bytes' | 'start' | 'end' | 'operation'>;

/** Takes back what was changed on trial, and ends the trial. */
export interface Undo {
  (): void;
  /**
   * Ends the trial instead, and leaves its changes to the one below. An object whose trials lack this method
   * has one at a time.
   */
  keep?(): void;
}

/** An Undo for trials that lie on top of each other. `keep`: what is left to do; by default nothing. */
export function nestable(undo: Undo, keep: () => void = () => {}): Undo {
  undo.keep = keep;
  return undo;
}

/** An object, as a transaction sees it. */
export interface Participant {
  readonly id: ObjectId;
  /** From here on changes may be made on trial. What it returns never throws. */
  begin(): Undo;
  /** Makes a change on trial and returns its result. */
  make(update: Update): unknown;
  /** False: it would leave the view as it is now. `operation`: that of the update, if it is at hand. */
  hasEffect(update: Update, operation?: unknown): boolean;
}

interface Trial {
  readonly participant: Participant;
  readonly undo: Undo;
  part: number;
  readonly below: Trial | undefined;
}

export class Trials {
  /** The uppermost of each object that has any. */
  #tops: Trial[] = [];

  has(participant: Participant): boolean {
    return this.#indexOf(participant) >= 0;
  }

  /** Makes a change that belongs to `part`, the innermost one for this object so far. Returns its result. */
  make(participant: Participant, update: Update, part: number): unknown {
    const i = this.#indexOf(participant);
    if (i < 0) {
      const undo = participant.begin();
      this.#tops.push({ participant, undo, part, below: undefined });
    } else {
      const below = this.#tops[i];
      if (below.part < part && below.undo.keep !== undefined) {
        this.#tops[i] = { participant, undo: participant.begin(), part, below };
      }
    }
    return participant.make(update);
  }

  /** The innermost part ends, and its changes belong to the one around it. */
  keep(part: number): void {
    for (let i = 0; i < this.#tops.length; i++) {
      const top = this.#tops[i];
      if (top.part < part) continue;
      if (top.below?.part !== part - 1) {
        top.part = part - 1;
        continue;
      }
      top.undo.keep?.();
      this.#tops[i] = top.below;
    }
  }

  /**
   * Takes back the innermost part, which has changed these objects. Its trials end even where a change was
   * refused. An object that has one trial at a time is taken back completely.
   */
  undo(part: number, changed: ReadonlySet<Participant>): void {
    for (const top of [...this.#tops]) {
      const { participant, undo } = top;
      if (top.part === part || (undo.keep === undefined && changed.has(participant)))
        this.#end(top);
    }
  }

  /** Takes back everything that was changed in the object. */
  takeBack(participant: Participant): void {
    while (this.has(participant)) this.#end(this.#tops[this.#indexOf(participant)]);
  }

  takeAllBack(): void {
    for (const top of this.#tops) {
      for (let trial: Trial | undefined = top; trial !== undefined; trial = trial.below)
        trial.undo();
    }
  }

  #end(top: Trial): void {
    top.undo();
    const i = this.#tops.indexOf(top);
    if (top.below === undefined) this.#tops.splice(i, 1);
    else this.#tops[i] = top.below;
  }

  #indexOf(participant: Participant): number {
    return this.#tops.findIndex((top) => top.participant === participant);
  }
}

/**
 * On trial there is no place in the log yet. This one is above every other, and knows the change itself.
 */
export class TrialContext implements ApplyContext {
  readonly position = ON_TRIAL;
  readonly index = 0;
  readonly update = 0;
  readonly from = ON_TRIAL;
  readonly change: Encoded;

  constructor(change: Encoded) {
    this.change = change;
  }
}
