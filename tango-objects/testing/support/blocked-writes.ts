/** Lets a test decide when the file of a store is written. */
import { LogMemory } from '../../../actors/log-memory.ts';
import type { SharedFileClient } from '../../../runtime/store/processes/shared-file-client.ts';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { viewsOf } from './opened-logs.ts';

/**
 * Acquires the file's write lock as the owner, so that nothing is written. Resolves to a function that
 * releases it. It does not work for a shared store.
 */
export async function blockWrites(tango: Tango): Promise<(next?: number) => void> {
  const { writeLock, threads, sizes } = new LogMemory(tango.handle.buffers);
  const owner = threads.incarnation(sizes.actorThreads);
  await until('the write lock is free', () => writeLock.transfer(WriteLockState.FREE, owner));
  return (next = WriteLockState.FREE) => void writeLock.transfer(owner, next);
}

/**
 * Calls `overwrite` with the write lock. Even an idle store writes its durable mark, some time after the last
 * change. If that write overlapped with `overwrite`, it would damage the new contents of the file.
 */
export async function betweenWrites(tango: Tango, overwrite: () => void): Promise<void> {
  const file = viewsOf(tango).client.upstream?.sharedStore as SharedFileClient | undefined;
  if (file !== undefined) return until('the write lock is free', () => file.tryWithLock(overwrite));
  const release = await blockWrites(tango);
  try {
    overwrite();
  } finally {
    release();
  }
}
