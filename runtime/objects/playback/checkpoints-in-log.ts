/**
 * Finds and caches the checkpoints in the log. A search reads only the checkpoint records that it has not
 * seen before, and decodes only their summaries. The sections, which locate each object's state, are decoded
 * on demand. For the gain, see `tangolog bench growth`, rows "open the next …".
 */
import { countOf } from '../../../common/binary-search.ts';
import {
  CHECKPOINTS_ID,
  decodeIndex,
  decodeSummary,
  type Section,
} from '../base/checkpoint-index.ts';
import { CheckpointTable, type PositionedSummary } from '../base/checkpoint-table.ts';
import {
  damagedPosition,
  type EntryLoader,
  isTrimmedError,
  trimmedError,
} from '../records/entry-loader.ts';
import { reassembleRecords } from '../records/large-record.ts';
import {
  type LogClient,
  type Position,
  type Procedure,
  StreamReader,
  TimeSlice,
} from '../records/log.ts';
import { type ObjectId, RecordKind } from '../records/record.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

const CHECKPOINT_STREAM = new Set([CHECKPOINTS_ID]);

export type Sections = ReadonlyMap<ObjectId, Section>;

/** The checkpoints from some position on. */
export class KnownCheckpoints {
  #table = new CheckpointTable();
  /** Every checkpoint below this position is in the table, or is not needed. */
  #end: Position = 0;
  /** The positions of the marks that the searches have met, including heartbeats, in ascending order. */
  #marks: Position[] = [];

  /** The position at which the next search begins, unless it is trimmed. */
  get end(): Position {
    return this.#end;
  }

  /** Returns the first known mark above `position`, or Infinity. Its checkpoint may have no record. */
  markAbove(position: Position): Position {
    return this.#marks[countOf(this.#marks, (mark) => mark <= position)] ?? Infinity;
  }

