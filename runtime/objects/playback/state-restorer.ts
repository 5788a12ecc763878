/** Restores views from the states in a checkpoint. */
import type { Section } from '../base/checkpoint-index.ts';
import { isInSlices, StateReader } from '../base/object-state.ts';
import type { Player } from '../base/player.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { partAt, readParts } from '../records/large-record.ts';
import type { Procedure, TimeSlice } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { Sections } from './checkpoints-in-log.ts';

interface Reading {
  readonly loader: EntryLoader;
  readonly timeSlice: TimeSlice;
  /** Runs the code of objects. */
  runObjectCode(body: () => void): void;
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

/** Reads one state, and returns a function that restores it. For a sliced state, most work is done here. */
function* read(
  { loader, timeSlice, runObjectCode }: Reading,
  player: Player,
  { bytes, parts }: Section,
): Procedure<() => void> {
  if (timeSlice.isOver()) yield* timeSlice.next();
  const first = yield* partAt(loader, parts[0]);
  if (player.restoring === undefined || !isInSlices(first)) {
    const state = yield* readParts(loader, parts, bytes);
    return () => player.restore(state);
  }
  const restoring = player.restoring();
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
