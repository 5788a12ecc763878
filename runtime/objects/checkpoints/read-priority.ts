/**
 * Gives a blocking read priority over the encoding of checkpoints and over rebases. A blocking read runs all
 * procedures of its thread. If background work took every second time slice, the read would take twice as
 * long, and leave twice as many new changes to the next read.
 */
import type { ThreadContext } from '../playback/thread-context.ts';
import { type Procedure, pause, type TimeSlice } from '../records/log.ts';

/** The longest time for which background work waits after each time slice. */
const READ_PRIORITY_MS = 20;

/** Like TimeSlice.next(), but also waits while a blocking read is catching up. */
export function* nextBackgroundSlice(
  timeSlice: TimeSlice,
  { client, playback }: Pick<ThreadContext, 'client' | 'playback'>,
): Procedure<void> {
  yield* timeSlice.next();
  const endMs = client.context.now() + READ_PRIORITY_MS;
  while (client.isBlocked && playback.isOccupied && client.context.now() < endMs) yield* pause(0);
}
