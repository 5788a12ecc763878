/** What the owner does when it closes a store, so that the next open finds everything and reads little. */
import type { MailboxLink } from '../log/mailbox-link.ts';
import type { Procedure } from '../log/procedure.ts';
import type { Views } from '../objects/views.ts';
import { repair } from '../recovery/repair.ts';
import { checkpointStreams } from '../recovery/stream-checkpointer.ts';

/**
 * A checkpoint delays close(), so it is written only if it is small compared with the changes it replaces.
 */
const GARBAGE_PER_COST = 8;
const GARBAGE_BYTES_MIN = 256 * 1024;
/** Fewer positions than this are scanned in less time than a sync takes. */
const STREAM_POSITIONS_MIN = 512;

/** Starts the work. close() waits for it as for any other operation, and does not fail if it fails. */
export function prepareNextOpen({ client, compaction, hosted, link }: Views): void {
  const { sequencer } = client.memory;
  // A store that was only read stays as it is.
  if (sequencer.refused() !== 0 || client.memory.counters.sum().appends === 0) return;
  function* prepare(): Procedure<void> {
    if (hosted.byId.size > 0) yield* compaction.runAtClose(GARBAGE_PER_COST, GARBAGE_BYTES_MIN);
    yield* checkpointStreams(client, STREAM_POSITIONS_MIN);
  }
  link.run(prepare()).catch(() => {});
}

/**
 * Completes any reconfiguration that is due or under way. The journal has to fill the holes below the tail
 * when it stops, and cannot do that in a sealed log. If the repair fails, checkDurableEnd() reports the loss.
 */
export async function repairBeforeClosing(link: MailboxLink): Promise<void> {
  const { client } = link;
  const { sequencer } = client.memory;
  if (sequencer.durableMark() >= client.tail()) return;
  await link.run(repair(client)).catch(() => {});
}
