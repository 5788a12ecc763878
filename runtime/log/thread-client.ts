/** Creates the log client of an actor thread, such as the housekeeper's. It always uses the direct link. */
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { LogClient, type LogClientOptions } from './log-client.ts';
import { membershipOf } from './membership.ts';

interface ClientThread
  extends Pick<LogClientOptions, 'memory' | 'flight' | 'times' | 'repair' | 'gateway'> {
  readonly thread: ThreadIndex;
}

export function clientOn({ thread, ...options }: ClientThread): LogClient {
  const { memory } = options;
  const incarnation = memory.threads.incarnation(thread);
  const membership = membershipOf(memory);
  return new LogClient({ ...options, incarnation, link: 'direct', membership });
}
