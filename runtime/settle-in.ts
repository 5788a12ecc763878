/** Frees positions in a store that was just opened. */
import { untilRefused, untilTrimsKept } from './log/kept.ts';
import type { MailboxLink } from './log/mailbox-link.ts';
import type { Procedure } from './log/procedure.ts';
import type { Compaction } from './objects/checkpoints/compaction.ts';

/**
 * Writes a checkpoint and trims, if few positions are left. Each crash uses up positions, and a process that
 * keeps being killed may never compact otherwise. On a full disk this resolves, and the work continues later.
 */
export async function settleIn(link: MailboxLink, compaction: Compaction): Promise<void> {
  if (!compaction.lacksPositions) return;
  let hasEnded = false;
  function* compact(): Procedure<void> {
    try {
      yield* compaction.run();
      yield* untilTrimsKept(link.client);
    } finally {
      hasEnded = true;
    }
  }
  // A failed compaction is retried when the log is fuller, and the caller then gets the error.
  link.run(compact()).catch(() => {});
  await link.run(untilRefused(link.client, () => hasEnded));
}
