/** Encodes the states of objects at one position in turns, while their views move on. */

import { EncodedState, type FrozenBytes } from '../base/object-state.ts';
import type { Player } from '../base/player.ts';
import type { StandingViews } from '../base/standing-views.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { type Procedure, Turns } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';

export interface CheckpointWorld extends ThreadContext {
  /** See HostedObjects. */
  readonly hosted: {
    all(): ObjectId[];
    healthy(object: ObjectId): Player | undefined;
    detached(object: ObjectId): Player;
    recorded(object: ObjectId): Player;
  };
  readonly directory: {
    readonly dropped: ReadonlyMap<ObjectId, unknown>;
    objectOf(object: ObjectId): { readonly refers?: true } | undefined;
  };
  /** The lowest position that some living thread needs. */
  readonly lowestHold: () => number;
}

export class StateEncoder {
  readonly #world: CheckpointWorld;
  readonly #standing: StandingViews;
  readonly #frozen = new Map<ObjectId, FrozenBytes>();
  /** Of what was taken, once encode() has ended. */
  readonly states = new Map<ObjectId, EncodedState>();
  /** Objects that have failed to give their state here: they would fail again. */
  readonly mute = new Set<ObjectId>();

  constructor(world: CheckpointWorld) {
    this.#world = world;
    this.#standing = world.playback.standing((object, player) => this.#freeze(object, player));
  }

  /** How many bytes each of the states has. */
  get sizes(): number[] {
    return Array.from(this.states.values(), ({ length }) => length);
  }

  /** The view that this thread hosts, unless it has failed, or failed to give its state. */
  hosted(object: ObjectId): Player | undefined {
    return this.mute.has(object) ? undefined : this.#world.hosted.healthy(object);
  }

  /** BEFORE the first object, and once the states are no longer needed. Thaws what is still frozen. */
  clear(): void {
    this.#standing.begin();
    for (const { thaw } of this.#frozen.values()) for (const _step of thaw?.() ?? []);
    this.#frozen.clear();
    this.states.clear();
  }

  /** Takes every view that hosted() returns, as it is now: later changes are not part of its state. */
  takeHosted(): void {
    this.#standing.begin(this.#world.playback.players);
  }

  /** AFTER takeHosted(): views of other objects. */
  take(players: ReadonlyMap<ObjectId, Player>): void {
    for (const [object, player] of players) {
      // An object that is opened meanwhile is asked for twice, at the same position.
      if (!this.#frozen.has(object)) this.#standing.add(object, player);
    }
  }

  *encode(): Procedure<void> {
    const turns = new Turns(this.#world.client.context);
    do {
      // The one that was looked at, and those that have changed since.
      for (const [object, frozen] of this.#frozen) {
        for (const _step of this.#steps(object, frozen)) if (turns.isOver()) yield* turns.next();
      }
    } while (yield* this.#standing.look());
  }

  #freeze(object: ObjectId, player: Player): void {
    const isOwn = this.#world.playback.players.get(object) === player;
    if (isOwn && this.hosted(object) === undefined) return;
    try {
      this.#frozen.set(object, player.freeze?.() ?? { pieces: [player.state()] });
    } catch {
      this.mute.add(object);
    }
  }

  /** Encodes the state, then thaws the view. */
  *#steps(object: ObjectId, { pieces, thaw }: FrozenBytes): Iterable<void> {
    const state = new EncodedState();
    try {
      for (const piece of pieces) yield state.add(piece);
      this.states.set(object, state);
    } catch {
      this.mute.add(object);
    }
    this.#frozen.delete(object);
    yield* thaw?.() ?? [];
  }
}
