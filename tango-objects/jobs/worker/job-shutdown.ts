/**
 * Orderly stops, which release the jobs of threads that are about to be closed or terminated. Those threads
 * may be blocked in a computation, so the thread that initiates the stop writes the operation to every jobs
 * object, without opening it. Nothing here throws or rejects: if a write fails, the jobs are recovered like
 * the jobs of a crashed thread.
 */

import { clockMs } from '../../../common/dates.ts';
import { updateOf } from '../../../runtime/objects/records/record-writer.ts';
import { ANY_GENERATION } from '../../../runtime/objects/sessions/own-session.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import { hasHeartbeat } from '../../../shared-memory/view-table.ts';
import {
  FLAG_THREADS,
  JOBS_TYPE,
  type Operation,
  STOP_THREADS,
  ThreadFlag,
  UNFLAG_THREADS,
} from '../state/job-operation.ts';

/**
 * Call BEFORE this thread closes the log. If this thread is the owner, releases the jobs of the process's
 * other threads, and returns all attached threads, including this thread. Otherwise returns an empty list.
 */
export function stopAtClose(views: Views): number[] {
  const { client } = views;
  const threads = ownedThreads(views);
  const others = threads.filter((thread) => thread !== client.incarnation);
  // An in-memory log disappears with its owner, so its jobs need not be released.
  if (client.memory.capabilities.outlivesProcess) void stopThreads(views, others);
  return threads;
}

/**
 * Call BEFORE close() closes this thread's pools. Releases the jobs of all attached threads if this thread
 * is the owner, and otherwise only this thread's jobs.
 */
export function stopBeforePools(views: Views): void {
  const owned = ownedThreads(views);
  void stopThreads(views, owned.length > 0 ? owned : [views.client.incarnation]);
}

/**
 * Flags the attached threads as MIGRATING, so that attempts which their exit interrupts are not counted. Call
 * it BEFORE a migration: once the log has moved, these threads can record nothing in it. Does nothing in a
 * cluster. Returns the function to call if the migration fails, so that later crashes count again.
 */
export function prepareMigration(views: Views): () => void {
  const threads = views.client.memory.capabilities.isRemote ? [] : ownedThreads(views);
  const write = (code: typeof FLAG_THREADS | typeof UNFLAG_THREADS): void => {
    if (threads.length > 0) void writeToAll(views, [code, threads, ThreadFlag.MIGRATING]);
  };
  write(FLAG_THREADS);
  return () => write(UNFLAG_THREADS);
}

/**
 * Releases the jobs of a pool's threads. Call it BEFORE they are terminated. Resolves to true if one of
 * them may be running a job, and so needs time to abort it.
 */
export async function stopPool(views: Views, members: readonly number[]): Promise<boolean> {
  if (jobsObjects(views).length === 0) return false;
  const { threads: threadTable, views: viewTable } = views.client.memory;
  const threads = members.filter((thread) => threadTable.isAlive(thread));
  await stopThreads(views, threads);
  // Taking a job starts a thread's heartbeats, so a thread without a heartbeat has no job.
  for (let index = 0; index < threadTable.count; index++) {
    if (threads.includes(threadTable.tenant(index)) && hasHeartbeat(viewTable.beats(index)))
      return true;
  }
  return false;
}

/** Releases the threads' jobs and stops the threads from taking more. Submits the writes synchronously. */
export async function stopThreads(views: Views, threads: readonly number[]): Promise<void> {
  if (threads.length > 0) await writeToAll(views, [STOP_THREADS, threads, clockMs()]);
}

/** Returns all live attached threads if this thread owns the log, and an empty list otherwise. */
function ownedThreads({ client, host }: Views): number[] {
  const { threads, sizes } = client.memory;
  // The actor threads have the lowest indexes, and the owner has the next index.
  if (host.thread !== sizes.actorThreads) return [];
  const incarnations = Array.from({ length: threads.count }, (_, index) => threads.tenant(index));
  return incarnations.slice(sizes.actorThreads).filter((thread) => thread > 0);
}

function writeToAll(views: Views, operation: Operation<unknown>): Promise<unknown> {
  const write = (object: number): Promise<unknown> =>
    new Promise((done, failed) => {
      // An empty key list means the whole object, so this conflicts with any transaction that finishes a job.
      const update = updateOf(object, [], operation, () => 1);
      views.outbox.submit(update, false, { done, failed }, ANY_GENERATION);
      views.host.kick();
    });
  return Promise.allSettled(jobsObjects(views).map(write));
}

/** Returns the ids of all jobs objects, or an empty list if this thread cannot write now. */
function jobsObjects(views: Views): number[] {
  const { isMigrating, memory } = views.client;
  if (!views.openState.isOpen || isMigrating || memory.capabilities.isReadOnly) return [];
  try {
    if (views.transactions.isInBody || views.playback.isApplying) return [];
    views.play();
  } catch {
    // Playback failed. Continue with the objects that this thread already knows.
  }
  const entries = [...views.directory.entries.values()];
  return entries.filter(({ type }) => type === JOBS_TYPE).map(({ id }) => id);
}
