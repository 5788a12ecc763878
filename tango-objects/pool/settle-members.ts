/** Stores the changes of a pool's threads before the pool terminates them (protocol.md#close). */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { TangoError } from '../../common/tango-error.ts';
import { settleThreads } from '../../runtime/log/settle-threads.ts';
import { memberAt, type PoolMembers } from '../../shared-memory/pool-members.ts';

/** See PoolJobs.settle(). */
export function settleMembers(
  memory: LogMemory,
  members: PoolMembers,
): Promise<TangoError | undefined> {
  const { threads } = memory;
  const busy = [...Array(threads.count).keys()].filter(
    (thread) =>
      threads.pending(thread) !== 0 && memberAt(members, thread) === threads.tenant(thread),
  );
  // A task that continues to make changes would otherwise delay close() without limit.
  for (const thread of busy) threads.stop(thread, memberAt(members, thread));
  return settleThreads(memory, busy);
}
