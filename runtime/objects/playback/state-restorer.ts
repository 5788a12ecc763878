/** Restores views from the states in a checkpoint. */
import type { Section } from '../base/checkpoint-index.ts';
import {
  headerBytes,
  isInSlices,
  StateReader,
  TABLE_DIGEST,
  versionOfState,
} from '../base/object-state.ts';
import type { Player } from '../base/player.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { partAt, readParts } from '../records/large-record.ts';
import type { LogClient, Procedure, TimeSlice } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { Sections } from './checkpoints-in-log.ts';
import { loadTable } from './table-loader.ts';

interface Reading {
  readonly client: LogClient;
  readonly loader: EntryLoader;
  readonly timeSlice: TimeSlice;
  /** Runs the code of objects. */
  runObjectCode<T>(body: () => T): T;
}

/**
 * Reads the states of all players without changing any view. Returns a function that restores the views,
 * and calls `changing` BEFORE it restores each view. Throws ERR_TRIMMED.
 */
export function* readStates(
  reading: Reading,
  players: ReadonlyMap<ObjectId, Player>,
  sections: Sections,
): Procedure<(changing: (object: ObjectId) => void) => void> {
  const ends: [ObjectId, Player, end: () => void][] = [];
  for (const [object, player] of players) {
    const section = sections.get(object);
    if (section) ends.push([object, player, yield* read(reading, player, section)]);
  }
  return (changing) => {
    for (const [object, player, end] of ends) {
      changing(object);
      end();
      // Another thread may have changed the object in an entry that was skipped.
      player.writer = undefined;
    }
  };
}

/** Reads one state, and returns a function that restores it. Most of the work is done here. */
function* read(reading: Reading, player: Player, section: Section): Procedure<() => void> {
  const { loader, timeSlice, runObjectCode } = reading;
  const { bytes, parts, digest } = section;
  if (timeSlice.isOver()) yield* timeSlice.next();
  if (digest === TABLE_DIGEST) return yield* readTable(reading, player, section);
  const first = yield* partAt(loader, parts[0]);
  if (
    player.restoring === undefined ||
    !isInSlices(first) ||
    first.length < headerBytes(first[0])
  ) {
    const state = yield* readParts(loader, parts, bytes);
    return () => player.restore(state);
  }
  const restoring = player.restoring(versionOfState(first));
  const reader = new StateReader();
  for (const position of parts) {
    for (const slice of reader.read(yield* partAt(loader, position))) {
      runObjectCode(() => restoring.take(slice));
      if (timeSlice.isOver()) yield* timeSlice.next();
    }
  }
  reader.checkEnd();
  return () => restoring.end();
}

function* readTable(
  { client, loader, timeSlice, runObjectCode }: Reading,
  player: Player,
  section: Section,
): Procedure<() => void> {
  const state = yield* loadTable(client, loader, section);
  const restoring = runObjectCode(() => player.restoringTable?.(state));
  if (restoring === undefined) return () => player.restore(state);
  const steps = restoring.steps[Symbol.iterator]();
  while (!runObjectCode(() => steps.next().done)) if (timeSlice.isOver()) yield* timeSlice.next();
  return () => restoring.end();
}
