/**
 * Inspects a log's shared memory to find which thread hosts an actor, and whether the log has fully recovered
 * from a fault.
 */
import { setTimeout } from 'node:timers/promises';
import { hostIndexOf, type UnitId, unitActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ActorId } from '../../actors/message.ts';
import { NO_SEQUENCER, type Projection } from '../../actors/projection.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';

const POLL_MS = 2;
/** How long untilDecided() waits before it rejects. */
const DECIDED_MS_MAX = 10_000;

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
    throw new Error(`no unit is alone on its thread: hosts=${hosts.join(', ')}`);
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

/**
 * Resolves once the log has fully recovered. If `isLate` returns true first, rejects with what is missing.
 */
export async function untilRecovered(memory: LogMemory, isLate: () => boolean): Promise<void> {
  for (;;) {
    const missing = describeUnrecovered(memory);
    if (missing === undefined) return;
    if (isLate()) throw new Error(`the log did not recover in time: ${missing}`);
    await setTimeout(POLL_MS);
  }
}

/**
 * Resolves once the decided mark reaches the current tail. The hole filler, which advances that mark, lags
 * behind a fast load.
 */
export async function untilDecided({ sequencer }: LogMemory): Promise<void> {
  const tail = sequencer.tail();
  const deadlineMs = performance.now() + DECIDED_MS_MAX;
  while (sequencer.decidedMark() < tail) {
    if (performance.now() > deadlineMs)
      throw new Error(`timed out waiting for the decided mark: tail=${tail}`);
    await setTimeout(POLL_MS);
  }
}
