/**
 * Visits a set of views as they were at one log position, without stopping playback. The views are visited
 * one at a time in the background. A view that is about to change is visited immediately, before the
 * change.
 */
import { type Procedure, pause } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { Player } from './player.ts';

/** How long to wait before retrying while a transaction has speculative changes in the views. */
const TRIAL_PAUSE_MS = 0.05;

export class StandingViews {
  readonly #tryLook: (body: () => void) => boolean;
  readonly #look: (object: ObjectId, player: Player) => void;
  readonly #unfinished: Set<StandingViews>;
  /** The views that have not been visited yet. Only this class assigns the field. */
  left = new Map<ObjectId, Player>();
  /** A long-lived iterator over `left`. A new iterator would have to skip all the deleted entries first. */
  #order = this.left.keys();

  /**
   * @internal Use `Playback.standing`.
   * @param unfinished A set that contains this instance at least while it has unvisited views.
   * @param tryLook Runs its argument if the views are not being changed, and returns whether it did.
   * @param look The visitor, called once for each view.
   */
  constructor(
    unfinished: Set<StandingViews>,
    tryLook: (body: () => void) => boolean,
    look: (object: ObjectId, player: Player) => void,
  ) {
    this.#unfinished = unfinished;
    this.#tryLook = tryLook;
    this.#look = look;
  }

  add(object: ObjectId, player: Player): void {
    this.left.set(object, player);
    this.#unfinished.add(this);
  }

  /** Replaces the set of unvisited views. */
  begin(players: ReadonlyMap<ObjectId, Player> = new Map()): void {
    this.left = new Map(players);
    if (players.size > 0) this.#unfinished.add(this);
    this.#order = this.left.keys();
  }

  /** Visits the view if it is still unvisited. Must be called BEFORE the view changes. */
  changing(object: ObjectId): void {
    if (this.left.size === 0) this.#unfinished.delete(this);
    const player = this.left.get(object);
    if (player === undefined) return;
    this.left.delete(object);
    this.#look(object, player);
  }

  /** Visits the next view. The caller must ensure that the views are not being changed. */
  lookAtOne(): void {
    let next = this.#order.next();
    if (next.done) {
      this.#order = this.left.keys();
      next = this.#order.next();
    }
    if (!next.done) this.changing(next.value);
  }

  /** Waits until the views are not being changed, then visits the next one. Returns false if none is left. */
  *look(): Procedure<boolean> {
    while (this.left.size > 0) {
      if (this.#tryLook(() => this.lookAtOne())) return true;
      yield* pause(TRIAL_PAUSE_MS);
    }
    return false;
  }
}
