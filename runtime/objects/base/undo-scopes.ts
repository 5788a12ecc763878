/**
 * Tracks the speculative changes that a transaction makes in its thread's views. Each object has a stack
 * of undo scopes, one for each nesting level of the transaction that changed it, so that a nested
 * transaction can be rolled back on its own. Here, the outer function has changed the objects a and b, and
 * the nested function has changed b:
 *
 *   level 0   outermost function   ──▶ scope in a   scope in b
 *   level 1   nested function      ──▶              scope in b
 */
import { SPECULATIVE_POSITION } from '../records/log-reference.ts';
import type { ObjectId, Update } from '../records/record.ts';
import { decodeValue } from '../values/value-codec.ts';
import type { ApplyContext, Player } from './player.ts';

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
export interface SpeculativePlayer extends Pick<Player, 'hidesPositions'> {
  readonly id: ObjectId;
  /** Opens an undo scope. The returned function never throws. */
  begin(): Undo;
  /** Applies a change speculatively and returns its result. */
  make(update: Update): unknown;
  /** Returns false if the update would not change the view. Pass `operation` to avoid decoding the update. */
  hasEffect(update: Update, operation?: unknown): boolean;
}

interface UndoScope {
  readonly player: SpeculativePlayer;
  readonly undo: Undo;
  /** The nesting level whose changes the scope holds. The outermost transaction function is level 0. */
  level: number;
  /** The enclosing scope of the same object. */
  readonly below: UndoScope | undefined;
}

export class UndoScopes {
  /** The innermost scope of each changed object. */
  #tops: UndoScope[] = [];

  /** Returns true if the object's view has an open scope, and so may contain speculative changes. */
  has(player: SpeculativePlayer): boolean {
    return this.#indexOf(player) >= 0;
  }

  /** Applies a change at nesting level `level`, opening a scope if needed, and returns the result. */
  applySpeculatively(player: SpeculativePlayer, update: Update, level: number): unknown {
    const i = this.#indexOf(player);
    if (i < 0) {
      const undo = player.begin();
      this.#tops.push({ player, undo, level, below: undefined });
    } else {
      const below = this.#tops[i];
      if (below.level < level && below.undo.keep !== undefined) {
        this.#tops[i] = { player, undo: player.begin(), level, below };
      }
    }
    return player.make(update);
  }

  /** Ends the innermost nesting level and merges its changes into the enclosing level. */
  merge(level: number): void {
    for (let i = 0; i < this.#tops.length; i++) {
      const top = this.#tops[i];
      if (top.level < level) continue;
      if (top.below?.level !== level - 1) {
        top.level = level - 1;
        continue;
      }
      top.undo.keep?.();
      this.#tops[i] = top.below;
    }
  }

  /**
   * Rolls back the innermost nesting level, which changed the objects in `changed`. Every scope of that level
   * is closed, even on other objects. If an object in `changed` does not support nested scopes,
   * the changes of the outer levels are rolled back too, and the transaction applies them again when needed.
   */
  undo(level: number, changed: ReadonlySet<SpeculativePlayer>): void {
    for (const top of [...this.#tops]) {
      const { player, undo } = top;
      if (top.level === level || (undo.keep === undefined && changed.has(player))) this.#end(top);
    }
  }

  /** Rolls back all speculative changes of one object. */
  rollBack(player: SpeculativePlayer): void {
    while (this.has(player)) this.#end(this.#tops[this.#indexOf(player)]);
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

  #indexOf(player: SpeculativePlayer): number {
    return this.#tops.findIndex((top) => top.player === player);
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

/** Returns a new copy of the operation, so that one call of an object's code cannot affect the next. */
export function operationOf({ operation, bytes, start, end }: EncodedOperation): unknown {
  if (operation === undefined) return decodeValue(bytes, start, end);
  return Array.isArray(operation) ? operation.slice() : operation;
}
