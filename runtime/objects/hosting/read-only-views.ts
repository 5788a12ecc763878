/**
 * The views of a log that was opened with `readOnly: true`. They reject every change. No sweep can append the
 * deletion of their due entries, so each view applies those deletions to itself. Views may then differ
 * between threads, which is harmless because none of them plays another entry or writes a checkpoint.
 */

import type { ObjectBinding, ObjectPlayer } from '../base/object-binding.ts';
import { HIDDEN_TYPES } from '../base/object-type.ts';
import type { ThreadBasics } from '../playback/thread-context.ts';
import {
  type Position,
  type Procedure,
  readOnlyError,
  TimeSlice,
  timeSliced,
} from '../records/log.ts';

const DELETIONS_PER_STEP = 512;

/** Returns a binding that reads like `binding`, and rejects changes with ERR_READ_ONLY. */
export function readOnlyBinding(
  binding: ObjectBinding,
  { openState, playback }: ThreadBasics,
): ObjectBinding {
  const { id, name, time } = binding;
  /** No entry of the view becomes due before this time. */
  let nextDeadline = Number.NEGATIVE_INFINITY;
  let table: ObjectPlayer['table'];
  /** The table in the file at that time. A reload replaces it, and brings the deleted entries back. */
  let file: unknown;
  const throwReadOnly = (): never => {
    openState.check();
    throw readOnlyError(HIDDEN_TYPES.has(name) ? undefined : name);
  };
  return {
    ...binding,
    read: (key) => {
      binding.read(key);
      if (table?.file !== file) nextDeadline = Number.NEGATIVE_INFINITY;
      if (nextDeadline === Number.POSITIVE_INFINITY || time === undefined) return;
      // In a transaction the time is fixed, so only its first read of the view deletes anything.
      const now = time.now();
      if (now < nextDeadline) return;
      // The player is missing while the view is being replayed.
      const player = playback.players.get(id) as ObjectPlayer | undefined;
      if (player === undefined) return;
      while (deleteSomeDue(player, now, playback.position));
      [table, file] = [player.table, player.table?.file];
      nextDeadline = player.nextDeadline?.() ?? Number.POSITIVE_INFINITY;
    },
    change: () => timeSliced(new Promise<never>(throwReadOnly)),
    changeSync: throwReadOnly,
  };
}

/** Deletes the due entries of a new view in time slices, so that its first read does not block for long. */
export function* deleteAllDue(
  player: ObjectPlayer,
  now: number,
  { client, openState, playback }: ThreadBasics,
): Procedure<void> {
  const timeSlice = new TimeSlice(client.context);
  while (deleteSomeDue(player, now, playback.position)) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    openState.check();
  }
}

/** Returns true if it has made progress, so that more entries may be due. */
function deleteSomeDue(player: ObjectPlayer, now: number, position: Position): boolean {
  if (player.failure() !== undefined || (player.nextDeadline?.() ?? Infinity) > now) return false;
  const at = { position, from: position, index: 0, update: 0 };
  const updates = player.dueUpdates?.(now, DELETIONS_PER_STEP) ?? [];
  return updates.filter((update) => player.apply(update, at) !== false).length > 0;
}
