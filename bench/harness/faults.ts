/**
 * Injects a fault into a log, and follows the recovery in the log's shared memory:
 *
 *   kill() ──▶ thread has exited ──▶ next projection installed ──▶ every chain is fully replicated again
 *   atMs       exitedMs              installedMs                   untilRecovered()
 */

import { setTimeout } from 'node:timers/promises';
import { hostIndexOf, type UnitId, unitActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ActorId } from '../../actors/message.ts';
import { NO_SEQUENCER, type Projection } from '../../actors/projection.ts';
import type { Tango } from '../../index.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { processMs } from './service-gaps.ts';

/** Waits poll with a timer instead of spinning, to leave the cores to the threads that repair the log. */
export const POLL_MS = 1;
export const RECOVERY_MS_MAX = 10_000;

/** The times of one fault, on the clock of `processMs()`. */
export interface Fault {
  readonly atMs: number;
  /** Equal to `atMs` for a handover, in which no thread exits. */
  readonly exitedMs: number;
  readonly installedMs: number;
  /** The first projection after the fault. */
  readonly next: Projection;
}

/**
 * Kills the thread of the sequencer or of a storage unit, and resolves when the next projection is
 * installed. With `handover`, a new sequencer takes over without a kill.
 */
export async function injectFault(
  tango: Tango,
  memory: LogMemory,
  target: 'sequencer' | 'handover' | UnitId,
  isLate = deadline(),
): Promise<Fault> {
  const { layoutStore } = memory;
  const { epoch } = latestProjection(memory);
  const missing = `there is no new projection: epoch=${epoch}`;
  const atMs = processMs();
  const [exitedMs, installedMs] = await Promise.all([
    target === 'handover'
      ? tango.log.reconfigure({ sequencer: 'replace' }).then(() => atMs)
      : tango.kill(target).then(processMs),
    waitWhile(() => layoutStore.newestEpoch() <= epoch && missing, isLate).then(processMs),
  ]);
  await waitWhile(() => layoutStore.read(epoch + 1) === undefined && missing, isLate);
  return { atMs, exitedMs, installedMs, next: layoutStore.read(epoch + 1) as Projection };
}

/** Returns a function that returns true once `ms` have passed. */
export function deadline(ms = RECOVERY_MS_MAX): () => boolean {
  const endMs = processMs() + ms;
  return () => processMs() > endMs;
}

/** Waits as long as `reason` returns a reason to wait. Rejects with that reason once `isLate` is true. */
export async function waitWhile(
  reason: () => string | false | undefined,
  isLate = deadline(),
): Promise<void> {
  for (let text = reason(); text; text = reason()) {
    if (isLate()) throw new Error(`the wait timed out, because ${text}`);
    await setTimeout(POLL_MS);
  }
}

/** Returns the latest projection. Some threads may still be using an earlier one. */
export function latestProjection({ layoutStore }: LogMemory): Projection {
  const projection = layoutStore.latest();
  if (projection === undefined) throw new Error('the open log has no projection');
  return projection;
}

/** Returns the index of the actor's host thread, or -1 for NO_SEQUENCER. */
export function hostThreadOf(memory: LogMemory, actor: ActorId): number {
  return actor === NO_SEQUENCER ? -1 : memory.hosts.hostOf(hostIndexOf(actor));
}

/**
 * Returns a unit of the first chain that receives new entries. The unit shares its thread with neither the
 * sequencer nor another unit of that chain. Throws if there is no such unit.
 */
export function unitAloneOnItsThread(memory: LogMemory): UnitId {
  const { sequencer, ranges } = latestProjection(memory);
  const { chain } = ranges[ranges.length - 1].extents[0];
  const hosts = [sequencer, ...chain.map(unitActor)].map((actor) => hostThreadOf(memory, actor));
  const alone = chain.find((_, i) => hosts.filter((host) => host === hosts[1 + i]).length === 1);
  if (alone === undefined)
    throw new Error(
      `no storage unit is alone on its thread: hosts=${hosts.join(', ')}; increase actorThreads`,
    );
  return alone;
}

/** Describes what the log has not yet recovered, or returns undefined if it has fully recovered. */
function describeUnrecovered(memory: LogMemory): string | undefined {
  const { sequencer, sequencerSince } = latestProjection(memory);
  const short = describeShortChain(memory);
  if (short !== undefined) return short;
  if (sequencer !== NO_SEQUENCER && memory.sequencer.builtEpoch() < sequencerSince) {
    return `the sequencer of epoch ${sequencerSince} is not built`;
  }
  const { threads, sizes } = memory;
  for (let thread = 0; thread < sizes.actorThreads; thread++) {
    const serves = threads.state(thread) === ThreadState.ALIVE && threads.isServing(thread);
    if (!serves) return `actor thread ${thread} has no running replacement`;
  }
  return undefined;
}

/** Describes the first under-replicated chain, or returns undefined if there is none. */
export function describeShortChain(memory: LogMemory): string | undefined {
  const { sizes, sequencer } = memory;
  for (const { from, to, extents } of latestProjection(memory).ranges) {
    // Trimmed ranges are neither rebuilt nor read.
    if (to !== undefined && to <= sequencer.trimMark()) continue;
    const short = extents.find(({ chain }) => chain.length < sizes.replicas);
    if (short === undefined) continue;
    const where = `positions [${from}, ${to ?? 'the tail'})`;
    return `${where} have ${short.chain.length} replicas of ${sizes.replicas}`;
  }
  return undefined;
}

/** Resolves once the log has fully recovered. */
export function untilRecovered(memory: LogMemory, isLate = deadline()): Promise<void> {
  return waitWhile(() => describeUnrecovered(memory), isLate);
}
