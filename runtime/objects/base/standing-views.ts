/** Views to be looked at as they are at one position, however many there are, while the thread goes on. */
import { type Procedure, pause } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { Player } from './player.ts';

/** How long a look waits for changes that are made on trial. */
const TRIAL_PAUSE_MS = 0.05;

export class StandingViews {
  readonly #tryLook: (body: () => void) => boolean;
  readonly #look: (object: ObjectId, player: Player) => void;
  readonly #unfinished: Set<StandingViews>;
  /** Those that were not looked at yet. Set here only. */
  left = new Map<ObjectId, Player>();
  /** Goes on where it was: the beginning of a map from which much was deleted is slow to find. */
  #order = this.left.keys();

  /**
   * @internal Use `Playback.standing`. It is in `unfinished` at least while views are left. `tryLook` runs
   * its argument, unless the views are not at rest.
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

  /** From now on these are left, and no others. */
  begin(players: ReadonlyMap<ObjectId, Player> = new Map()): void {
    this.left = new Map(players);
    if (players.size > 0) this.#unfinished.add(this);
    this.#order = this.left.keys();
  }

  /** BEFORE the view changes: it is looked at now. */
  changing(object: ObjectId): void {
    if (this.left.size === 0) this.#unfinished.delete(this);
    const player = this.left.get(object);
    if (player === undefined) return;
    this.left.delete(object);
    this.#look(object, player);
  }

  /** Looks at one of those that are left, while the views are at rest. */
  lookAtOne(): void {
    let next = this.#order.next();
    if (next.done) {
      this.#order = this.left.keys();
      next = this.#order.next();
    }
    if (!next.done) this.changing(next.value);
  }

  /** As lookAtOne, at any time. False: there was none. */
  *look(): Procedure<boolean> {
    while (this.left.size > 0) {
      if (this.#tryLook(() => this.lookAtOne())) return true;
      yield* pause(TRIAL_PAUSE_MS);
    }
    return false;
  }
}
