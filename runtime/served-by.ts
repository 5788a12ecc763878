/** Finds the thread that hosts a component of the log, for `tango.kill()` and `tango.stall()`. */

import { hostIndexOf, unitActor } from '../actors/actor-ids.ts';
import { gatewayThread, journalThread } from '../actors/placement.ts';
import { NO_SEQUENCER } from '../actors/projection.ts';
import { invalid } from '../common/arguments.ts';
import { TangoError } from '../common/tango-error.ts';
import { NO_THREAD, type ThreadIndex } from '../shared-memory/thread-table.ts';
import type { LogAccess } from './log/log-access.ts';
import type { TangoParts } from './tango-handle.ts';

/**
 * A component of the log whose thread {@link Tango.kill} and {@link Tango.stall} can target. A number is
 * the id of a storage unit. Only a log on disk has a `'journal'`, and only a log in etcd has a `'gateway'`.
 * With `processes: true`, `'journal'` is this process's thread that syncs the file in the background.
 */
export type ServedBy = 'sequencer' | 'housekeeper' | 'journal' | 'gateway' | number;

/**
 * Returns the thread that hosts `what`, and the actor system that can stop the thread. Throws
 * ERR_UNSUPPORTED in any thread but the owner, and ERR_INVALID_ARGUMENT if no thread hosts `what`.
 */
export function hostOf({ host, system }: TangoParts, what: ServedBy) {
  if (system === undefined) throw notOwnerError();
  host.client.refreshProjection();
  return { system, thread: hostThreadOf(host.client, what) };
}

export function notOwnerError(): TangoError {
  return new TangoError(
    'ERR_UNSUPPORTED',
    'only the thread that opened the log can make this call',
  );
}

function hostThreadOf({ map, memory }: LogAccess, what: ServedBy): ThreadIndex {
  const { sizes, hosts } = memory;
  if (what === 'housekeeper') return sizes.actorThreads - 1;
  const ioThreads = { journal: journalThread(sizes), gateway: gatewayThread(sizes) };
  if ((what === 'journal' || what === 'gateway') && ioThreads[what] !== NO_THREAD)
    return ioThreads[what];
  const actor =
    what === 'sequencer' && map.sequencer !== NO_SEQUENCER
      ? map.sequencer
      : typeof what === 'number' && map.has(what) && unitActor(what);
  if (!actor) {
    const expected = "'sequencer', 'housekeeper', 'journal', 'gateway' or a storage unit";
    throw invalid('what', what, `${expected} that this log has`);
  }
  const thread = hosts.hostOf(hostIndexOf(actor));
  if (thread < 0) throw invalid('what', what, 'a component that a thread currently hosts');
  return thread;
}
