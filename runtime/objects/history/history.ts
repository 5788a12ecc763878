/** The past of the log: how objects have changed, and objects as they were (protocol.md#history). */

import { apart } from '../../../shared-memory/real-time.ts';
import { DIRECTORY_ID } from '../base/checkpoint-index.ts';
import { detachedObject } from '../base/detached-binding.ts';
import { RecordedHistory } from '../base/object-state.ts';
import {
  checkObject,
  checkType,
  keeperName,
  type NewObject,
  type ObjectType,
  typeNameOf,
} from '../base/object-type.ts';
import type { Player } from '../base/player.ts';
import { replacedBy } from '../checkpoints/replaced-range.ts';
import { Directory, type DirectoryEntry, type NamedObject } from '../hosting/directory.ts';
import { checkpointsInLog } from '../playback/checkpoints-in-log.ts';
import { Playback } from '../playback/playback.ts';
import { EntryLoader } from '../records/entry-loader.ts';
import {
  checkPosition,
  type LogClient,
  type Pin,
  type Position,
  type Procedure,
  pinLog,
  runInTurns,
  unwritten,
} from '../records/log.ts';
import type { LogReference } from '../records/log-reference.ts';
import type { PastWorld } from './change-feed.ts';

export type { PastWorld };

/** The objects of one position. */
export interface ObjectsAt {
  readonly position: Position;
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O>;
  /** Lets the log be trimmed beyond the snapshot. Only matters if `historyBytes` is set. */
  close(): void;
  [Symbol.dispose](): void;
}

/**
 * Every object at one position: all changes in entries below it, and none from it on, so that the objects are
 * consistent with each other. Reads only look at this thread's memory; changes fail with ERR_UNSUPPORTED. If
 * `historyBytes` is set, a snapshot pins the log until it is closed. Once a trim has passed it, opening an
 * object fails with ERR_TRIMMED, and so does reading what an object keeps in the log (values of a map with
 * `values: 'log'`, ledgers).
 */
export class Snapshot implements ObjectsAt {
  /** Exclusive. */
  readonly position: Position;
  readonly #world: PastWorld;
  readonly #directory: Directory;
  readonly #pin: Pin;
  readonly #views = new Map<string, Promise<unknown>>();

  private constructor(world: PastWorld, position: Position, directory: Directory) {
    this.#world = world;
    this.position = position;
    this.#directory = directory;
    const { client } = world;
    const pinned = pinsCopy(client) ? client.memory.sequencer.trimMark() : position;
    this.#pin = pinLog(client, this, pinned);
  }

  /** @internal Use `tango.at`. Throws ERR_TRIMMED if neither the log nor a checkpoint reaches back there. */
  static async at(world: PastWorld, position: Position): Promise<Snapshot> {
    world.gate.check();
    checkPosition(position);
    if (position > world.client.tail()) throw unwritten(position);
    const { object, player } = detachedObject(Directory, DIRECTORY_ID, 'the directory');
    const snapshot = new Snapshot(world, position, object);
    try {
      await snapshot.#play({ id: DIRECTORY_ID, since: 0 }, player);
      if (pinsCopy(world.client))
        snapshot.#pin.advance(await world.run(lowestNeeded(world.client, position)));
    } catch (error) {
      snapshot.close();
      throw error;
    }
    return snapshot;
  }

  close(): void {
    this.#pin.release();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * The object of that name as it was; one without any changes if it did not exist yet. `options`: those of
   * the first call count. Rejects with ERR_TYPE_MISMATCH, ERR_INVALID_ARGUMENT, ERR_TRIMMED, ERR_CLOSED.
   */
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O> {
    return runInTurns(async () => {
      checkObject(type, name);
      const { keeper } = type;
      if (keeper === undefined) return this.#object(type, name, options);
      const whole = await this.#object(keeper, keeperName(keeper), undefined);
      return whole.part(type as ObjectType<O & object>, name);
    });
  }

  /** @internal Everything that has a name, in the order of creation, for tools that know no names. */
  named(): NamedObject[] {
    // Throws if the directory is not to be trusted.
    this.#directory.find('');
    return Array.from(this.#directory.entries, ([name, { type, refers }]) => {
      return { name, type, ...(refers && { refers }) };
    });
  }

  /** @internal As object(), but a view that only the caller has, so that its memory can be freed. */
  async replayed<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<NewObject<O>> {
    checkObject(type, name);
    const entry = this.#directory.find(name);
    const id = entry?.id ?? DIRECTORY_ID;
    // Refers to the snapshot, so that its pin lasts as long as the object can read from the log.
    const updateAt = (at: LogReference) => this.#world.updateAt(at);
    const detached = detachedObject(type, id, name, options, updateAt);
    if (entry !== undefined) await this.#play(entry, detached.player);
    return detached;
  }

  /** @internal The state of an object whose class is not known here, as a checkpoint would have it. */
  async recorded(name: string): Promise<Uint8Array> {
    const entry = this.#directory.find(name);
    const player = recordingPlayer(entry?.refers);
    if (entry !== undefined) await this.#play(entry, player);
    return player.state();
  }

  async #object<O>(type: ObjectType<O>, name: string, options: unknown): Promise<O> {
    const entry = this.#directory.find(name);
    if (entry !== undefined) checkType(name, typeNameOf(type), entry.type);
    const known = this.#views.get(name);
    if (known !== undefined) return (await known) as O;
    const view = apart(() => this.replayed(type, name, options).then(({ object }) => object));
    this.#views.set(name, view);
    try {
      return await view;
    } catch (error) {
      this.#views.delete(name);
      throw error;
    }
  }

  async #play({ id, since }: Pick<DirectoryEntry, 'id' | 'since'>, player: Player): Promise<void> {
    const { client, run } = this.#world;
    const past = new Playback(client);
    past.host(id, player);
    await run(past.begin(this.position, since));
    await run(past.playTo(this.position));
  }
}

/**
 * Whether pins apply to this process's copy of a cluster's log. The thread that trims the copy knows no
 * checkpoints, so a snapshot has to pin the lowest position that it reads instead of its own position.
 */
function pinsCopy(client: LogClient): boolean {
  return (
    client.memory.capabilities.hasOtherProcesses && client.memory.sizes.historyBytes !== undefined
  );
}

/** The lowest position that the objects at `position` depend on. Throws ERR_TRIMMED. */
function* lowestNeeded(client: LogClient, position: Position): Procedure<Position> {
  const loader = new EntryLoader(client);
  const checkpoint = (yield* checkpointsInLog(client, loader, position)).furthest(position);
  return checkpoint === undefined ? 0 : yield* replacedBy(client, loader, checkpoint);
}

/** For an object whose class is not known here: its state is what a checkpoint would have. */
export function recordingPlayer(refers: boolean | undefined): Player {
  const history = new RecordedHistory(refers);
  let before: Uint8Array | undefined;
  return {
    apply: (update, at) => {
      before = undefined;
      history.apply(update, at);
    },
    state: () => before ?? history.state(),
    restore: (state) => {
      before = state;
      history.restore(state);
    },
  };
}
