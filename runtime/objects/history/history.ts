/** Snapshots: read-only objects as they were at an earlier log position (protocol.md#history). */

import { inRootContext } from '../../../shared-memory/real-time.ts';
import { DIRECTORY_ID } from '../base/checkpoint-index.ts';
import { detachedObject } from '../base/detached-binding.ts';
import type { StoredOptions } from '../base/directory-operations.ts';
import { RecordedHistory } from '../base/object-state.ts';
import {
  checkNotHidden,
  checkObject,
  checkType,
  containerName,
  type NewObject,
  type ObjectType,
  sameOptions,
  typeNameOf,
} from '../base/object-type.ts';
import { lowestReference, type Player } from '../base/player.ts';
import type { TablePin } from '../base/table-bytes.ts';
import { replacedBy } from '../checkpoints/replaced-range.ts';
import { checkHasCodec } from '../hosting/codecs.ts';
import { Directory, type DirectoryEntry, type NamedObject } from '../hosting/directory.ts';
import { checkpointsInLog } from '../playback/checkpoints-in-log.ts';
import { Playback } from '../playback/playback.ts';
import { EntryLoader, isTrimmedError, trimmedError } from '../records/entry-loader.ts';
import {
  checkNotSkipped,
  checkPosition,
  type LogClient,
  type Pin,
  type Position,
  type Procedure,
  pinLog,
  runTimeSliced,
  throwWithCause,
  unwrittenError,
} from '../records/log.ts';
import type { LogReference } from '../records/log-reference.ts';
import type { HistoryContext } from './change-feed.ts';

export type { HistoryContext };

interface OpenedView {
  readonly type: ObjectType<unknown>;
  readonly options: unknown;
  readonly view: Promise<unknown>;
}

/** Access to the objects at one log position. */
export interface ObjectsAt {
  readonly position: Position;
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O>;
  /** Releases the entries that the snapshot retains. It retains entries only if `historyBytes` is set. */
  close(): void;
  [Symbol.dispose](): void;
}

/**
 * All objects at one position. They include every change below that position and no later change, so they are
 * consistent with each other. Changes fail with ERR_UNSUPPORTED. Reads use this thread's memory, except for
 * data that is stored only in the log: ledgers, and the values of a map with `values: 'log'`.
 *
 * If `historyBytes` is set, a snapshot pins the log until it is closed, unless the log runs out of space.
 * Once the log is trimmed past the snapshot, opening an object or reading data from the log fails with
 * ERR_TRIMMED.
 */
export class Snapshot implements ObjectsAt {
  /** The snapshot contains the changes below this position. */
  readonly position: Position;
  readonly #context: HistoryContext;
  readonly #directory: Directory;
  readonly #pin: Pin;
  readonly #views = new Map<string, Set<OpenedView>>();

  private constructor(context: HistoryContext, position: Position, directory: Directory) {
    this.#context = context;
    this.position = position;
    this.#directory = directory;
    const { client } = context;
    const pinned = pinsClusterCopy(client) ? client.memory.sequencer.trimMark() : position;
    this.#pin = pinLog(client, this, pinned);
  }

  /** @internal Use `tango.at`. Rejects with ERR_TRIMMED if the state at `position` cannot be rebuilt. */
  static async at(context: HistoryContext, position: Position): Promise<Snapshot> {
    context.openState.check();
    checkPosition(position);
    context.syncStore();
    if (position > context.client.tail()) throw unwrittenError(position);
    checkNotSkipped(context.client, position);
    const { object, player } = detachedObject(Directory, DIRECTORY_ID, 'the directory');
    const snapshot = new Snapshot(context, position, object);
    try {
      await snapshot.#playDirectory(player);
      if (pinsClusterCopy(context.client))
        snapshot.#pin.advance(await context.run(lowestNeeded(context.client, position)));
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
   * Opens an object as it was at this position. An object that did not exist yet is empty. Calls with
   * the same class and options share a view, and a call without options gets the first view of the class.
   * Rejects with ERR_TYPE_MISMATCH, ERR_INVALID_ARGUMENT, ERR_TRIMMED or ERR_CLOSED.
   */
  object<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<O> {
    return runTimeSliced(async () => {
      checkObject(type, name);
      checkNotHidden(name);
      const { keeper } = type;
      if (keeper === undefined) return this.#object(type, name, options);
      const container = await this.#object(keeper, containerName(keeper), undefined);
      return container.part(type as ObjectType<O & object>, name);
    });
  }

  /** @internal Lists all objects in creation order, for tools that do not know the names. */
  named(): NamedObject[] {
    // This read throws if the directory's view has failed.
    this.#directory.find('');
    return this.#directory.list().map(({ name, type, refers, codec }) => {
      return { name, type, ...(refers && { refers }), ...(codec && { codec }) };
    });
  }

