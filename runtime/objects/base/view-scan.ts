/**
 * Visits a set of views as they were at one log position, without stopping playback. The views are visited
 * one at a time in the background. A view that is about to change is visited immediately, before the
 * change.
 */
import { type Procedure, pause } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { Player } from './player.ts';

/** How long to wait before retrying while a transaction function or apply() is using the views. */
const RETRY_MS = 0.05;

export class ViewScan {
  readonly #tryVisit: (body: () => void) => boolean;
  readonly #visit: (object: ObjectId, player: Player) => void;
  readonly #unfinished: Set<ViewScan>;
  /** The views that have not been visited yet. Only this class assigns the field. */
  unvisited = new Map<ObjectId, Player>();
  /**
   * A long-lived iterator over `unvisited`. A new iterator would have to skip all the deleted entries first.
   */
  #order = this.unvisited.keys();

  /**
   * @internal Use `Playback.startViewScan`.
   * @param unfinished The scans that playback notifies of changes. This scan adds and removes itself.
   * @param tryVisit Runs its argument if the views are not being changed, and returns whether it did.
   * @param visit The visitor, called once for each view.
   */
  constructor(
    unfinished: Set<ViewScan>,
    tryVisit: (body: () => void) => boolean,
    visit: (object: ObjectId, player: Player) => void,
  ) {
    this.#unfinished = unfinished;
    this.#tryVisit = tryVisit;
    this.#visit = visit;
  }

  /** Adds a view, to be visited in its current state. */
  add(object: ObjectId, player: Player): void {
    this.unvisited.set(object, player);
    this.#unfinished.add(this);
  }

  /** Replaces the set of unvisited views. */
  begin(players: ReadonlyMap<ObjectId, Player> = new Map()): void {
    this.unvisited = new Map(players);
    if (players.size > 0) this.#unfinished.add(this);
    this.#order = this.unvisited.keys();
  }

  /** Visits the view if it is still unvisited. Must be called BEFORE the view changes. */
  beforeChange(object: ObjectId): void {
    if (this.unvisited.size === 0) this.#unfinished.delete(this);
    const player = this.unvisited.get(object);
    if (player === undefined) return;
    this.unvisited.delete(object);
    this.#visit(object, player);
  }

  /** Visits the next view. The caller must ensure that the views are not being changed. */
  visitNext(): void {
    let next = this.#order.next();
    if (next.done) {
      this.#order = this.unvisited.keys();
      next = this.#order.next();
    }
    if (!next.done) this.beforeChange(next.value);
  }

  /**
   * Waits until the views are not being changed, then visits the next view. Returns false if there was no
   * view left to visit.
   */
  *visit(): Procedure<boolean> {
    while (this.unvisited.size > 0) {
      if (this.#tryVisit(() => this.visitNext())) return true;
      yield* pause(RETRY_MS);
    }
    return false;
  }
}
