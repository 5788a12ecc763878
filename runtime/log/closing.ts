/**
 * What close() does for a log on disk. Changes with `durability: 'later'` are acknowledged before they are
 * durable, so close() either waits until the durable mark has reached the tail, or rejects.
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
 * For an attached thread: waits until its changes are durable. Resolves to an error if they may never be. If
 * the owner is closing the log, the owner's close() waits for them instead.
 */
export async function flushBeforeLeaving(link: MailboxLink): Promise<TangoError | undefined> {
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
 * For the owner, after the journal has stopped. Makes the sequencer reject further appends, and throws if
 * acknowledged changes may be missing on disk.
 */
export function checkDurableEnd(client: LogAccess): void {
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
