/**
 * The uncommitted changes of the earlier transactions of a round (transaction-round.ts). When a later
 * transaction reads something that they change, they are applied to the view speculatively, below that
 * transaction's own speculative changes.
 */
import { type SpeculativePlayer, UndoScopes } from '../base/undo-scopes.ts';
import { ChangedKeys } from '../records/read-set.ts';
import type { ObjectId, Update } from '../records/record.ts';

export class EarlierChanges {
  readonly keys = new ChangedKeys();
  readonly #unapplied = new Map<ObjectId, Update[]>();
  readonly #undoLog = new UndoScopes();

  add(updates: readonly Update[]): void {
    this.keys.addAll(updates);
    for (const update of updates) {
      const others = this.#unapplied.get(update.object);
      if (others === undefined) this.#unapplied.set(update.object, [update]);
      else others.push(update);
    }
  }

  /**
   * Makes the changes of one object visible in its view.
   * @param above The running transaction's undo log. Its changes of the object may be rolled back.
   */
  applyTo(player: SpeculativePlayer, above: UndoScopes | undefined): void {
    const updates = this.#unapplied.get(player.id);
    if (updates === undefined) return;
    this.#unapplied.delete(player.id);
    above?.rollBack(player);
    for (const update of updates) this.#undoLog.applySpeculatively(player, update, 0);
  }

  /** Like applyTo(), but the changes are visible only until `undoLog` rolls them back. */
  applyIn(undoLog: UndoScopes, player: SpeculativePlayer): void {
    for (const update of this.#unapplied.get(player.id) ?? [])
      undoLog.applySpeculatively(player, update, 0);
  }

  /** Restores the views. Call it BEFORE anything other than a transaction function of the round uses them. */
  rollBack(): void {
    this.#undoLog.rollBackAll();
  }
}
