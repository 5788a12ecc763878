/**
 * The directory maps names to objects (protocol.md#names). It is itself a replicated object with a fixed id.
 * If several threads create the same name, the first record in the log determines its id and type. A drop
 * removes the name for all threads, and the name can then be created again.
 *
 * The names of dropped objects are retained while the log still has their changes, so that change feeds can
 * report those changes. The stream of a dropped object is reused under a new object id, so late appends to
 * the old id affect no object.
 */

import { checkStoredFields } from '../../../common/unknown-format.ts';
import { FIRST_OBJECT_ID } from '../base/checkpoint-index.ts';
import type { ObjectBinding } from '../base/object-binding.ts';
import type { ApplyContext } from '../base/player.ts';
import { ReplicatedObject } from '../base/replicated-object.ts';
import {
  ALWAYS_ALLOWED,
  elementSize,
  FREES_UNKNOWN,
  GROWTH_OF,
  OBJECT_BYTES,
  TYPICAL_POSITION,
} from '../base/state-growth.ts';
import { type Durability, type Position, Queue, type StreamId } from '../records/log.ts';
import { SPECULATIVE_POSITION } from '../records/log-reference.ts';
import { nextGeneration, type ObjectId } from '../records/record.ts';
import { updateWith } from '../records/record-writer.ts';

/** The approximate size of a new object's state. */
const EMPTY_STATE_BYTES = 16;

export interface DirectoryEntry {
  readonly id: ObjectId;
  readonly type: string;
  /** The position at which the object was created. A replay can start here. */
  readonly since: Position;
  /** Set if the object's views store log references. */
  readonly refers?: true;
}

interface Drop {
  /** The name of the object to drop. */
  readonly drop: string;
  /** The trim mark at the time of the drop. Objects that were dropped below it are removed from `dropped`. */
  readonly trimmed: Position;
}

/** The name and type of an object. This is also the operation that creates the object. */
export interface NamedObject {
  readonly name: string;
  readonly type: string;
  readonly refers?: true;
}

interface Dropped extends NamedObject {
  /** The position of the drop. */
  readonly at: Position;
}

interface State extends Pick<Directory, 'entries' | 'dropped' | 'forgotten' | 'drops'> {
  readonly streams: number;
  readonly free: readonly ObjectId[];
}

const TYPE = 'directory';
/** The stored fields that this version knows. Any other field causes ERR_UNSUPPORTED. */
export const DIRECTORY_FIELDS = {
  create: ['name', 'type', 'refers'],
  drop: ['drop', 'trimmed'],
  entry: ['id', 'type', 'since', 'refers'],
  state: ['entries', 'dropped', 'forgotten', 'drops', 'streams', 'free'],
} as const;

/** The public fields reflect what has been played so far. Only this class assigns them. */
export class Directory extends ReplicatedObject<NamedObject | Drop> {
  readonly #binding: ObjectBinding;
  readonly #onDropped: (object: ObjectId, name: string) => void;
  entries = new Map<string, DirectoryEntry>();
  readonly #objects = new Map<ObjectId, NamedObject>();
  /** Dropped objects whose changes may still be in the log. */
  dropped = new Map<ObjectId, Dropped>();
  /** The ids in `dropped`, oldest first. Finding the first key of a Map is slow after many deletions. */
  readonly #dropOrder = new Queue<ObjectId>();
  /** The highest drop position of an object that was removed from `dropped`, or -1. */
  forgotten: Position = -1;
  /** The total number of objects dropped. */
  drops = 0;
  /** The total number of streams allocated. */
  #streams = 0;
  /** Unused object ids, each for the stream of a dropped object. New objects get these first. */
  readonly #free = new Queue<ObjectId>();

  /** @param onDropped Called for each object that is dropped in this view. */
  constructor(
    binding: ObjectBinding,
    onDropped: (object: ObjectId, name: string) => void = () => {},
  ) {
    super(binding);
    this.#binding = binding;
    this.#onDropped = onDropped;
  }

  /** Catches up and returns the entry for a name, or undefined if there is no such object. */
  find(name: string): DirectoryEntry | undefined {
    return this.query(() => this.entries.get(name), name);
  }

  /**
   * Returns the name of the first object that used a stream, whose id equals the stream's id. Returns
   * undefined if that object is unknown or dropped, even if another object now uses the stream.
   */
  nameIn(stream: StreamId): string | undefined {
    return this.#objects.get(stream)?.name;
  }

