/**
 * The directory maps names to objects (protocol.md#names). It is itself a replicated object with a fixed id.
 * If several threads create the same name, the first record in the log determines its id and type. A drop
 * removes the name for all threads, and the name can then be created again. A rename moves the object's id to
 * another name, so it affects neither the object's stream nor its views.
 *
 * The names of dropped objects are retained while the log still has their changes, so that change feeds can
 * report those changes. The stream of a dropped object is reused under a new object id, so late appends to
 * the old id affect no object.
 *
 * The directory also stores which objects have a codec, and the options that decide what is trimmed.
 */

import { TangoError } from '../../../common/tango-error.ts';
import { checkStoredFields } from '../../../common/unknown-format.ts';
import { DIRECTORY_ID, FIRST_OBJECT_ID } from '../base/checkpoint-index.ts';
import {
  type Creation,
  DIRECTORY_FIELDS,
  type Drop,
  kindOf,
  type Operation,
  type Rename,
  type StoredOptions,
} from '../base/directory-operations.ts';
import type { ObjectBinding } from '../base/object-binding.ts';
import { checkNotHidden, HIDDEN_TYPES } from '../base/object-type.ts';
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
import { type Durability, type Position, Queue } from '../records/log.ts';
import { SPECULATIVE_POSITION } from '../records/log-reference.ts';
import { nextIdInStream, type ObjectId } from '../records/record.ts';
import { updateWith } from '../records/record-writer.ts';
import { type FormerName, FormerNames } from './former-names.ts';

/** The approximate size of a new object's state. */
const EMPTY_STATE_BYTES = 16;

export interface DirectoryEntry {
  readonly id: ObjectId;
  readonly type: string;
  /** The position at which the object was created. A replay can start here. */
  readonly since: Position;
  /** Set if the object's views store log references. */
  readonly refers?: true;
  /** Set once the object has been opened with a codec. It cannot be opened without one afterwards. */
  readonly codec?: true;
}

/** The reason why a rename has no effect: its source is missing, or its target is taken. */
type RenameRejection = 'missing' | 'taken';

/** Receives the changes that a view of the directory plays or restores. */
export interface DirectoryListener {
  dropped(object: ObjectId, name: string): void;
  renamed(object: ObjectId, name: string): void;
  gotCodec(object: ObjectId): void;
  gotOptions(options: StoredOptions): void;
}

/** The name and type of an object. */
export interface NamedObject extends Omit<Creation, 'streams'> {
  /** See DirectoryEntry. */
  readonly codec?: true;
}

interface Dropped extends NamedObject {
  /** The position of the drop. */
  readonly at: Position;
}

interface State extends Pick<Directory, 'entries' | 'dropped' | 'forgotten' | 'drops'> {
  readonly streams: number;
  readonly free: readonly ObjectId[];
  /** Absent if there are none. */
  readonly formerNames?: readonly FormerName[];
  readonly options?: StoredOptions;
}

const TYPE = 'directory';

/** The public fields reflect what has been played so far. Only this class assigns them. */
export class Directory extends ReplicatedObject<Operation> {
  readonly #binding: ObjectBinding;
  readonly #listener: DirectoryListener | undefined;
  entries = new Map<string, DirectoryEntry>();
  readonly #objects = new Map<ObjectId, NamedObject>();
  /** Dropped objects whose changes may still be in the log. */
  dropped = new Map<ObjectId, Dropped>();
  /** The ids in `dropped`, oldest first. Finding the first key of a Map is slow after many deletions. */
  readonly #dropOrder = new Queue<ObjectId>();
  formerNames = new FormerNames();
  /** The highest position of a drop or rename that was removed from `dropped` or `formerNames`, or -1. */
  forgotten: Position = -1;
  options: StoredOptions = {};
  /** The total number of objects dropped. */
  drops = 0;
  /** The total number of streams allocated. */
  #streams = 0;
  /** Unused object ids, each for the stream of a dropped object. New objects get these first. */
  readonly #free = new Queue<ObjectId>();

  constructor(binding: ObjectBinding, listener?: DirectoryListener) {
    super(binding);
    this.#binding = binding;
    this.#listener = listener;
  }

