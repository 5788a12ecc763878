/**
 * Rebuilds the directory of objects from a damaged log. The directory numbers the objects in the order of
 * their creation. If it has lost a creation, a placeholder must take that number, or every later name would
 * refer to the wrong object.
 */

import { DIRECTORY_ID, FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { detachedObject } from '../../../runtime/objects/base/detached-binding.ts';
import { type Creation, kindOf } from '../../../runtime/objects/base/directory-operations.ts';
import { encodeState } from '../../../runtime/objects/base/object-state.ts';
import { Directory, type DirectoryEntry } from '../../../runtime/objects/hosting/directory.ts';
import type { LogReference } from '../../../runtime/objects/records/log-reference.ts';
import { type ObjectId, streamOf, type Update } from '../../../runtime/objects/records/record.ts';
import { updateOf } from '../../../runtime/objects/records/record-writer.ts';
import { decodeValue } from '../../../runtime/objects/values/value-codec.ts';
import type { Loss } from './stream-losses.ts';
import type { Change } from './surviving-changes.ts';

/** The type of an object whose creation is lost. */
export const UNKNOWN_TYPE = 'unknown';
/** The start of the name of a placeholder, which is not a valid name in a log. */
const PLACEHOLDER = '\0placeholder ';

/** The stored state of the directory, as far as it is changed here. */
interface DirectoryState {
  entries: Map<string, DirectoryEntry>;
  dropped: ReadonlyMap<ObjectId, unknown>;
  streams: number;
  free: readonly ObjectId[];
}

/** Exposes the state that the directory stores in a checkpoint. */
class StoredDirectory extends Directory {
  get stored(): DirectoryState {
    return this.checkpoint();
  }
}

export interface DirectoryHistory {
  /** The state at the position `covered`, or undefined for an empty directory. */
  readonly state: Uint8Array | undefined;
  readonly covered: number;
  /** All surviving changes of the directory. */
  readonly changes: readonly Change[];
  /** The losses of the directory from `covered` on. */
  readonly losses: readonly Loss[];
  /** See SurvivingChanges.firstChanges. */
  readonly firstChanges: ReadonlyMap<ObjectId, number>;
}

/** A change of the directory, and the earlier positions of its stream, latest first. */
export interface AddedEntry {
  readonly update: Update;
  readonly earlier: readonly number[];
}

export class RebuiltDirectory {
  /** The objects that have changes, but no name. */
  readonly nameless: ObjectId[];
  /** The position from which the names of new objects were matched with their numbers by inference. */
  readonly inferredFrom: number;
  #state: DirectoryState;
  readonly #changes: Change[];

  constructor(history: DirectoryHistory) {
    const { losses, firstChanges, covered } = history;
    const certain = losses.filter(({ isCertain }) => isCertain).length;
    let { state, placeholders } = replay(history, certain);
    // If changes have numbers beyond those given out, more creations were lost than the evidence has shown.
    let highest = 0;
    for (const id of firstChanges.keys())
      highest = Math.max(highest, streamOf(id) - FIRST_OBJECT_ID);
    const missing = highest + 1 - state.streams;
    const hasLaterLoss = (losses.at(-1)?.end ?? 0) > (history.changes.at(-1)?.at.position ?? 0);
    if (missing > 0 && !hasLaterLoss)
      ({ state, placeholders } = replay(history, placeholders + missing, true));
    this.#state = state;
    this.#changes = [...history.changes];
    this.inferredFrom = losses[0]?.start ?? Number.POSITIVE_INFINITY;
    for (const name of state.entries.keys())
      if (name.startsWith(PLACEHOLDER)) state.entries.delete(name);
    const named = new Set(Array.from(state.entries.values(), ({ id }) => id));
    const isNameless = ([id, position]: [ObjectId, number]): boolean =>
      id >= FIRST_OBJECT_ID && position >= covered && !named.has(id) && !state.dropped.has(id);
    this.nameless =
      losses.length === 0 ? [] : [...firstChanges].filter(isNameless).map(([id]) => id);
  }

  get entries(): ReadonlyMap<string, DirectoryEntry> {
    return this.#state.entries;
  }

  /** Adds an object, and returns its name. `wanted` gets a suffix if it is taken. */
  add(wanted: string, entry: DirectoryEntry): string {
    const state = this.#state;
    let name = wanted;
    for (let i = 2; state.entries.has(name); i++) name = `${wanted}-${i}`;
    state.entries.set(name, entry);
    state.streams = Math.max(state.streams, streamOf(entry.id) - FIRST_OBJECT_ID + 1);
    state.free = state.free.filter((id) => streamOf(id) !== streamOf(entry.id));
    return name;
  }

  /**
   * Creates an object by an operation that the new store must have at `position`. Unlike add(), this leaves
   * the directory repeatable.
   */
  create(name: string, type: string, position: number): { id: ObjectId; creation: AddedEntry } {
    const { object, player } = detachedObject(StoredDirectory, DIRECTORY_ID, 'the directory');
    const update = madeUpdate(DIRECTORY_ID, { name, type });
    const at = { position, index: 0, update: 0, from: position };
    player.restore(this.encoded());
    const { id } = player.apply(update, at) as DirectoryEntry;
    const earlier = [...new Set(this.#changes.map((change) => change.at.position))].reverse();
    this.#state = object.stored;
    this.#changes.push({ update, at });
    return { id, creation: { update, earlier } };
  }

  /** Returns an id that no object has had. Call add() with it BEFORE asking for the next id. */
  newId(): ObjectId {
    return FIRST_OBJECT_ID + this.#state.streams;
  }

  encoded(): Uint8Array {
    return encodeState(this.#state, 'the directory');
  }

  /** Returns true if playing the surviving changes from the start of the log gives the same state. */
  isRepeatable(): boolean {
    const { player } = detachedObject(Directory, DIRECTORY_ID, 'the directory');
    for (const { update, at } of this.#changes) player.apply(update, at);
    return Buffer.compare(player.state(), this.encoded()) === 0;
  }
}

/** Creates an update for an operation that is not in the log. */
export function madeUpdate(object: ObjectId, operation: unknown): Update {
  return updateOf(object, [], operation, () => 1);
}

/**
 * Plays the changes. After a loss, it inserts `lostCreations` placeholders, or more if ids are in use. Unless
 * that number `isKnown`, a later creation that has counted the streams overrides it.
 */
function replay(
  { state, covered, changes, losses, firstChanges }: DirectoryHistory,
  lostCreations: number,
  isKnown = false,
): { state: DirectoryState; placeholders: number } {
  const { object, player } = detachedObject(StoredDirectory, DIRECTORY_ID, 'the directory');
  if (state !== undefined) player.restore(state);
  let placeholders = 0;
  const needsPlaceholder = (at: LogReference, counted: number | undefined): boolean => {
    const passed = losses.filter(({ start }) => start < at.position);
    if (passed.length === 0) return false;
    const ahead = losses.slice(passed.length).filter(({ isCertain }) => isCertain).length;
    const { free, streams } = object.stored;
    const firstChange = firstChanges.get(free[0] ?? FIRST_OBJECT_ID + streams);
    if (streams < (counted ?? 0) || (firstChange ?? Infinity) < at.position) return true;
    return (isKnown || counted === undefined) && placeholders < lostCreations - ahead;
  };
  for (const { update, at } of changes) {
    if (at.position < covered) continue;
    const counted = losses.length > 0 ? streamsCountedBy(update) : undefined;
    while (losses.length > 0 && player.failure() === undefined && needsPlaceholder(at, counted)) {
      const operation = { name: PLACEHOLDER + placeholders++, type: UNKNOWN_TYPE };
      player.apply(madeUpdate(DIRECTORY_ID, operation), at);
    }
    player.apply(update, at);
  }
  const failure = player.failure();
  if (failure !== undefined) throw failure;
  return { state: object.stored, placeholders };
}

/** Returns a lower bound for the number of streams. A drop, a rename and an earlier creation give none. */
function streamsCountedBy({ bytes, start, end }: Update): number | undefined {
  const operation = decodeValue(bytes, start, end);
  const kind = kindOf(operation);
  if (kind === 'drop' || kind === 'rename') return undefined;
  return kind === 'create' ? (operation as Creation | undefined)?.streams : 0;
}