  /** Looks up an object by id. Also finds a dropped object while the log still has its changes. */
  objectOf(object: ObjectId): NamedObject | undefined {
    return this.#objects.get(object) ?? this.dropped.get(object);
  }

  /** Creates an object and resolves to its entry. If another thread was first, resolves to that entry. */
  create(
    name: string,
    type: string,
    refers: boolean,
    durability?: Durability,
  ): Promise<DirectoryEntry> {
    const operation = { name, type, ...(refers && { refers }) };
    return this.#binding.withDurability(durability, () => this.change(operation, [name]));
  }

  /**
   * Drops an object and returns whether it existed. Must be called inside a transaction. The drop conflicts
   * with every transaction that has read the object.
   * @param trimmed The current trim mark.
   */
  drop(name: string, trimmed: Position): boolean {
    const entry = this.find(name);
    if (entry === undefined) return false;
    this.writeSync({ drop: name, trimmed }, [name]);
    // An empty update of the whole object causes the conflict with transactions that have read it.
    this.#binding.changeSync(updateWith(entry.id, [], new Uint8Array(0)), false);
    return true;
  }

  protected apply(operation: NamedObject | Drop, { position }: ApplyContext): unknown {
    const isDrop = typeof operation === 'object' && operation !== null && 'drop' in operation;
    checkStoredFields('operation', TYPE, operation, DIRECTORY_FIELDS[isDrop ? 'drop' : 'create']);
    if (isDrop) return this.#drop(operation, position);
    const { name, type, refers } = operation;
    const known = this.entries.get(name);
    if (known !== undefined) return known;
    const id = this.#free.take() ?? FIRST_OBJECT_ID + this.#streams++;
    const entry = { id, type, since: position, ...(refers && { refers }) };
    this.entries.set(name, entry);
    this.#objects.set(id, { name, ...entry });
    return entry;
  }

  /** @internal */
  protected [GROWTH_OF](operation: NamedObject | Drop): number {
    if ('drop' in operation)
      return this.entries.has(operation.drop) ? FREES_UNKNOWN : ALWAYS_ALLOWED;
    const { name, ...fields } = operation;
    if (this.entries.has(name)) return 0;
    const entry = { id: FIRST_OBJECT_ID + this.#streams, since: TYPICAL_POSITION, ...fields };
    return elementSize([name, entry]) + OBJECT_BYTES + EMPTY_STATE_BYTES;
  }

  protected checkpoint(): State {
    const { entries, dropped, forgotten, drops } = this;
    return { entries, dropped, forgotten, drops, streams: this.#streams, free: [...this.#free] };
  }

  protected restore(state: unknown): void {
    checkStoredFields('state', TYPE, state, DIRECTORY_FIELDS.state);
    const before = this.entries;
    const { entries, dropped, forgotten, drops, streams, free } = state as State;
    for (const entry of entries.values()) {
      checkStoredFields('state', TYPE, entry, DIRECTORY_FIELDS.entry);
    }
    this.entries = entries;
    this.dropped = dropped;
    this.forgotten = forgotten;
    this.drops = drops;
    this.#streams = streams;
    this.#dropOrder.takeAll();
    for (const id of dropped.keys()) this.#dropOrder.add(id);
    this.#free.takeAll();
    for (const id of free) this.#free.add(id);
    this.#objects.clear();
    for (const [name, entry] of entries) this.#objects.set(entry.id, { name, ...entry });
    for (const [name, { id }] of before)
      if (entries.get(name)?.id !== id) this.#onDropped(id, name);
  }

  #drop({ drop: name, trimmed }: Drop, position: Position): DirectoryEntry | undefined {
    const entry = this.entries.get(name);
    if (entry === undefined) return undefined;
    const { id, type } = entry;
    this.entries.delete(name);
    this.#objects.delete(id);
    this.#forget(trimmed);
    this.dropped.set(id, { name, type, at: position });
    this.#dropOrder.add(id);
    this.drops++;
    const next = nextGeneration(id);
    if (next !== undefined) this.#free.add(next);
    // A speculative drop will be rolled back, so do not report it.
    if (position !== SPECULATIVE_POSITION) this.#onDropped(id, name);
    return entry;
  }

  /** Forgets the objects that were dropped below `trimmed`. */
  #forget(trimmed: Position): void {
    for (let id = this.#dropOrder.first; id !== undefined; id = this.#dropOrder.first) {
      const { at } = this.dropped.get(id) as Dropped;
      if (at >= trimmed) return;
      this.#dropOrder.take();
      this.dropped.delete(id);
      this.forgotten = at;
    }
  }
}
