/** Lets a closing owner or pool wait for what other threads have published through PendingChanges. */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { TangoError } from '../../common/tango-error.ts';
import { performance, setTimeout } from '../../shared-memory/real-time.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { Pending } from '../../shared-memory/thread-table-layout.ts';
import { unflushedChangesError } from './disk-error.ts';
import { otherThreadError, unstoredError } from './pending-changes.ts';

/** A thread that waits for the log wakes at least twice a second. After this time it counts as blocked. */
const SILENT_MS_MAX = 5000;
/** The same for a thread that only has an index to store, which can be built again. */
const INDEX_SILENT_MS_MAX = 1000;
const POLL_MS = 1;

/**
 * Waits for the pending changes and indexes of other threads, which must not be able to make new changes.
 * Resolves to the error for close() if one of those changes has failed, or if its thread is blocked or exits.
 */
export async function settleThreads(
  memory: LogMemory,
  indexes: readonly ThreadIndex[],
): Promise<TangoError | undefined> {
  const failures = await Promise.all(indexes.map((thread) => settle(memory, thread)));
  return failures.find((failure) => failure !== undefined);
}

async function settle(
  { threads, sequencer }: LogMemory,
  thread: ThreadIndex,
): Promise<TangoError | undefined> {
  const tenant = threads.tenant(thread);
  // The heartbeat changes when the thread wakes, and the flight counter with each step of its work.
  const progress = (): number => threads.heartbeat(thread) + threads.flight(thread);
  const firstBeat = threads.heartbeat(thread);
  let bits = tenant === 0 ? 0 : threads.pending(thread);
  let [seen, seenMs] = [progress(), performance.now()];
  while ((bits & (Pending.CHANGES | Pending.INDEX)) !== 0 && bits < Pending.FAILURE) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    // The bits of a thread that has left remain until another thread claims its index.
    bits = threads.pending(thread);
    // While the disk rejects writes, a change that waits for the disk may never end.
    if (progress() !== seen && sequencer.rejectReason() === 0)
      [seen, seenMs] = [progress(), performance.now()];
    const msMax = bits & Pending.CHANGES ? SILENT_MS_MAX : INDEX_SILENT_MS_MAX;
    if (threads.tenant(thread) !== tenant || performance.now() > seenMs + msMax) break;
  }
  if (bits >= Pending.FAILURE) return otherThreadError(Math.floor(bits / Pending.FAILURE));
  if ((bits & Pending.CHANGES) === 0) return undefined;
  if (threads.tenant(thread) !== tenant) {
    // The thread may have been terminated before close(), although its exit was noticed only now.
    const wasAlive = (bits & Pending.SAW_CLOSE) !== 0 || threads.heartbeat(thread) !== firstBeat;
    return wasAlive ? unstoredError('ERR_CLOSED', 'its thread has exited') : undefined;
  }
  if (sequencer.rejectReason() !== 0) return unflushedChangesError(sequencer.rejectReason());
  return unstoredError('ERR_TIMEOUT', 'the event loop of its thread is blocked');
}
