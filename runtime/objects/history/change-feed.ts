/** Implements `tango.changes()`: a feed of committed changes in log order. */

import { TangoError } from '../../../common/tango-error.ts';
import type { StreamSet } from '../../../shared-memory/grant-ring.ts';
import { DIRECTORY_ID, decodeSummary, FIRST_OBJECT_ID } from '../base/checkpoint-index.ts';
import { checkNotHidden, UPGRADES_NAME } from '../base/object-type.ts';
import type { Directory, DirectoryEntry } from '../hosting/directory.ts';
import type { HostedObjects } from '../hosting/hosted-objects.ts';
import { checkpointsInLog } from '../playback/checkpoints-in-log.ts';
import { Judge } from '../playback/judge.ts';
import { retainedBytes } from '../playback/recent-entries.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { EntryLoader, isTrimmedError } from '../records/entry-loader.ts';
import {
  checkDefined,
  checkInteger,
  checkKeys,
  checkPosition,
  checkSignal,
  type FeedIterable,
  type FeedSource,
  feedIterable,
  invalid,
  isSliceOver,
  type LogClient,
  type Position,
  type Procedure,
  type ReadLimit,
  type StreamId,
  TimeSlice,
  yieldToEventLoop,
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
import type { IteratorPins } from '../tables/iterator-pins.ts';
import { decodeKey } from '../values/object-key.ts';
import { decodeValue } from '../values/value-codec.ts';

/**
 * The location of a change in the log. To resume a feed after a change, pass
 * `{ position, index: index + 1 }` as {@link ChangesOptions.from}.
 */
export interface ChangePlace {
  /** The position of the log entry that contains the change. */
  readonly position: Position;
  /** The zero-based index of the change in its entry. Changes made in the same tick can share an entry. */
  readonly index: number;
}

/**
 * One item of a change feed: a single committed change, or all changes of one transaction. See
 * {@link Tango.changes} and docs/guides/history.md.
 *
 * @typeParam O The type of the operations, such as {@link MapChange}.
 * @example
 * ```js
 * const users = await tango.map('users');
 * const from = await tango.sync();
 * await users.set(1, 'ann');
 * for await (const { updates } of tango.changes({ from, to: await tango.sync() })) {
 *   console.log(updates[0].object, updates[0].operation); // users { set: 1, value: 'ann' }
 * }
 * ```
 */
export interface Change<O = unknown> extends ChangePlace {
  /** The operations, in the order in which they were applied. Never empty. */
  readonly updates: readonly ObjectChange<O>[];
}

/**
 * One operation on one object, as reported by a change feed.
 *
 * @typeParam O The type of the operation, such as {@link MapChange}.
 */
export interface ObjectChange<O = unknown> {
  /** The name that the object had when it was changed. */
  readonly object: string;
  /**
   * The operation, in a form that resembles the call. See {@link MapChange}, {@link SetChange},
   * {@link ListChange}, {@link QueueChange}, {@link RegisterChange}, {@link JobChange} and
   * {@link LedgerChange}. A counter reports the number added. A namespace reports
   * `{ create, data, ephemeralOwner?, sequential? }`, `{ set, data, version? }`, `{ delete, version? }`,
   * `{ multi }` or `{ endSession }`. The `multi` of a move may contain `{ advance, created }`, which
   * increases the counter for sequential children of the node `advance` to at least `created`. Your own class
   * reports what `apply()` received, unless it defines {@link ObjectType.describe}.
   *
   * A conditional change, such as `setIfAbsent`, is reported only if it took effect. A change that is
   * harmless to repeat, such as the deletion of an absent key, may be reported without effect. See
   * docs/reference/objects.md#changes-without-effect.
   */
  readonly operation: O;
  /** The keys that the operation changes. An empty array means the whole object. */
  readonly keys: readonly unknown[];
}

/** Options for {@link Tango.changes}. See docs/guides/history.md. */
export interface ChangesOptions {
  /**
   * The names of the objects to follow. Changes to other objects are omitted, even within a transaction.
   * The feed follows an object across a {@link Tango.rename}, whether you pass its old or its new name.
   * @default All objects.
   */
  readonly objects?: readonly string[];
  /**
   * Where the feed starts, inclusive: a position, or a change within an entry. To resume after a change,
   * pass `{ position, index: index + 1 }`. The feed fails with `ERR_UNWRITTEN` if the position is beyond the
   * tail, and with `ERR_TRIMMED` if this store was restored from a backup or an export that lacks it.
   * @default The tail of the log at the time of the call.
   */
  readonly from?: Position | ChangePlace | undefined;
  /**
   * The position at which the feed ends, exclusive. A position beyond the tail at the start of the
   * iteration counts as that tail, so a feed with `to` never waits for new changes. On disk, it still
   * waits for the existing changes to become durable.
   * @default The feed does not end and waits for new changes.
   */
  readonly to?: Position | undefined;
  /**
   * Whether the feed reports {@link Tango.drop}, as the operation `{ drop: true }` without keys. A later
   * object with the same name starts empty.
   * @default true
   */
  readonly drops?: boolean | undefined;
  /**
   * Whether the feed reports {@link Tango.rename}, under the new name, as `{ renamedFrom: oldName }` without
   * keys. The object may have contents. See docs/guides/history.md#maintaining-a-copy.
   * @default true
   */
  readonly renames?: boolean | undefined;
  /** Aborting this signal ends the feed with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

/** The dependencies of snapshots and change feeds. */
export interface HistoryContext extends ThreadContext {
  readonly directory: Directory;
  readonly hosted: HostedObjects;
  readonly iterators: IteratorPins;
  /** Reads the update at a location in the log. Returns undefined if it was trimmed. */
  readonly updateAt: (at: LogReference) => Update | undefined;
}

const KEYS = ['objects', 'from', 'to', 'drops', 'renames', 'signal'];

/**
 * Creates a change feed. It validates the options immediately and reads lazily. Each iterator starts at
 * `from`, independently of the others.
 */
export function readChanges(
  context: HistoryContext,
  options: ChangesOptions,
): FeedIterable<Change> {
  context.openState.check();
  checkKeys('changes', options, KEYS);
  checkDefined(options, 'objects', 'to follow all objects');
  const { client, openState } = context;
  context.syncStore();
  const { from = client.tail(), to, objects, drops = true, renames = true } = options;
  if (typeof drops !== 'boolean') throw invalid('drops', drops, 'true or false');
  if (typeof renames !== 'boolean') throw invalid('renames', renames, 'true or false');
  if (to !== undefined) checkPosition(to, 'to');
  if (objects !== undefined) checkNames(objects);
  const names = objects && [...objects];
  const createdAt = client.tail();
  const signal = checkSignal(options.signal);
  const place = checkPlace(from);
  const checkOpen = (): void => openState.check();
  const bounds = {
    from: options.from === undefined ? undefined : { ...place, run: context.run },
    to,
    isDurableOnly: true,
    signal,
    checkOpen,
  };
  return feedIterable(client, bounds, place.position, () => {
    const filter = names && new NameFilter(context.directory, names, place.position, createdAt);
    return new ChangeSource(context, place, filter, { drops, renames });
  });
}

/** The committed records of one entry. */
interface EntryChanges {
  readonly position: Position;
  readonly records: readonly { readonly index: number; readonly updates: readonly Update[] }[];
}

/** An object whose changes the feed may report. */
interface ReportableObject extends Pick<DirectoryEntry, 'id' | 'since'> {
  readonly name: string;
}

/** Converts committed records into `Change` objects, filtered by object name. */
class ChangeSource implements FeedSource<Change>, StreamSet {
  readonly #context: HistoryContext;
  readonly #from: ChangePlace;
  readonly #filter: NameFilter | undefined;
  readonly #reports: Pick<ChangesOptions, 'drops' | 'renames'>;
  readonly #entries: CommittedEntries;
  #entry: EntryChanges;
  /** The index of the next record to deliver from `#entry`. */
  #next = 0;

  constructor(
    context: HistoryContext,
    from: ChangePlace,
    filter: NameFilter | undefined,
    reports: Pick<ChangesOptions, 'drops' | 'renames'>,
  ) {
    this.#context = context;
    this.#reports = reports;
    this.#from = from;
    this.#filter = filter;
    this.#entries = new CommittedEntries(context.client, from.position, filter && this);
    this.#entry = { position: from.position, records: [] };
  }

  get position(): Position {
    return this.#entries.position;
  }

  get streams(): StreamSet | undefined {
    return this.#filter && this.#entries.isInitialized ? this : undefined;
  }

  skipTo(position: Position): void {
    this.#entries.skipTo(position);
  }

  async next(readLimit: ReadLimit): Promise<Change | undefined> {
    for (;;) {
      const { position, records } = this.#entry;
      while (this.#next < records.length) {
        const { index, updates } = records[this.#next++];
        if (position === this.#from.position && index < this.#from.index) continue;
        const changes = updates.flatMap((update) => this.#describe(update, position, index));
        if (changes.length > 0) return { position, index, updates: changes };
        if (isSliceOver()) await yieldToEventLoop();
      }
      // A filter must be initialized before the feed waits, so that it can tell which streams matter.
      const isReady = this.#filter === undefined || this.#entries.isInitialized;
      const { limit } = readLimit;
      const { position: next } = this.#entries;
      if (next > limit || (next === limit && isReady)) return undefined;
      const entry = await this.#nextEntry(readLimit);
      if (entry === undefined) return undefined;
      await this.#learnNames(entry.position + 1);
      this.#entry = entry;
      this.#next = 0;
    }
  }

  /** Returns the next entry below `readLimit`. Skips a trimmed range that held no change for this feed. */
  async #nextEntry(readLimit: ReadLimit): Promise<EntryChanges | undefined> {
    const { client, run } = this.#context;
    const entries = this.#entries;
    // Catch up first, so that the directory knows the current names before their entries are read.
    if (!entries.isInitialized) {
      await this.#learnNames(Math.max(entries.position, this.#filter?.createdAt ?? 0));
      this.#filter?.matchCurrent(entries.position);
    }
    for (let skippedTo: Position = -1; ;) {
      try {
        return await run(entries.next(readLimit));
      } catch (error) {
        const trimmed = client.memory.sequencer.trimMark();
        if (!isTrimmedError(error) || trimmed === skippedTo) throw error;
        skippedTo = trimmed;
        // Play the directory up to the trim mark, so that it knows every object that was changed below it.
        await this.#learnNames(trimmed);
        // If the directory no longer knows an object that was dropped or renamed in the trimmed range, the
        // feed may have missed its changes.
        if (this.#context.directory.forgotten >= entries.position) throw error;
        const objects = this.#reportableObjects();
        // An object's own stream does not show its renames.
        for (const { id, name } of this.#reports.renames ? objects : [])
          for (const { at } of this.#context.directory.formerNames.of(id))
            if (entries.position <= at && at < trimmed) throw missedError(entries.position, name);
        await run(entries.skipTrimmed(trimmed, objects));
      }
    }
  }

  /** Catches up until the directory names every object that was changed below `position`. */
  async #learnNames(position: Position): Promise<void> {
    if (this.#context.playback.position < position) await this.#context.sync();
  }

  /** Returns all objects whose changes the feed may report, including dropped objects. */
  #reportableObjects(): ReportableObject[] {
    const { entries, dropped } = this.#context.directory;
    const filter = this.#filter;
    const all: ReportableObject[] = [];
    for (const [name, { id, since }] of entries) all.push({ name, id, since });
    for (const [id, { name }] of dropped) all.push({ name, id, since: 0 });
    if (filter === undefined) return all.filter(({ name }) => name !== UPGRADES_NAME);
    // A name that is not in the directory may belong to an object inside a container.
    const hasParts = [...filter.names].some((name) => !entries.has(name));
    return all.filter(({ id }) => filter.mayFollow(id) || (hasParts && this.#hasParts(id)));
  }

  /** Returns true if the feed must read the stream. A stream whose name is not known yet is read too. */
  has(stream: StreamId): boolean {
    // Only the first object in a stream has the stream's id. A reused stream counts as unknown.
    const name = this.#context.directory.currentName(stream);
    return (
      name === undefined || this.#filter?.mayFollow(stream) !== false || this.#hasParts(stream)
    );
  }

  /** Returns true if the object is a container, such as the table that stores all locks. */
  #hasParts(object: ObjectId): boolean {
    return this.#context.hosted.typeOf(object)?.parts !== undefined;
  }

  #describe(update: Update, position: Position, index: number): ObjectChange[] {
    const { object, keys, bytes, start, end } = update;
    const { directory } = this.#context;
    if (object === DIRECTORY_ID)
      return this.#describeDirectory(decodeValue(bytes, start, end), position, index);
    const name =
      directory.formerNames.nameAt(object, position, index) ?? directory.objectOf(object)?.name;
    // The directory can forget an object whose entries this process still reads (protocol.md#names).
    if (name === undefined && object >= FIRST_OBJECT_ID && directory.forgotten >= position)
      if (this.#filter?.mayFollow(object) !== false) throw missedError(position);
    // Skip internal changes, such as relocated values.
    if (isRelocation(update) || name === undefined || name === UPGRADES_NAME) return [];
    if (this.#isAfterDrop(object, position, index)) return [];
    const type = this.#context.hosted.typeOf(object);
    if (type?.parts === undefined && this.#filter?.follows(object, position) === false) return [];
    if (isDrop(update))
      return this.#reports.drops ? [{ object: name, operation: { drop: true }, keys: [] }] : [];
    const operation = decodeValue(bytes, start, end);
    if (type?.parts !== undefined) {
      const parts = type
        .parts(operation)
        .filter(([part]) => part !== UPGRADES_NAME && this.#filter?.names.has(part) !== false);
      return parts.map(([part, change]) => ({ object: part, operation: change, keys: [] }));
    }
    const described = type?.describe === undefined ? operation : type.describe(operation);
    return [{ object: name, operation: described, keys: keys.map(decodeKey) }];
  }

  /** Reports the rename of a followed object. Throws ERR_TRIMMED if the directory has forgotten too much. */
  #describeDirectory(operation: unknown, position: Position, index: number): ObjectChange[] {
    const { drop, rename: from = drop, to } = operation as Partial<Record<string, string>>;
    const { formerNames, forgotten } = this.#context.directory;
    const isReported = this.#reports.renames && to !== undefined;
    const isNeeded = isReported || (from !== undefined && this.#filter?.names.has(from));
    if (isNeeded && forgotten >= position) throw missedError(position, from);
    const former = isReported && formerNames.endedBy(position, index);
    if (!former || this.#filter?.follows(former.id, position) === false) return [];
    return [{ object: to, operation: { renamedFrom: former.name }, keys: [] }];
  }

  /** Returns true for a late change of a dropped object. It had no effect, and the name may be reused. */
  #isAfterDrop(object: ObjectId, position: Position, index: number): boolean {
    const at = this.#context.directory.dropped.get(object)?.at ?? Infinity;
    if (at !== position) return at < position;
    const dropsObject = (update: Update): boolean => update.object === object && isDrop(update);
    return this.#entry.records.some((one) => one.index < index && one.updates.some(dropsObject));
  }
}

/** Reads entries in log order and removes the records of aborted transactions. */
class CommittedEntries {
  readonly #client: LogClient;
  readonly #loader: EntryLoader;
  readonly #judge: Judge;
  /** The streams to read, or undefined to read the streams of all objects. */
  readonly #streams: StreamSet | undefined;
  #position: Position;
  isInitialized = false;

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

  /** Skips entries that are known to be of other streams. */
  skipTo(position: Position): void {
    this.#position = Math.max(this.#position, position);
  }

  /** Returns the next entry below `readLimit` that has committed changes, or undefined if there is none. */
  *next(readLimit: ReadLimit): Procedure<EntryChanges | undefined> {
    if (!this.isInitialized) {
      // The judge needs the limits and verdicts of existing checkpoints to decide later commits.
      this.#judge.learnAll(yield* checkpointsInLog(this.#client, this.#loader, this.#position));
      this.isInitialized = true;
    }
    const timeSlice = new TimeSlice(this.#client.context, TimeSlice.SHORT_STEPS);
    for (;;) {
      const { limit } = readLimit;
      if (this.#streams !== undefined) {
        const { sequencer } = this.#client.memory;
        this.#position = sequencer.nextCandidate(this.#streams, this.#position, limit);
      }
      const position = this.#position;
      if (position >= limit) return undefined;
      const batch = yield* this.#loader.load(position, this.#streams);
      const records = typeof batch === 'string' ? [] : yield* this.#committed(batch);
      this.#position = this.#client.after(position);
      if (records.length > 0) return { position, records };
      if (timeSlice.isOver()) yield* timeSlice.next();
    }
  }

  /**
   * Skips ahead to `trimmed` if none of the objects has an entry in the skipped range. Backpointers reveal
   * this even for trimmed entries. Throws ERR_TRIMMED if an object has, or may have, such an entry.
   */
  *skipTrimmed(trimmed: Position, objects: Iterable<ReportableObject>): Procedure<void> {
    for (const { name, id, since } of objects) {
      const from = Math.max(this.#position, since);
      const stream = streamOf(id);
      if (from >= trimmed || (yield* isUnchanged(this.#client, stream, from, trimmed))) continue;
      throw missedError(this.#position, name);
    }
    this.#position = Math.max(this.#position, trimmed);
    // Entries needed to decide commits may be trimmed too, so reload the checkpoints.
    this.isInitialized = false;
  }

  *#committed(batch: RecordBatch): Procedure<EntryChanges['records']> {
    const position = this.#position;
    const records = yield* this.#judge.reassemble(position, batch.records);
    const aborted =
      this.#judge.tryDecide(position, records) ?? (yield* this.#judge.decide(position, records));
    this.#judge.recent.put(position, {
      records,
      aborted,
      bytes: retainedBytes(records, batch.bytes),
    });
    return records.flatMap((record, index) => {
      if (record.kind === RecordKind.CHECKPOINT) {
        this.#judge.passCheckpoint(position, decodeSummary(record.index, position));
      }
      if (aborted.has(index)) return [];
      if (record.kind === RecordKind.UPDATE) return [{ index, updates: [record] }];
      return record.kind === RecordKind.COMMIT ? [{ index, updates: record.updates }] : [];
    });
  }
}

function missedError(position: Position, object?: string): TangoError {
  const what = object === undefined ? `position=${position}` : `object=${object}`;
  const text = `the log was trimmed, and the feed may have missed changes: ${what}`;
  const details = { position, ...(object !== undefined && { object }) };
  return new TangoError('ERR_TRIMMED', `${text}; read the object, and start a new feed`, details);
}

function checkNames(objects: unknown): void {
  const isNames = Array.isArray(objects) && objects.every((name) => typeof name === 'string');
  if (!isNames) throw invalid('objects', objects, 'an array of object names');
  objects.forEach(checkNotHidden);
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

/**
 * Decides which objects a change feed with the option `objects` follows (protocol.md#names). The feed follows
 * an object across renames, so that it misses no change, whether the caller knows the old or the new name.
 */
class NameFilter {
  readonly names: ReadonlySet<string>;
  /** The tail when the feed was created. The directory must be played this far before follows() is called. */
  readonly createdAt: Position;
  readonly #directory: Directory;
  readonly #from: Position;
  /** The objects that have matched. They stay matched after the directory has forgotten their old names. */
  readonly #followed = new Set<ObjectId>();

  constructor(directory: Directory, names: Iterable<string>, from: Position, createdAt: Position) {
    this.#directory = directory;
    this.names = new Set(names);
    this.#from = from;
    this.createdAt = createdAt;
  }

  /** Matches the objects that currently have the names, even if they do not change before a rename. */
  matchCurrent(position: Position): void {
    for (const name of this.names) {
      const entry = this.#directory.entries.get(name);
      if (entry !== undefined) this.follows(entry.id, position);
    }
  }

  /**
   * Returns true if the feed reports the object's changes at `position`. It does if the object had one of the
   * names at any time from the feed's start up to that position, or up to the feed's creation if that is
   * later. `position` must not decrease between calls.
   */
  follows(object: ObjectId, position: Position): boolean {
    if (this.#followed.has(object)) return true;
    if (!this.#hadName(object, Math.max(position + 1, this.createdAt))) return false;
    this.#followed.add(object);
    return true;
  }

  /** Returns true if follows() holds at some position, as far as the directory has been played. */
  mayFollow(object: ObjectId): boolean {
    return this.#followed.has(object) || this.#hadName(object, Number.POSITIVE_INFINITY);
  }

  /** Returns true if the object had one of the names between the feed's start and `to` (exclusive). */
  #hadName(object: ObjectId, to: Position): boolean {
    for (const { name, at } of this.#directory.formerNames.of(object)) {
      if (at >= this.#from && this.names.has(name)) return true;
      if (at >= to) return false;
    }
    const current = this.#directory.objectOf(object);
    return current !== undefined && this.names.has(current.name);
  }
}
