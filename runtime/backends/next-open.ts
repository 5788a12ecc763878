/** Prepares a store at close, so that the next open finds all entries and has little to read. */
import type { MailboxLink } from '../log/mailbox-link.ts';
import type { Procedure } from '../log/procedure.ts';
import type { Views } from '../objects/views.ts';
import { repair } from '../recovery/repair.ts';
import { checkpointStreams } from '../recovery/stream-checkpointer.ts';

/**
 * An extra checkpoint delays close(), so it is written only if it replaces at least this many times its own
 * size, and at least GARBAGE_BYTES_MIN.
 */
const GARBAGE_PER_COST = 8;
const GARBAGE_BYTES_MIN = 256 * 1024;
/**
 * The minimum number of new positions for which close() checkpoints the stream state. With fewer, scanning
 * them at the next open is faster than syncing a checkpoint. checkpointStreams() has the other conditions.
 */
const STREAM_POSITIONS_MIN = 512;

/** Starts the final checkpoints. close() waits for them like any operation, and ignores their failure. */
export function prepareNextOpen({ client, compaction, hosted, largeViews, link }: Views): void {
  const { sequencer } = client.memory;
  // Write nothing if the disk rejects writes, or if this process has appended nothing.
  if (sequencer.rejectReason() !== 0 || client.memory.counters.sum().appends === 0) return;
  function* prepare(): Procedure<void> {
    // The owner of a pool may have opened none of the objects that its threads have written.
    if (hosted.byId.size > 0 || largeViews.areStatesLarge)
      yield* compaction.runAtClose(GARBAGE_PER_COST, GARBAGE_BYTES_MIN);
    yield* checkpointStreams(client, STREAM_POSITIONS_MIN);
  }
  link.run(prepare()).catch(() => {});
}

/**
 * If some positions are not durable yet, completes any reconfiguration that is due or in progress. The
 * journal has to fill the holes below the tail when it stops, and cannot do that in a sealed log. If the
 * repair fails, rejectAppendsAndCheckFlushed() reports the loss.
 */
export async function repairBeforeClosing(link: MailboxLink): Promise<void> {
  const { client } = link;
  const { sequencer } = client.memory;
  if (sequencer.durableMark() >= client.tail()) return;
  await link.run(repair(client)).catch(() => {});
}
