/**
 * A checkpoint needs the state of every object, but a thread has views only of the objects that it has
 * opened. A companion is a temporary playback that builds views of the other objects. If an object's class is
 * unknown in this thread, its view only records the object's changes.
 */
import type { Player } from '../base/player.ts';
import { Playback } from '../playback/playback.ts';
import { type Position, type Procedure, TimeSlice } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { CheckpointContext, StateEncoder } from './state-encoder.ts';

export class Companions {
  readonly #context: CheckpointContext;
  readonly #encoder: StateEncoder;

  constructor(context: CheckpointContext, encoder: StateEncoder) {
    this.#context = context;
    this.#encoder = encoder;
  }

  /** Returns the objects that have no usable view in this thread and are in none of the maps `known`. */
  missing(...known: readonly ReadonlyMap<ObjectId, unknown>[]): ObjectId[] {
    const isMissing = (object: ObjectId): boolean =>
      !known.some((map) => map.has(object)) && this.#encoder.hosted(object) === undefined;
    return this.#context.hosted.all().filter(isMissing);
  }

  /** Creates a companion with views of `objects`, and plays it up to `position`. */
  *open(objects: readonly ObjectId[], position: Position): Procedure<Playback> {
    const { client, hosted } = this.#context;
    const companion = new Playback(client);
    const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
    for (const object of objects) {
      if (timeSlice.isOver()) yield* timeSlice.next();
      const hasFailed = this.#encoder.unencodable.has(object);
      companion.host(object, hasFailed ? hosted.recorded(object) : hosted.detached(object));
    }
    if (companion.players.size === 0) return companion;
    yield* companion.begin(position);
    yield* companion.playTo(position);
    return companion;
  }

  /** Plays this thread's views to the tail, and then `companion` to the same position. */
  *catchUp(companion: Playback): Procedure<void> {
    const { client, playback } = this.#context;
    yield* playback.playTo(client.tail());
    if (companion.players.size > 0) yield* companion.playTo(playback.position);
  }

  /** Yields each object that has a view in the companion or in this thread, with that view. */
  *views({ players }: Playback): Iterable<[ObjectId, Player]> {
    for (const object of this.#context.hosted.all()) {
      const player = players.get(object) ?? this.#encoder.hosted(object);
      if (player !== undefined) yield [object, player];
    }
  }
}
