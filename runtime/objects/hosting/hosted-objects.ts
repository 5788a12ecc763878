/** The objects that are open in this thread: each is made once, and played to the position of the others. */

import { TangoError } from '../../../common/tango-error.ts';
import { DIRECTORY_ID } from '../base/checkpoint-index.ts';
import { detachedObject } from '../base/detached-binding.ts';
import type { ObjectBinding, ObjectPlayer } from '../base/object-binding.ts';
import { RecordedHistory } from '../base/object-state.ts';
import {
  checkObject,
  checkType,
  keeperName,
  keepsReferences,
  type NewObject,
  newObject,
  type ObjectType,
  sameOptions,
  typeNameOf,
} from '../base/object-type.ts';
import type { Player } from '../base/player.ts';
import type { CheckpointRequests } from '../checkpoints/checkpoint-requests.ts';
import type { Compaction } from '../checkpoints/compaction.ts';
import type { DataLimit } from '../checkpoints/data-limit.ts';
import { Playback } from '../playback/playback.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { isTrimmedError } from '../records/entry-loader.ts';
import { commitIn, invalid, type Position, type Procedure, pause } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { Sessions } from '../sessions/sessions.ts';
import type { Directory } from './directory.ts';

/** How long opening an object waits before it checks again whether a pass has ended. */
const HOST_PAUSE_MS = 0.1;
/** How often a thread that has opened an object plays on to a tail that has moved meanwhile. */
const PASSES_MAX = 4;

export interface HostedObject extends NewObject<unknown> {
  readonly type: ObjectType<unknown>;
  readonly options: unknown;
  readonly name: string;
}

export interface HostingWorld extends ThreadContext {
  readonly directory: Directory;
  readonly requests: CheckpointRequests;
  readonly sessions: Sessions;
  readonly compaction: Pick<Compaction, 'opened'>;
  readonly limit: Pick<DataLimit, 'objectCreated'>;
  /** The binding for a new object; `host` gets its view. */
  bind(entry: ObjectEntry, host: (player: ObjectPlayer) => void): ObjectBinding;
}

export type ObjectEntry = Pick<ObjectBinding, 'id' | 'name' | 'options'>;

export class HostedObjects {
  readonly #world: HostingWorld;
  /** Classes of which views can be made, by type name. */
  readonly #types: Map<string, ObjectType<unknown>>;
  readonly byId = new Map<ObjectId, HostedObject>();
  readonly #opening = new Map<string, Promise<unknown>>();

  constructor(world: HostingWorld, types: readonly ObjectType<unknown>[]) {
    this.#world = world;
    this.#types = new Map(types.map((type) => [typeNameOf(type), type]));
  }

  get isOpening(): boolean {
    return this.#opening.size > 0;
  }

