/** Creates the log client of an actor thread, such as the housekeeper's. It always uses the direct link. */
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { LogClient, type LogClientOptions } from './log-client.ts';
import { membershipOf } from './membership.ts';

/** What the resident actor of a thread is created from. */
export interface ActorThread extends Pick<LogClientOptions, 'memory' | 'flight' | 'times'> {
  readonly thread: ThreadIndex;
}

export function clientOn({
  thread,
  ...options
}: ActorThread & Pick<LogClientOptions, 'repair' | 'upstream'>): LogClient {
  const { memory } = options;
  const incarnation = memory.threads.incarnation(thread);
  const membership = membershipOf(memory);
  return new LogClient({ ...options, incarnation, link: 'direct', membership });
}
