/** Committed changes in log order, for applications that follow them. */

import { TangoError } from '../../../common/tango-error.ts';
import type { StreamSet } from '../../../shared-memory/grant-ring.ts';
import { decodeVerdicts } from '../base/checkpoint-index.ts';
import type { DirectoryEntry } from '../hosting/directory.ts';
import type { HostedObjects, HostingWorld } from '../hosting/hosted-objects.ts';
import { checkpointsInLog } from '../playback/checkpoints-in-log.ts';
import { Judge } from '../playback/judge.ts';
import { bytesKept } from '../playback/recent-entries.ts';
import { EntryLoader, isTrimmedError } from '../records/entry-loader.ts';
import {
  checkInteger,
  checkKeys,
  checkPosition,
  checkSignal,
  type FeedIterable,
  type FeedSource,
  feedIterable,
  invalid,
  isTurnOver,
  type LogClient,
  nextTurn,
  type Position,
  type Procedure,
  type Reach,
  type StreamId,
  Turns,
} from '../records/log.ts';
import type { LogReference } from '../records/log-reference.ts';
import {
  isDrop,
  isRelocation,
  type ObjectId,
  type RecordBatch,
  RecordKind,
  streamOf,
  type Update,
} from '../records/record.ts';
import { isUnchanged } from '../records/trimmed-range.ts';
import { decodeKey } from '../values/object-key.ts';
import { decodeValue } from '../values/value-codec.ts';

/** Where a change is in the log. */
export interface ChangePlace {
  /** The position of its entry. */
  readonly position: Position;
  /** Its index among the records of that entry, from 0. */
  readonly index: number;
}

/** What one change, or one transaction, has changed in an object. */
export interface Change<O = unknown> extends ChangePlace {
  readonly updates: readonly ObjectChange<O>[];
}

/** `O`: the operations of the objects that the feed is about, such as MapChange. */
export interface ObjectChange<O = unknown> {
  /** The object's name. */
  readonly object: string;
  /**
   * What its apply() was called with, or how its class describes that (`describe`): for a map `{ set, value
   * }`, `{ delete }` or `{ clear: true }`, for a set `{ add }` and so on, for a register `{ set }`, for a
   * counter a number. A change without effect is there only if it was appended with others, or if another
   * thread's change came first.
   */
  readonly operation: O;
  /** The keys it changes; empty: the whole object. */
  readonly keys: readonly unknown[];
}

export interface ChangesOptions {
  /** Only changes of the objects with these names; the other changes of a transaction are left out. */
  readonly objects?: readonly string[] | undefined;
  /** First place, inclusive: a position, or a place in its entry; default: the tail at that moment. */
  readonly from?: Position | ChangePlace | undefined;
  /** Last position, exclusive, at most the tail at the start; default: never ends. */
  readonly to?: Position | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface PastWorld extends HostingWorld {
  readonly hosted: HostedObjects;
  /** The change at a place in the log; undefined: it is trimmed. */
  readonly updateAt: (at: LogReference) => Update | undefined;
}

const KEYS = ['objects', 'from', 'to', 'signal'];

/** Checks the options immediately and reads lazily; every iterator starts from the beginning. */
export function readChanges(world: PastWorld, options: ChangesOptions): FeedIterable<Change> {
  world.gate.check();
  checkKeys('changes', options, KEYS);
  const { client, gate } = world;
  const { from = client.tail(), to, objects } = options;
  if (to !== undefined) checkPosition(to, 'to');
  if (objects !== undefined) checkNames(objects);
  const names = objects && new Set(objects);
  const signal = checkSignal(options.signal);
  const place = checkPlace(from);
  const bounds = { to, isKept: true, signal, checkOpen: () => gate.check() };
  return feedIterable(client, bounds, place.position, () => new ChangeSource(world, place, names));
}

/** The committed records of one entry. */
interface EntryChanges {
  readonly position: Position;
  readonly records: readonly { readonly index: number; readonly updates: readonly Update[] }[];
}

interface ChosenObject extends Pick<DirectoryEntry, 'id' | 'since'> {
  readonly name: string;
}

class ChangeSource implements FeedSource<Change>, StreamSet {
  readonly #world: PastWorld;
  readonly #from: ChangePlace;
  readonly #names: ReadonlySet<string> | undefined;
  readonly #entries: CommittedEntries;
  #entry: EntryChanges;
  /** Of the entry's records. */
  #next = 0;