  /** @internal */
  get storedOptions(): StoredOptions {
    return this.#directory.options;
  }

  /**
   * @internal Replays an object into a new view on each call. Unlike object(), it does not check the stored
   *   type or look inside containers, and does not cache the view, which can therefore be garbage-collected.
   */
  async replayed<O>(type: ObjectType<O>, name: string, options?: unknown): Promise<NewObject<O>> {
    checkObject(type, name);
    const entry = this.#directory.find(name);
    const id = entry?.id ?? DIRECTORY_ID;
    // The closure references the snapshot, so the pin lasts as long as the object can read the log.
    const updateAt = (at: LogReference) =>
      this.#context.updateAt(at) ??
      throwWithCause(trimmedError(at.from), this.#context.client.memory);
    let pin: TablePin | undefined;
    const valuesPin = (): TablePin =>
      (pin ??= this.#context.iterators.newPin(lowestReference(detached.player, this.position)));
    const detached = detachedObject(type, id, name, options, updateAt, valuesPin);
    if (entry !== undefined) await this.#play(entry, detached.player);
    return detached;
  }

  /** @internal Returns the state of an object of an unknown class, in the checkpoint format. */
  async recorded(name: string): Promise<Uint8Array> {
    const entry = this.#directory.find(name);
    const player = recordingPlayer(entry?.refers);
    if (entry !== undefined) await this.#play(entry, player);
    return player.state();
  }

  async #object<O>(type: ObjectType<O>, name: string, options: unknown): Promise<O> {
    const entry = this.#directory.find(name);
    if (entry !== undefined) checkType(name, typeNameOf(type), entry.type);
    const views = this.#views.get(name) ?? new Set();
    for (const known of views) {
      if (known.type === type && (options === undefined || sameOptions(known.options, options)))
        return (await known.view) as O;
    }
    if (entry?.codec) checkHasCodec(type, name, options);
    const view = inRootContext(() =>
      this.replayed(type, name, options).then(({ object }) => object),
    );
    const opened = { type, options, view };
    this.#views.set(name, views.add(opened));
    try {
      return await view;
    } catch (error) {
      views.delete(opened);
      throw error;
    }
  }

  async #playDirectory(player: Player): Promise<void> {
    const { client, directory, playback, run, sync } = this.#context;
    try {
      await this.#play({ id: DIRECTORY_ID, since: 0 }, player);
    } catch (error) {
      if (!isTrimmedError(error) || this.position < client.memory.sequencer.trimMark()) throw error;
      // Below the first checkpoint, start at the first creation if the log still has it. The directory does
      // not record when a dropped object was created.
      await sync();
      const since = directory.list().at(0)?.since;
      if (since === undefined || directory.drops > 0) throw error;
      const creation = await run(playback.loader.load(since, new Set([DIRECTORY_ID])));
      if (typeof creation === 'string') throw error;
      await this.#play({ id: DIRECTORY_ID, since }, player);
    }
  }

  async #play({ id, since }: Pick<DirectoryEntry, 'id' | 'since'>, player: Player): Promise<void> {
    const { client, run } = this.#context;
    const past = new Playback(client);
    past.host(id, player);
    const fail = (error: unknown): never => throwWithCause(error, client.memory);
    await run(past.begin(this.position, since)).catch(fail);
    await run(past.playTo(this.position)).catch(fail);
  }
}

/**
 * Returns true if several processes share the log, and pins apply to this process's copy. The thread that
 * trims the copy is unaware of checkpoints, so a snapshot must pin the lowest position that it reads, not its
 * own position.
 */
function pinsClusterCopy(client: LogClient): boolean {
  return client.memory.capabilities.hasOtherProcesses && client.memory.usage.hasHistoryBytes();
}

/** Returns the lowest position that the objects at `position` depend on. Throws ERR_TRIMMED. */
function* lowestNeeded(client: LogClient, position: Position): Procedure<Position> {
  const loader = new EntryLoader(client);
  const checkpoint = (yield* checkpointsInLog(client, loader, position)).furthest(position);
  return checkpoint === undefined ? 0 : yield* replacedBy(client, loader, checkpoint);
}

/**
 * Returns a view for an object of an unknown class. It records the changes in the checkpoint format. If no
 * change follows a restored state, state() returns that state as it is, not wrapped in a HISTORY state.
 */
export function recordingPlayer(refers: boolean | undefined): Player {
  const history = new RecordedHistory(refers);
  let restored: Uint8Array | undefined;
  return {
    apply: (update, at) => {
      restored = undefined;
      history.apply(update, at);
    },
    state: () => restored ?? history.state(),
    restore: (state) => {
      restored = state;
      history.restore(state);
    },
  };
}
