/**
 * Names of objects (protocol.md#names); itself an object with a fixed id. The first record in the log that
 * creates a name decides its id and type for all threads, and the first one that drops it ends it for all.
 *
 * The names of dropped objects are kept as long as the log has changes of them. The stream of a dropped
 * object is used again by an object with another id, so what a thread still appends to the old one belongs
 * to no object.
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
import { type Durability, Line, type Position, type StreamId } from '../records/log.ts';
import { ON_TRIAL } from '../records/log-reference.ts';
import { nextIn, type ObjectId } from '../records/record.ts';
import { updateWith } from '../records/record-writer.ts';

/** About the size of a new object's state. */
const EMPTY_STATE_BYTES = 16;

export interface DirectoryEntry {
  readonly id: ObjectId;
  readonly type: string;
  /** The position at which it was created: nothing below changes it. */
  readonly since: Position;
  /** Whether its views keep places in the log. */
  readonly refers?: true;
}

interface Drop {
  readonly drop: string;
  /** Nothing below this position is in the log any more. */
  readonly trimmed: Position;
}

/** What an id stands for, or stood for; as an operation, creates it. */
export interface NamedObject {
  readonly name: string;
  readonly type: string;
  readonly refers?: true;
}

interface Dropped extends NamedObject {
  readonly at: Position;
}

interface State extends Pick<Directory, 'entries' | 'dropped' | 'forgotten' | 'drops'> {
  readonly streams: number;
  readonly free: readonly ObjectId[];
}

const TYPE = 'directory';
export const DIRECTORY_FIELDS = {
  create: ['name', 'type', 'refers'],
  drop: ['drop', 'trimmed'],
  entry: ['id', 'type', 'since', 'refers'],
  state: ['entries', 'dropped', 'forgotten', 'drops', 'streams', 'free'],
} as const;

/** Its fields are set here only, and are as of what was played. */
export class Directory extends ReplicatedObject<NamedObject | Drop> {
  readonly #binding: ObjectBinding;
  readonly #ended: (object: ObjectId, name: string) => void;
  entries = new Map<string, DirectoryEntry>();
  readonly #objects = new Map<ObjectId, NamedObject>();
  /** Dropped objects of which the log may still have changes. */
  dropped = new Map<ObjectId, Dropped>();
  /** The same, in the order of their drops: a Map passes all that were deleted from its front. */
  readonly #dropOrder = new Line<ObjectId>();
  /** Some objects dropped up to this position are completely forgotten; -1: none. */
  forgotten: Position = -1;
  /** How many objects were dropped. */
  drops = 0;
  /** How many streams were ever used. */
  #streams = 0;
  /** Ids for further objects, in the streams of dropped ones. */
  readonly #free = new Line<ObjectId>();

  /** `ended` is called for each object that is dropped in this view. */
  constructor(binding: ObjectBinding, ended: (object: ObjectId, name: string) => void = () => {}) {
    super(binding);
    this.#binding = binding;
    this.#ended = ended;
  }

  /** What the name stands for; undefined: nothing yet, or nothing any more. */
  find(name: string): DirectoryEntry | undefined {
    return this.query(() => this.entries.get(name), name);
  }

  /** The name of the only object that the stream ever had; undefined: it had none, or several. */
  nameIn(stream: StreamId): string | undefined {
    return this.#objects.get(stream)?.name;
  }

  /** Also a dropped object, for as long as the log has changes of it. */
  objectOf(object: ObjectId): NamedObject | undefined {
    return this.#objects.get(object) ?? this.dropped.get(object);
  }

  /** Returns what the name stands for now: another thread may have been first. */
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
   * Within the body of a transaction: drops what the name stands for; false: nothing. Conflicts with every
   * transaction that has read the object. `trimmed`: nothing below it is in the log.
   */
  drop(name: string, trimmed: Position): boolean {
    const entry = this.find(name);
    if (entry === undefined) return false;
    this.writeSync({ drop: name, trimmed }, [name]);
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
    for (const [name, { id }] of before) if (entries.get(name)?.id !== id) this.#ended(id, name);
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
    const next = nextIn(id);
    if (next !== undefined) this.#free.add(next);
    // A drop on trial will be taken back.
    if (position !== ON_TRIAL) this.#ended(id, name);
    return entry;
  }

  /** Forgets what was dropped below `trimmed`. */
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