  constructor(world: PastWorld, from: ChangePlace, names: ReadonlySet<string> | undefined) {
    this.#world = world;
    this.#from = from;
    this.#names = names;
    this.#entries = new CommittedEntries(world.client, from.position, names && this);
    this.#entry = { position: from.position, records: [] };
  }

  get position(): Position {
    return this.#entries.position;
  }

  async next(reach: Reach): Promise<Change | undefined> {
    for (;;) {
      const { position, records } = this.#entry;
      while (this.#next < records.length) {
        const { index, updates } = records[this.#next++];
        if (position === this.#from.position && index < this.#from.index) continue;
        const told = updates.flatMap((update) => this.#told(update));
        if (told.length > 0) return { position, index, updates: told };
        if (isTurnOver()) await nextTurn();
      }
      if (this.#entries.position >= reach.limit) return undefined;
      const entry = await this.#nextEntry(reach);
      if (entry === undefined) return undefined;
      await this.#learnNames(entry.position + 1);
      this.#entry = entry;
      this.#next = 0;
    }
  }

  /** The next entry within `reach`. Goes on behind a trim that has passed none of the feed's changes. */
  async #nextEntry(reach: Reach): Promise<EntryChanges | undefined> {
    const { client, run } = this.#world;
    const entries = this.#entries;
    // Names that change further on are learnt before the feed meets what they stand for.
    if (!entries.isBegun) await this.#learnNames(entries.position);
    for (let passed: Position = -1; ; ) {
      try {
        return await run(entries.next(reach));
      } catch (error) {
        const trimmed = client.memory.sequencer.trimMark();
        if (!isTrimmedError(error) || trimmed === passed) throw error;
        passed = trimmed;
        // A thread that changed an object below had read the object's name there.
        await this.#learnNames(trimmed);
        // What was dropped there is forgotten, and so is whether the feed has reported its changes.
        if (this.#world.directory.forgotten >= entries.position) throw error;
        await run(entries.passTrimmed(trimmed, this.#chosen()));
      }
    }
  }

  /** Learns the names of all objects changed below `position`. */
  async #learnNames(position: Position): Promise<void> {
    if (this.#world.playback.position < position) await this.#world.sync();
  }

  /** All objects whose changes the feed may report. */
  #chosen(): ChosenObject[] {
    const { entries, dropped } = this.#world.directory;
    const names = this.#names;
    const all: ChosenObject[] = [];
    for (const [name, { id, since }] of entries) all.push({ name, id, since });
    for (const [id, { name }] of dropped) all.push({ name, id, since: 0 });
    if (names === undefined) return all;
    // A name that belongs to no object may belong to a part.
    const hasParts = [...names].some((name) => !entries.has(name));
    return all.filter(({ name, id }) => names.has(name) || (hasParts && this.#hasParts(id)));
  }

  /** Whether to look at the stream: also if its name is not known yet, since it may be among #names. */
  has(stream: StreamId): boolean {
    const name = this.#world.directory.nameIn(stream);
    return name === undefined || this.#names?.has(name) !== false || this.#hasParts(stream);
  }

  #hasParts(object: ObjectId): boolean {
    return this.#world.hosted.typeOf(object)?.parts !== undefined;
  }

  #told(update: Update): ObjectChange[] {
    const { object, keys, bytes, start, end } = update;
    const name = this.#world.directory.objectOf(object)?.name;
    // An object without a name is the directory.
    if (isRelocation(update) || isDrop(update) || name === undefined) return [];
    const type = this.#world.hosted.typeOf(object);
    if (type?.parts === undefined && this.#names?.has(name) === false) return [];
    const operation = decodeValue(bytes, start, end);
    if (type?.parts !== undefined) {
      const parts = type.parts(operation).filter(([part]) => this.#names?.has(part) !== false);
      return parts.map(([part, change]) => ({ object: part, operation: change, keys: [] }));
    }
    const described = type?.describe === undefined ? operation : type.describe(operation);
    return [{ object: name, operation: described, keys: keys.map(decodeKey) }];
  }
}

class CommittedEntries {
  readonly #client: LogClient;
  readonly #loader: EntryLoader;
  readonly #judge: Judge;
  /** The streams to look at; undefined: those of all objects. */
  readonly #streams: StreamSet | undefined;
  #position: Position;
  isBegun = false;

  constructor(client: LogClient, from: Position, streams: StreamSet | undefined) {
    this.#client = client;
    this.#loader = new EntryLoader(client);
    this.#judge = new Judge(client, this.#loader);
    this.#position = from;
    this.#streams = streams;
  }

  get position(): Position {
    return this.#position;
  }

  /** The next entry within `reach` that changes something; undefined: there is none now. */
  *next(reach: Reach): Procedure<EntryChanges | undefined> {
    if (!this.isBegun) {
      // Commits above the checkpoints in the log are judged by what those say.
      this.#judge.learnAll(yield* checkpointsInLog(this.#client, this.#loader, this.#position));
      this.isBegun = true;
    }
    const turns = new Turns(this.#client.context, Turns.SHORT_STEPS);
    for (;;) {
      const { limit } = reach;
      if (this.#streams !== undefined) {
        const { sequencer } = this.#client.memory;
        this.#position = sequencer.nextOf(this.#streams, this.#position, limit);
      }
      const position = this.#position;
      if (position >= limit) return undefined;
      const batch = yield* this.#loader.load(position, this.#streams);
      const records = typeof batch === 'string' ? [] : yield* this.#committed(batch);
      this.#position = position + 1;
      if (records.length > 0) return { position, records };
      if (turns.isOver()) yield* turns.next();
    }
  }

  /**
   * Goes on at `trimmed` if none of the objects had an entry in between; backpointers show that even for
   * trimmed entries. Throws ERR_TRIMMED if one had, or if that is not known.
   */
  *passTrimmed(trimmed: Position, objects: Iterable<ChosenObject>): Procedure<void> {
    for (const { name, id, since } of objects) {
      const from = Math.max(this.#position, since);
      const stream = streamOf(id);
      if (from >= trimmed || (yield* isUnchanged(this.#client, stream, from, trimmed))) continue;
      const text = 'the log was trimmed beyond a change that the feed has not delivered';
      const details = { position: this.#position, object: name };
      throw new TangoError('ERR_TRIMMED', `${text}: object=${name}`, details);
    }
    this.#position = Math.max(this.#position, trimmed);
    // What commits are judged by may be gone as well; checkpoints then have it.
    this.isBegun = false;
  }

  *#committed(batch: RecordBatch): Procedure<EntryChanges['records']> {
    const position = this.#position;
    const records = yield* this.#judge.whole(position, batch.records);
    const aborted =
      this.#judge.tryDecide(position, records) ?? (yield* this.#judge.decide(position, records));
    this.#judge.recent.put(position, { records, aborted, bytes: bytesKept(records, batch.bytes) });
    return records.flatMap((record, index) => {
      if (record.kind === RecordKind.CHECKPOINT) {
        this.#judge.passCheckpoint(position, decodeVerdicts(record.index, position));
      }
      if (aborted.has(index)) return [];
      if (record.kind === RecordKind.UPDATE) return [{ index, updates: [record] }];
      return record.kind === RecordKind.COMMIT ? [{ index, updates: record.updates }] : [];
    });
  }
}

function checkNames(objects: unknown): void {
  const isNames = Array.isArray(objects) && objects.every((name) => typeof name === 'string');
  if (!isNames) throw invalid('objects', objects, 'an array of names of objects');
}

function checkPlace(from: unknown): ChangePlace {
  if (typeof from !== 'object' || from === null) {
    checkPosition(from as Position, 'from');
    return { position: from as Position, index: 0 };
  }
  const { position, index } = from as Partial<ChangePlace>;
  checkPosition(position as Position, 'from.position');
  checkInteger('from.index', index as number, 0, 0xffff);
  return { position: position as Position, index: index as number };
}
