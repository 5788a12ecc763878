/** Lets a test decide when the file of a store is written. It does not work for a shared store. */
import { LogMemory } from '../../../actors/log-memory.ts';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';

/**
 * Acquires the file's write lock as the owner, so that nothing is written. Resolves to a function that
 * releases it.
 */
export async function blockWrites(tango: Tango): Promise<(next?: number) => void> {
  const { writeLock, threads, sizes } = new LogMemory(tango.handle.buffers);
  const owner = threads.incarnation(sizes.actorThreads);
  await until('the write lock is free', () => writeLock.transfer(WriteLockState.FREE, owner));
  return (next = WriteLockState.FREE) => void writeLock.transfer(owner, next);
}