  /** Also those that are not open here. Throws if the directory has failed: some may be missing from it. */
  all(): ObjectId[] {
    const failure = (this.#world.playback.players.get(DIRECTORY_ID) as ObjectPlayer).failure();
    if (failure !== undefined) throw failure;
    return [DIRECTORY_ID, ...Array.from(this.#world.directory.entries.values(), ({ id }) => id)];
  }

  typeOf(object: ObjectId): ObjectType<unknown> | undefined {
    const named = this.#world.directory.objectOf(object);
    return named === undefined ? undefined : this.#types.get(named.type);
  }

  /** The directory says that the object was dropped: calls on it fail from now on, and it costs nothing. */
  dropped(object: ObjectId, name: string): void {
    const hosted = this.byId.get(object);
    if (hosted === undefined) return;
    this.byId.delete(object);
    this.#world.playback.unhost(object);
    hosted.player.drop(droppedError(name));
    this.#world.sessions.unwatch(hosted.object);
  }

  /** The object of that name, the same one each time; creates it if there is none. */
  async open<O>(type: ObjectType<O>, name: string, options: unknown): Promise<O> {
    this.#world.gate.check();
    checkObject(type, name);
    const { keeper } = type;
    if (keeper === undefined) return this.#openInLine(type, name, options);
    const whole = await this.#openInLine(keeper, keeperName(keeper), undefined);
    return whole.part(type as ObjectType<O & object>, name);
  }

  async #openInLine<O>(type: ObjectType<O>, name: string, options: unknown): Promise<O> {
    // One after the other: the second call finds what the first one has hosted.
    const before = this.#opening.get(name) ?? Promise.resolve();
    const opening = before.catch(() => {}).then(() => this.#open(type, name, options));
    this.#opening.set(name, opening);
    try {
      return (await opening) as O;
    } finally {
      this.#world.precedence.end();
      if (this.#opening.get(name) === opening) this.#opening.delete(name);
    }
  }

  /** The view of a hosted object; undefined: it has none, or none that can be trusted. */
  healthy(object: ObjectId): ObjectPlayer | undefined {
    const player = this.#world.playback.players.get(object) as ObjectPlayer | undefined;
    const hosted = this.byId.get(object)?.player;
    return hosted?.failure() === undefined ? player : undefined;
  }

  /** A new view of an object that is not hosted, or has failed here. */
  detached(object: ObjectId): Player {
    const known = this.typeOf(object);
    // A view that has failed here would fail again.
    if (known === undefined || this.byId.has(object)) return this.recorded(object);
    try {
      const name = this.#world.directory.objectOf(object)?.name ?? '';
      return detachedObject(known, object, name).player;
    } catch {
      // A class that can only be made with its options.
      return this.recorded(object);
    }
  }

  /** As detached, for an object whose class cannot be asked. */
  recorded(object: ObjectId): Player {
    return new RecordedHistory(this.#world.directory.objectOf(object)?.refers);
  }

  async #open<O>(type: ObjectType<O>, name: string, options: unknown): Promise<O> {
    const directory = this.#world.directory;
    const typeName = typeNameOf(type);
    let entry = directory.find(name);
    if (entry === undefined) {
      // BEFORE the name is taken for good: no name may be taken by a class that cannot be instantiated.
      detachedObject(type, DIRECTORY_ID, name, options);
      entry = await directory.create(name, typeName, keepsReferences(type), commitIn(options));
      this.#world.limit.objectCreated();
    }
    checkType(name, typeName, entry.type);
    const known = this.byId.get(entry.id);
    if (known !== undefined) return sameObject(known, type, options);
    const { id, since } = entry;
    const { object, player, count } = await this.#replayed(type, { id, name, options }, since);
    // The object was dropped meanwhile: its name stands for another one, or for none.
    if (directory.entries.get(name)?.id !== id) {
      this.#world.playback.unhost(id);
      this.#world.sessions.unwatch(object);
      return this.#open(type, name, options);
    }
    this.byId.set(id, { type, options, name, object, player });
    this.#types.set(typeName, type);
    this.#world.compaction.opened(id, count);
    // What was written meanwhile is played in turns, not at once by the first read. That read reports errors.
    await this.#catchUp().catch(() => {});
    return object;
  }

  /**
   * Makes a view of the object, at the position of all others. `count` is its number of elements in the
   * checkpoint that it has started from, or its current number if that is higher.
   */
  async #replayed<O>(
    type: ObjectType<O>,
    entry: ObjectEntry,
    since: Position,
  ): Promise<NewObject<O> & { count: number }> {
    const { client, playback, run, sync, bind } = this.#world;
    for (;;) {
      const past = new Playback(client);
      const { position } = playback;
      const { object, player } = newObject(type, (host) => bind(entry, host));
      past.host(entry.id, player);
      let restoredCount = 0;
      try {
        await run(past.begin(position, since));
        await run(this.#ask(past));
        restoredCount = player.count?.() ?? 0;
        // A pass under way would skip the entries of an object that it does not know.
        while (past.position < playback.position || playback.isOccupied) {
          if (playback.isOccupied) await run(pause(HOST_PAUSE_MS));
          await run(past.playTo(playback.position));
        }
      } catch (error) {
        this.#world.sessions.unwatch(object);
        if (!isTrimmedError(error)) throw error;
        // A checkpoint has moved this thread's views ahead: try once more from there.
        await sync();
        if (playback.position === position) throw error;
        continue;
      }
      playback.host(entry.id, player);
      return { object, player, count: Math.max(restoredCount, player.count?.() ?? 0) };
    }
  }

  /** If much has to be played, `past` begins at a checkpoint that another thread writes now. */
  *#ask(past: Playback): Procedure<void> {
    const { client, playback, precedence, requests } = this.#world;
    if (!(yield* past.isFarBehind())) return;
    yield* requests.wait(past.position);
    precedence.askToCatchUp();
    yield* playback.playTo(client.tail());
    yield* past.begin(playback.position, past.position);
  }

  async #catchUp(): Promise<void> {
    const { client, playback, precedence, sync } = this.#world;
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      await sync();
      if (!playback.isFarFrom(client.tail())) return;
      // Another thread may have had the right.
      precedence.askToCatchUp();
    }
  }
}

function droppedError(name: string): TangoError {
  const text = `the object was dropped: name=${name}; opening it again creates a new one`;
  return new TangoError('ERR_DROPPED', text, { object: name });
}

/** Throws ERR_TYPE_MISMATCH, ERR_INVALID_ARGUMENT. */
function sameObject<O>(known: HostedObject, type: ObjectType<O>, options: unknown): O {
  const { name } = known;
  if (known.type !== type) {
    const text = `the object is open as another class: name=${name}, class=${known.type.name}`;
    throw new TangoError('ERR_TYPE_MISMATCH', text, { object: name });
  }
  if (sameOptions(known.options, options)) return known.object as O;
  throw invalid('options', options, `those with which ${name} is open in this thread`);
}
