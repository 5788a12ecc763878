/** The checkpoints in the log. Each record is read once, and of most only what it says about commits. */
import {
  CHECKPOINTS_ID,
  decodeIndex,
  decodeVerdicts,
  type Section,
} from '../base/checkpoint-index.ts';
import { CheckpointTable, type PlacedVerdicts } from '../base/checkpoint-table.ts';
import { type EntryLoader, isTrimmedError, trimmedError } from '../records/entry-loader.ts';
import { wholeRecords } from '../records/large-record.ts';
import { type LogClient, type Position, type Procedure, StreamReader } from '../records/log.ts';
import { type ObjectId, RecordKind } from '../records/record.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';

export type Sections = ReadonlyMap<ObjectId, Section>;

class Found {
  table = new CheckpointTable();
  /** Every checkpoint below it is in the table, or trimmed. */
  end: Position = 0;
  /** Those of the record read last: most objects are opened after the same one. */
  sections: { readonly position: Position; readonly all: Sections } | undefined;
}

const foundBy = new WeakMap<LogClient, Found>();

function foundOf(client: LogClient): Found {
  let found = foundBy.get(client);
  if (found === undefined) foundBy.set(client, (found = new Found()));
  return found;
}

/**
 * All checkpoints that were not trimmed at one moment. Compare them with no later trim mark: that may be
 * above all of them, because of a checkpoint that is not among them.
 */
export function* checkpointsInLog(
  client: LogClient,
  loader: EntryLoader,
): Procedure<CheckpointTable> {
  const { sequencer } = client.memory;
  const found = foundOf(client);
  for (;;) {
    const trimmed = sequencer.trimMark();
    try {
      yield* learn(client, loader, found, trimmed);
      found.table = found.table.from(trimmed);
      // Otherwise some may have been replaced, and trimmed, before they were read.
      if (sequencer.trimMark() === trimmed) return found.table;
    } catch (error) {
      if (!isTrimmedError(error) || sequencer.trimMark() === trimmed) throw error;
    }
  }
}

/** The checkpoint that covers most of the log; undefined: there is none. */
export function* newestCheckpoint(
  client: LogClient,
  loader: EntryLoader,
): Procedure<PlacedVerdicts | undefined> {
  const all = yield* checkpointsInLog(client, loader);
  return all.furthest(Number.POSITIVE_INFINITY);
}

/** Adds the checkpoints that are new in the log. Throws ERR_TRIMMED if a trim has overtaken it. */
function* learn(
  client: LogClient,
  loader: EntryLoader,
  found: Found,
  trimmed: Position,
): Procedure<void> {
  const reader = new StreamReader(client, CHECKPOINTS_ID, Math.max(found.end, trimmed));
  yield* reader.sync();
  const positions = reader.takeKnown(Number.POSITIVE_INFINITY);
  for (const position of positions) {
    // Another checkpoint may have replaced it.
    const index = yield* unlessTrimmed(indexAt(loader, position));
    if (index !== undefined) found.table.add({ ...decodeVerdicts(index, position), position });
  }
  // AFTER all of them: a procedure that looks meanwhile has to find them, too.
  found.end = Math.max(found.end, (positions.at(-1) ?? -1) + 1);
}

/** The encoded index in the record at `position`; undefined: there is none. Throws ERR_TRIMMED. */
function* indexAt(loader: EntryLoader, position: Position): Procedure<Uint8Array | undefined> {
  const batch = yield* loader.load(position);
  if (typeof batch === 'string') return undefined;
  const records = yield* wholeRecords(loader, batch.records, 0);
  return records.find((record) => record.kind === RecordKind.CHECKPOINT)?.index;
}

/** The states in the checkpoint whose record is at `position`. Throws ERR_TRIMMED. */
export function* sectionsOf(
  client: LogClient,
  loader: EntryLoader,
  position: Position,
): Procedure<Sections> {
  const found = foundOf(client);
  if (found.sections?.position === position) return found.sections.all;
  const encoded = yield* indexAt(loader, position);
  if (encoded === undefined) throw trimmedError(position);
  const { sections } = decodeIndex(encoded, position);
  const all = new Map(sections.map((section) => [section.object, section]));
  found.sections = { position, all };
  return all;
}

/** No view starts from a checkpoint whose record is below `position` any more: there is a newer one. */
export function forgetSections(client: LogClient, position: Position): void {
  const found = foundOf(client);
  if (found.sections && found.sections.position < position) found.sections = undefined;
}

/** The lowest position that one of the states refers to; Infinity: none. */
export function lowestIn(states: Iterable<Pick<Section, 'lowest'>>): Position {
  let least = Number.POSITIVE_INFINITY;
  for (const { lowest = least } of states) least = Math.min(least, lowest);
  return least;
}
