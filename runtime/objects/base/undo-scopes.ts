/**
 * Tracks the speculative changes that a transaction makes in its thread's views. Each object has a stack
 * of undo scopes, one for each nesting level of the transaction that changed it, so that a nested
 * transaction can be rolled back on its own:
 *
 *   level 0   outermost function   ──▶ scope in a   scope in b
 *   level 1   nested function      ──▶              scope in b
 */
import { SPECULATIVE_POSITION } from '../records/log-reference.ts';
import type { ObjectId, Update } from '../records/record.ts';
import type { ApplyContext } from './player.ts';

/** An encoded operation. */
export type EncodedOperation = Pick<Update, 'bytes' | 'start' | 'end' | 'operation'>;

/** A function that rolls back the speculative changes of one scope and closes the scope. */
export interface Undo {
  (): void;
  /**
   * Closes the scope without rolling back, and merges its changes into the enclosing scope. An object whose
   * Undo lacks this method has only one scope at a time.
   */
  keep?(): void;
}

/** Marks an Undo as supporting nested scopes. `keep` does any work needed to merge into the outer scope. */
export function nestable(undo: Undo, keep: () => void = () => {}): Undo {
  undo.keep = keep;
  return undo;
}

/** The interface through which a transaction changes an object. */
export interface Participant {
  readonly id: ObjectId;
  /** Opens an undo scope. The returned function never throws. */
  begin(): Undo;
  /** Applies a change speculatively and returns its result. */
  make(update: Update): unknown;
  /** Returns false if the update would not change the view. Pass `operation` to avoid decoding the update. */
  hasEffect(update: Update, operation?: unknown): boolean;
}

interface UndoScope {
  readonly participant: Participant;
  readonly undo: Undo;
  part: number;
  readonly below: UndoScope | undefined;
}

export class UndoScopes {
  /** The innermost scope of each changed object. */
  #tops: UndoScope[] = [];

  has(participant: Participant): boolean {
    return this.#indexOf(participant) >= 0;
  }

  /** Applies a change at nesting level `part`, opening a scope if needed, and returns the result. */
  applySpeculatively(participant: Participant, update: Update, part: number): unknown {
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

  /** Ends the innermost nesting level and merges its changes into the enclosing level. */
  merge(part: number): void {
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
   * Rolls back the innermost nesting level, which changed the objects in `changed`. Scopes of that level
   * are closed even if their change was rejected. An object without nested scopes is rolled back
   * completely.
   */
  undo(part: number, changed: ReadonlySet<Participant>): void {
    for (const top of [...this.#tops]) {
      const { participant, undo } = top;
      if (top.part === part || (undo.keep === undefined && changed.has(participant)))
        this.#end(top);
    }
  }

  /** Rolls back all speculative changes of one object. */
  rollBack(participant: Participant): void {
    while (this.has(participant)) this.#end(this.#tops[this.#indexOf(participant)]);
  }

  rollBackAll(): void {
    for (const top of this.#tops) {
      for (let scope: UndoScope | undefined = top; scope !== undefined; scope = scope.below)
        scope.undo();
    }
  }

  #end(top: UndoScope): void {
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
 * The ApplyContext of a speculative change, which has no location in the log yet. Its position is above all
 * real positions, and it carries the change so that operationAt() can still read it.
 */
export class SpeculativeContext implements ApplyContext {
  readonly position = SPECULATIVE_POSITION;
  readonly index = 0;
  readonly update = 0;
  readonly from = SPECULATIVE_POSITION;
  readonly change: EncodedOperation;

  constructor(change: EncodedOperation) {
    this.change = change;
  }
}
