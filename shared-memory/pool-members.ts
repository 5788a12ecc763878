/**
 * The threads that exit together with a pool: its own workers, and the workers of pools that those workers
 * created. The table is in shared memory, so that it is complete even while those threads are blocked.
 *
 * A joining thread writes its entry and then reads STOPPED. The pool sets STOPPED and then reads the
 * entries. So at least one of the two sees the other's write.
 */
import type { ThreadIndex } from './thread-table.ts';

/** The STOPPED flag, followed by one incarnation for each index of the thread table (0 for no member). */
export type PoolMembers = Int32Array;

const STOPPED = 0;
const FIRST_ENTRY = 1;

export function createMembers(threadCount: number): PoolMembers {
  const bytes = (FIRST_ENTRY + threadCount) * Int32Array.BYTES_PER_ELEMENT;
  return new Int32Array(new SharedArrayBuffer(bytes));
}

/** Adds a thread to the pools. Returns false if one of them is already stopping. */
export function joinPools(
  pools: readonly PoolMembers[],
  thread: ThreadIndex,
  incarnation: number,
): boolean {
  for (const members of pools) Atomics.store(members, FIRST_ENTRY + thread, incarnation);
  return pools.every((members) => Atomics.load(members, STOPPED) === 0);
}

/** Marks the pool as stopping. Returns the incarnations of its members; some may have exited. */
export function stopMembers(members: PoolMembers): number[] {
  Atomics.store(members, STOPPED, 1);
  return Array.from({ length: members.length - FIRST_ENTRY }, (_, thread) =>
    memberAt(members, thread),
  ).filter((incarnation) => incarnation !== 0);
}

/** Returns the incarnation of the last member with this index, or 0 if there was none. */
export function memberAt(members: PoolMembers, thread: ThreadIndex): number {
  return Atomics.load(members, FIRST_ENTRY + thread);
}