  /**
   * Returns the untrimmed checkpoints from `start()` on, as of one moment. `start()` must never decrease. Do
   * not filter the result by a later trim mark: after a newer checkpoint, all of them may be trimmed.
   */
  *from(client: LogClient, loader: EntryLoader, start: () => Position): Procedure<CheckpointTable> {
    const lowest = (): Position => Math.max(client.memory.sequencer.trimMark(), start());
    for (;;) {
      const trimmed = lowest();
      try {
        yield* this.#addNewCheckpoints(client, loader, trimmed);
        this.#table = this.#table.from(trimmed);
        if (this.#marks[0] < trimmed) this.#marks = this.#marks.filter((mark) => mark >= trimmed);
        // Search again if the start has moved: checkpoints may have been trimmed before they were read.
        if (lowest() === trimmed) return this.#table;
      } catch (error) {
        if (!isTrimmedError(error) || lowest() === trimmed) throw error;
      }
    }
  }

  /** Adds the checkpoints that are new in the log. Throws ERR_TRIMMED if a trim overtakes the search. */
  *#addNewCheckpoints(client: LogClient, loader: EntryLoader, trimmed: Position): Procedure<void> {
    const reader = new StreamReader(client, CHECKPOINTS_ID, Math.max(this.#end, trimmed));
    yield* reader.sync();
    const positions = reader.takeKnown(Number.POSITIVE_INFINITY);
    // The first trim searches the whole history, in which each read from the file may verify a segment.
    const timeSlice = new TimeSlice(client.context);
    for (const position of positions) {
      if (client.isEvicted(position) && timeSlice.isOver()) yield* timeSlice.next();
      // The checkpoint may have been replaced and trimmed.
      const index = yield* unlessTrimmed(indexAt(loader, position));
      if (index !== undefined) this.#table.add({ ...decodeSummary(index, position), position });
      else if (position > (this.#marks.at(-1) ?? -1)) this.#marks.push(position);
    }
    // Advance only AFTER adding all of them, so that a concurrent search finds them too.
    this.#end = Math.max(this.#end, (positions.at(-1) ?? -1) + 1);
  }
}

class CheckpointCache {
  /** The checkpoints that the current state may depend on. */
  readonly recent = new KnownCheckpoints();
  /** All checkpoints, including those in the history. */
  readonly all = new KnownCheckpoints();
  /** The sections of the record that was read last. Most objects are opened from the same checkpoint. */
  sections: { readonly position: Position; readonly all: Sections } | undefined;
}

const cacheByClient = new WeakMap<LogClient, CheckpointCache>();

function checkpointCacheOf(client: LogClient): CheckpointCache {
  return cacheByClient.getOrInsertComputed(client, () => new CheckpointCache());
}

/**
 * Returns the checkpoints that are needed to read the log from `position` on. The history is the part of the
 * log that the current state no longer depends on. It may be large, on disk, or even damaged, so its
 * checkpoints are read only if the recent checkpoints are not enough for `position`.
 */
export function* checkpointsInLog(
  client: LogClient,
  loader: EntryLoader,
  position: Position = Number.POSITIVE_INFINITY,
): Procedure<CheckpointTable> {
  const { sequencer, usage } = client.memory;
  const found = checkpointCacheOf(client);
  const recent = yield* found.recent.from(client, loader, () => usage.stateStart());
  const start = usage.stateStart();
  const isEnough =
    start <= sequencer.trimMark() || (recent.furthest(position)?.limit ?? -1) >= start;
  if (isEnough) return recent;
  try {
    return yield* found.all.from(client, loader, () => 0);
  } catch (error) {
    if (damagedPosition(error) === undefined) throw error;
    // The damage may be far from `position`, in a part of the history that this reader does not need.
    const nearest = yield* unlessTrimmed(scanForCheckpoints(client, loader, position));
    if (nearest === undefined) throw error;
    return nearest;
  }
}

/**
 * Finds the last checkpoint below `end`, and any others down to its CheckpointSummary.limit, by reading
 * backwards instead of following backpointers from the tail. Throws ERR_TRIMMED, or ERR_CORRUPT if that range
 * is damaged.
 */
function* scanForCheckpoints(
  client: LogClient,
  loader: EntryLoader,
  end: Position,
): Procedure<CheckpointTable> {
  const table = new CheckpointTable();
  const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
  let lowest: Position = 0;
  for (
    let position = Math.min(end, client.tail()) - 1;
    position >= lowest;
    position = client.before(position)
  ) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    const index = yield* indexAt(loader, position);
    if (index === undefined) continue;
    const summary = decodeSummary(index, position);
    table.add({ ...summary, position });
    lowest = Math.max(lowest, summary.limit);
  }
  return table;
}

/** Returns the checkpoint that covers the most of the log, or undefined if there is none. */
export function* newestCheckpoint(
  client: LogClient,
  loader: EntryLoader,
): Procedure<PositionedSummary | undefined> {
  const all = yield* checkpointsInLog(client, loader);
  return all.furthest(Number.POSITIVE_INFINITY);
}

/** Returns the encoded index in the record at `position`, or undefined if it has none. Throws ERR_TRIMMED. */
function* indexAt(loader: EntryLoader, position: Position): Procedure<Uint8Array | undefined> {
  const batch = yield* loader.load(position, CHECKPOINT_STREAM);
  if (typeof batch === 'string') return undefined;
  const records = yield* reassembleRecords(loader, batch.records, 0);
  return records.find((record) => record.kind === RecordKind.CHECKPOINT)?.index;
}

/** Returns the sections of the checkpoint whose record is at `position`. Throws ERR_TRIMMED. */
export function* sectionsOf(
  client: LogClient,
  loader: EntryLoader,
  position: Position,
): Procedure<Sections> {
  const found = checkpointCacheOf(client);
  if (found.sections?.position === position) return found.sections.all;
  const encoded = yield* indexAt(loader, position);
  if (encoded === undefined) throw trimmedError(position);
  const { sections } = decodeIndex(encoded, position);
  const all = new Map(sections.map((section) => [section.object, section]));
  found.sections = { position, all };
  return all;
}

/** Drops cached sections that are older than the checkpoint record at `position`. */
export function forgetSections(client: LogClient, position: Position): void {
  const found = checkpointCacheOf(client);
  if (found.sections && found.sections.position < position) found.sections = undefined;
}

/** Returns the lowest position of any log reference in the states, or Infinity if they have none. */
export function lowestReferenceIn(states: Iterable<Pick<Section, 'lowest'>>): Position {
  let least = Number.POSITIVE_INFINITY;
  for (const { lowest = least } of states) least = Math.min(least, lowest);
  return least;
}

/** Returns each object's section in the newest checkpoint, which gives the size and location of its state. */
export function* lastSections(client: LogClient, loader: EntryLoader): Procedure<Sections> {
  for (let before: Position = -1; ;) {
    const newest = yield* newestCheckpoint(client, loader);
    if (newest === undefined) return new Map();
    try {
      return yield* sectionsOf(client, loader, newest.position);
    } catch (error) {
      // The checkpoint was trimmed during the read. Retry if a newer checkpoint has replaced it.
      if (!isTrimmedError(error) || newest.position === before) throw error;
      before = newest.position;
    }
  }
}
