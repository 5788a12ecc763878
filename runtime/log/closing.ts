/**
 * What close() does for a log on disk. Changes with `durability: 'later'` are acknowledged before they are
 * durable, so close() either waits until the durable mark has reached the tail, or rejects. A shared store
 * uses only flushBeforeDetach(); its owner closes it in runtime/backends/shared-backend.ts.
 */

import type { LogMemory } from '../../actors/log-memory.ts';
import { JOURNAL_ENDED, STORE_REPLACED } from '../../actors/sequencer.ts';
import { Counter } from '../../actors/thread-counters.ts';
import type { TangoError } from '../../common/tango-error.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { setTimeout } from '../../shared-memory/real-time.ts';
import { unflushedChangesError } from './disk-error.ts';
import { untilDurableOrRejected } from './durable-results.ts';
import type { LogAccess } from './log-access.ts';
import type { MailboxLink } from './mailbox-link.ts';

/**
 * Waits until the changes of an attached thread are durable, before the thread detaches. Does not reject: it
 * resolves to the error for close() to throw if the changes may be lost, and otherwise to undefined. If the
 * owner is closing the log, the owner's close() waits for the changes instead.
 */
export async function flushBeforeDetach(link: MailboxLink): Promise<TangoError | undefined> {
  const { client } = link;
  if (!link.acknowledgesEarly || client.counters.get(Counter.APPENDS) === 0) return undefined;
  const { sequencer, threads } = client.memory;
  const tail = client.tail();
  // The wait rejects if the owner exits in the meantime. Ignore that, because the durable mark still shows
  // whether the changes were flushed.
  await link.run(untilDurableOrRejected(client, tail)).catch(() => {});
  if (sequencer.durableMark() >= tail || threads.closed()) return undefined;
  return unflushedChangesError(sequencer.rejectReason());
}

/**
 * Waits until any attached thread that is writing to the store's file has released the write lock. Call it
 * AFTER the log is marked as closed, and BEFORE attached threads are treated as gone.
 */
export async function waitForWriteLock({ writeLock, threads }: LogMemory): Promise<void> {
  const holder = writeLock.holder();
  while (holder > 0 && writeLock.holder() === holder && threads.isAlive(holder)) {
    await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

/**
 * Makes the sequencer reject further appends, and throws if acknowledged changes may be missing on disk. The
 * owner calls it as the last step of close(), AFTER the journal has stopped.
 */
export function rejectAppendsAndCheckFlushed(client: LogAccess): void {
  const { sequencer, journalStats } = client.memory;
  // The journal may have died before it could tell the sequencer to reject further appends.
  sequencer.setRejectReason(JOURNAL_ENDED);
  if (journalStats[JournalStat.ACKNOWLEDGED_EARLY] === 0) return;
  const reason = journalStats[JournalStat.FINAL_FLUSH_FAILURE];
  // The durable mark of a replaced store describes a file that is gone.
  if (sequencer.durableMark() < client.tail() || reason === STORE_REPLACED) {
    throw unflushedChangesError(reason);
  }
}
