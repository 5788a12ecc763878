/** The size of a log and of its units, for the dashboard and the command line. */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { UnitStats } from '../stats/tango-stats.ts';

/** `bytes` and `limit` are summed over all chains, and count one replica. */
export interface LogSize {
  /** The approximate size of all untrimmed positions. */
  readonly bytes: number;
  /** The size that `logBytes` allows, or undefined if there is no limit. */
  readonly limit: number | undefined;
  /** Whether the units hold only the newest positions, and a file holds the rest. */
  readonly hasWindow: boolean;
  /** The size of one chunk, the block in which a unit allocates memory for entries. */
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
 * Returns the fraction of a unit that is in use, if the log has a limit and is not on disk. In any other
 * log, that fraction does not show how full the log is, so this returns the bytes in use.
 */
export function unitUsage(
  { chunks, freeChunks }: UnitStats,
  size: LogSize,
): { readonly share: number } | { readonly bytes: number } {
  if (size.limit !== undefined && !size.hasWindow) return { share: 1 - freeChunks / chunks };
  return { bytes: (chunks - freeChunks) * size.chunkBytes };
}
