/** Lets a closing owner or pool wait for what other threads have published through PendingChanges. */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { TangoError } from '../../common/tango-error.ts';
import { performance, setTimeout } from '../../shared-memory/real-time.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { Pending } from '../../shared-memory/thread-table-layout.ts';
import { unflushedChangesError } from './disk-error.ts';
import { FAILURE_CODES, unstoredError } from './pending-changes.ts';

/** A thread that waits for the log has a heartbeat at least twice a second. After this time it is blocked. */
const SILENT_MS_MAX = 5000;
const POLL_MS = 1;

/**
 * Waits for the pending changes and indexes of other threads, which must not be able to make new changes.
 * Resolves to the error for close() if one of those changes has failed, or if its thread is blocked.
 * @param isExitFailure Whether a thread that exits meanwhile counts as a failure too.
 */
export async function settleThreads(
  memory: LogMemory,
  indexes: readonly ThreadIndex[],
  isExitFailure = false,
): Promise<TangoError | undefined> {
  const failures = await Promise.all(indexes.map((one) => settle(memory, one, isExitFailure)));
  return failures.find((failure) => failure !== undefined);
}

async function settle(
  { threads, sequencer }: LogMemory,
  thread: ThreadIndex,
  isExitFailure: boolean,
): Promise<TangoError | undefined> {
  const tenant = threads.tenant(thread);
  let bits = tenant === 0 ? 0 : threads.pending(thread);
  let [beats, endMs] = [threads.heartbeat(thread), performance.now() + SILENT_MS_MAX];
  while (bits !== 0 && bits < Pending.FAILURE) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    // The bits of a thread that has left remain until another thread claims its index.
    bits = threads.pending(thread);
    // While the disk rejects writes, a change that waits for the disk may never end.
    if (threads.heartbeat(thread) !== beats && sequencer.rejectReason() === 0)
      [beats, endMs] = [threads.heartbeat(thread), performance.now() + SILENT_MS_MAX];
    if (threads.tenant(thread) !== tenant || performance.now() > endMs) break;
  }
  const code = FAILURE_CODES[Math.floor(bits / Pending.FAILURE) - 1];
  if (code !== undefined) return unstoredError(code, 'it has failed in another thread');
  if ((bits & Pending.CHANGES) === 0) return undefined;
  if (threads.tenant(thread) !== tenant)
    return isExitFailure ? unstoredError('ERR_CLOSED', 'its thread has exited') : undefined;
  if (sequencer.rejectReason() !== 0) return unflushedChangesError(sequencer.rejectReason());
  return unstoredError('ERR_TIMEOUT', 'the event loop of its thread is blocked');
}
