/** The size of a log and of its units, for the dashboard and the command line. */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { UnitStats } from '../stats/tango-stats.ts';

/** Sizes are sums over the chains, and count one replica. */
export interface LogSize {
  /** Of all positions that are not trimmed. */
  readonly bytes: number;
  /** What `logBytes` allows; undefined: there is no limit. */
  readonly limit: number | undefined;
  /** Whether the units hold only the newest positions, and a file holds the rest. */
  readonly hasWindow: boolean;
  readonly chunkBytes: number;
}

export function readLogSize(memory: LogMemory): LogSize {
  const { sizes, usage, sequencer } = memory;
  const limit = (usage.limit() * sizes.storageUnits) / sizes.replicas;
  return {
    bytes: usage.bytesSince(sequencer.trimMark()),
    limit: Number.isFinite(limit) ? limit : undefined,
    hasWindow: sizes.hasWindow === true,
    chunkBytes: memory.unit(0).chunks.chunkBytes,
  };
}

/**
 * The used share of a unit that holds its part of a log with a limit. For any other unit a share would be
 * misleading, so the result is the memory that it uses. Earlier versions send no `size`, and have a limit.
 */
export function unitUsage(
  { chunks, freeChunks }: UnitStats,
  size: LogSize | undefined,
): { readonly share: number } | { readonly bytes: number } {
  const hasShare = size === undefined || (size.limit !== undefined && !size.hasWindow);
  if (hasShare) return { share: 1 - freeChunks / chunks };
  return { bytes: (chunks - freeChunks) * size.chunkBytes };
}
