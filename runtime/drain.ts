/**
 * The drain is the first part of close(). It waits for the earlier changes without a time limit of its own,
 * and for other operations for a few seconds (protocol.md#close).
 */
import type { TangoError } from '../common/tango-error.ts';
import { JournalStat } from '../shared-memory/journal-stats.ts';
import { Pending } from '../shared-memory/thread-table-layout.ts';
import { otherThreadError } from './log/pending-changes.ts';
import { settleThreads } from './log/settle-threads.ts';
import type { Views } from './objects/views.ts';
import type { TangoParts } from './tango-handle.ts';

/** The time for operations other than changes, checkpoints and incremental backups. */
const DRAIN_MS = 5000;

interface Connection {
  /** Whether the owner has closed or migrated the log, so that pending operations cannot complete. */
  hasLogEnded(): boolean;
  hasMultiStepCalls(): boolean;
  backupProgress(): number;
}

/**
 * Sends this thread's queued changes within the call. Resolves to the error for close() if a change of
 * another thread may be lost.
 */
export async function drain(
  parts: TangoParts,
  views: Views,
  { hasLogEnded, hasMultiStepCalls, backupProgress }: Connection,
): Promise<TangoError | undefined> {
  const { memory, host, owner } = parts;
  const { pending } = host.client;
  const { capabilities, threads, sequencer } = memory;
  watchChanges(parts);
  views.close();
  let [isSettled, lost]: [boolean, TangoError | undefined] = [true, undefined];
  if (owner !== undefined) threads.markClosed();
  if (owner !== undefined && !hasLogEnded()) {
    owner.backend.beginClose(views);
    const others = [...Array(threads.count).keys()].filter(
      (thread) => thread !== host.thread && threads.pending(thread) !== 0,
    );
    isSettled = others.length === 0 || !capabilities.outlivesProcess;
    if (!isSettled)
      void settleThreads(memory, others).then((error) => ([isSettled, lost] = [true, error]));
  }
  const isDone = (): boolean =>
    isSettled &&
    !views.calls.isPending &&
    // A transaction function that calls close() may be running outside the call queue.
    views.transactions.current === undefined &&
    !hasMultiStepCalls() &&
    (owner?.backend.isReadyToClose() ?? true);
  while (!hasLogEnded()) {
    const [beats, progress] = [memory.views.checkpointBeats(), backupProgress()];
    if (await host.drained(DRAIN_MS, isDone)) break;
    if (!isSettled || progress !== backupProgress()) continue;
    // While the disk rejects writes, a change that waits for the disk may never end.
    if (sequencer.rejectReason() !== 0 || isDiscarded(parts)) break;
    // Do not cut off a store's checkpoint whose thread is running: its parts would only fill the file.
    const isAwaited =
      capabilities.hasDurableMark && (owner !== undefined || views.compaction.isRunning);
    const hasCheckpoint = isAwaited && beats !== memory.views.checkpointBeats();
    if (!pending.isAwaited && !host.hasDiskWaiters && !hasCheckpoint) break;
  }
  return lost;
}

/** Returns the error for close() if a change has failed. Call it AFTER the thread has left. */
export function lostChangeOf(parts: TangoParts): TangoError | undefined {
  const { memory, host, owner } = parts;
  if (isDiscarded(parts)) return undefined;
  return host.client.pending.failure ?? (owner && otherThreadError(memory.threads.closeFailure()));
}

/** Whether the log is in memory and is being closed, so that no change can be stored. */
function isDiscarded({ memory }: TangoParts): boolean {
  return !memory.capabilities.outlivesProcess && memory.threads.closed();
}

/** From now on, close() rejects if a change that is pending or not durable yet turns out not to be stored. */
export function watchChanges({ memory, host, owner }: TangoParts): void {
  const { threads, sequencer, capabilities, journalStats } = memory;
  // A migration closes the log itself. The changes that it cuts off reject only their own promises.
  if (owner !== undefined && sequencer.isLockedPermanently()) return;
  let hasChanges = host.client.pending.beginClose() || host.hasDiskWaiters;
  if (owner !== undefined) {
    threads.markClosing();
    for (let thread = 0; thread < threads.count; thread++)
      hasChanges ||=
        threads.tenant(thread) > 0 && (threads.pending(thread) & Pending.CHANGES) !== 0;
    hasChanges ||= sequencer.rejectReason() === 0 && sequencer.durableMark() < sequencer.tail();
  }
  if (!hasChanges || !capabilities.hasDurableMark) return;
  // The last step of close() then checks the durable mark, as it does after `durability: 'later'`.
  host.acknowledgesEarly = true;
  if (owner !== undefined) journalStats[JournalStat.ACKNOWLEDGED_EARLY] = 1;
}