  /** Catches up and returns the entry for a name, or undefined if there is no such object. */
  find(name: string): DirectoryEntry | undefined {
    return this.query(() => this.entries.get(name), name);
  }

  /** Returns the current name of an object, or undefined if the object is unknown or dropped. */
  currentName(object: ObjectId): string | undefined {
    return this.#objects.get(object)?.name;
  }

  /** Lists the objects in creation order, without catching up. */
  list(): (NamedObject & DirectoryEntry)[] {
    // A rename moves its entry to the end of the Map.
    const objects = Array.from(this.entries, ([name, entry]) => ({ name, ...entry }));
    return objects.sort((a, b) => a.since - b.since);
  }

  /** Looks up an object by id. Also finds a dropped object while the log still has its changes. */
  objectOf(object: ObjectId): NamedObject | undefined {
    return this.#objects.get(object) ?? this.dropped.get(object);
  }

  /** Whether no object has ever been created. */
  get isNew(): boolean {
    return this.#streams === 0;
  }

  /** Whether the state has the name of an object that was dropped or renamed below `position`. */
  hasNamesBelow(position: Position): boolean {
    const firstDrop = this.dropped.get(this.#dropOrder.first ?? DIRECTORY_ID)?.at ?? Infinity;
    return Math.min(firstDrop, this.formerNames.firstEnd) < position;
  }

  /** Creates an object and resolves to its entry. If another thread was first, resolves to that entry. */
  create(
    name: string,
    type: string,
    refers: boolean,
    durability?: Durability,
  ): Promise<DirectoryEntry> {
    const operation = { name, type, ...(refers && { refers }), streams: this.#streams };
    return this.#binding.withDurability(durability, () => this.change(operation, [name]));
  }

  /**
   * Drops an object and returns whether it existed. Must be called inside a transaction. The drop conflicts
   * with every transaction that has read the object.
   * @param trimmed See LogMemory.retainedFrom().
   */
  drop(name: string, trimmed: Position): boolean {
    const entry = this.find(name);
    // A store of an earlier version may have an application's object under a hidden name. Dropping that
    // object is the only way to free the name.
    if (entry === undefined || entry.type === HIDDEN_TYPES.get(name)) checkNotHidden(name);
    if (entry === undefined) return false;
    this.writeSync({ drop: name, trimmed }, [name]);
    // An empty update of the whole object causes the conflict with transactions that have read it.
    this.#binding.changeSync(updateWith(entry.id, [], new Uint8Array(0)), false);
    return true;
  }

  /**
   * Renames an object. Must be called outside a transaction. Rejects with ERR_NO_OBJECT or ERR_OBJECT_EXISTS.
   * @param trimmed See LogMemory.retainedFrom().
   */
  async rename(
    from: string,
    to: string,
    trimmed: Position,
    durability: Durability | undefined,
  ): Promise<void> {
    // The keys make a concurrent drop of either name conflict, and look up the name again.
    const change = () =>
      this.change<RenameRejection | undefined>({ rename: from, to, trimmed }, [from, to]);
    const rejection = await this.#binding.withDurability(durability, change);
    if (rejection === 'missing') {
      const text = `there is no object to rename: from=${from}, to=${to}`;
      throw new TangoError('ERR_NO_OBJECT', text, { object: from });
    }
    if (rejection === 'taken') {
      const text = `the new name is taken: from=${from}, to=${to}; drop or rename that object first`;
      throw new TangoError('ERR_OBJECT_EXISTS', text, { object: to });
    }
  }

  protected apply(operation: Operation, at: ApplyContext): unknown {
    const { position } = at;
    checkStoredFields('operation', TYPE, operation, DIRECTORY_FIELDS[kindOf(operation)]);
    if ('drop' in operation) return this.#drop(operation, position);
    if ('rename' in operation) return this.#rename(operation, at);
    if ('options' in operation) return this.#setOptions(operation.options, this.options);
    if ('codec' in operation) return this.#setCodec(operation.codec);
    if ('forget' in operation) return this.#forget(operation.forget);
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
  protected [GROWTH_OF](operation: Operation): number {
    // The state gains the new name, and retains the old name.
    if ('rename' in operation) return elementSize(operation);
    if ('drop' in operation)
      return this.entries.has(operation.drop) ? FREES_UNKNOWN : ALWAYS_ALLOWED;
    if (!('name' in operation)) return ALWAYS_ALLOWED;
    const { name, streams: _streams, ...fields } = operation;
    if (this.entries.has(name)) return 0;
    const entry = { id: FIRST_OBJECT_ID + this.#streams, since: TYPICAL_POSITION, ...fields };
    return elementSize([name, entry]) + OBJECT_BYTES + EMPTY_STATE_BYTES;
  }

  protected checkpoint(): State {
    const { entries, dropped, forgotten, drops } = this;
    const ids = { streams: this.#streams, free: [...this.#free] };
    const [formerNames, { options }] = [this.formerNames.all(), this];
    return {
      ...{ entries, dropped, forgotten, drops, ...ids },
      ...(formerNames.length > 0 && { formerNames }),
      ...(Object.keys(options).length > 0 && { options }),
    };
  }

  protected restore(state: unknown): void {
    checkStoredFields('state', TYPE, state, DIRECTORY_FIELDS.state);
    const before = this.entries;
    const { entries, dropped, forgotten, drops, streams, free, formerNames = [] } = state as State;
    for (const entry of entries.values()) {
      checkStoredFields('state', TYPE, entry, DIRECTORY_FIELDS.entry);
    }
    for (const former of formerNames) {
      checkStoredFields('state', TYPE, former, DIRECTORY_FIELDS['former name']);
    }
    this.#setOptions((state as State).options ?? {}, {});
    this.entries = entries;
    this.formerNames = new FormerNames(formerNames);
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
    for (const [name, { id, codec }] of before) {
      const current = this.#objects.get(id);
      if (current === undefined) this.#listener?.dropped(id, name);
      else if (current.name !== name) this.#listener?.renamed(id, current.name);
      if (current?.codec && !codec) this.#listener?.gotCodec(id);
    }
  }

  #setOptions(options: StoredOptions, before: StoredOptions): void {
    checkStoredFields('state', TYPE, options, DIRECTORY_FIELDS['stored options']);
    const isLower = (options.historyBytes ?? Infinity) < (before.historyBytes ?? 0);
    this.options = { ...before, ...options, ...(isLower && { historyBytes: before.historyBytes }) };
    this.#listener?.gotOptions(this.options);
  }

  #setCodec(object: ObjectId): void {
    const name = this.currentName(object);
    if (name === undefined) return;
    const entry = { ...this.entries.get(name)!, codec: true } as const;
    this.entries.set(name, entry);
    this.#objects.set(object, { name, ...entry });
    this.#listener?.gotCodec(object);
  }

  #rename({ rename: from, to, trimmed }: Rename, at: ApplyContext): RenameRejection | undefined {
    const entry = this.entries.get(from);
    if (entry === undefined) return 'missing';
    if (this.entries.has(to)) return 'taken';
    const { id } = entry;
    this.entries.delete(from);
    this.entries.set(to, entry);
    this.#objects.set(id, { name: to, ...entry });
    this.#forget(trimmed);
    this.formerNames.add({ id, name: from, at: at.position, index: at.index });
    this.#listener?.renamed(id, to);
    return undefined;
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
    const next = nextIdInStream(id);
    if (next !== undefined) this.#free.add(next);
    // A speculative drop will be rolled back, so do not report it.
    if (position !== SPECULATIVE_POSITION) this.#listener?.dropped(id, name);
    return entry;
  }

  /** Forgets the objects that were dropped, and the names that ended, below `trimmed`. */
  #forget(trimmed: Position): void {
    this.forgotten = Math.max(this.forgotten, this.formerNames.forget(trimmed));
    for (let id = this.#dropOrder.first; id !== undefined; id = this.#dropOrder.first) {
      const { at } = this.dropped.get(id) as Dropped;
      if (at >= trimmed) return;
      this.#dropOrder.take();
      this.dropped.delete(id);
      this.forgotten = Math.max(this.forgotten, at);
    }
  }
}
