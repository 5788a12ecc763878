/** The figures that `tango.stats()` has, and where they come from. */

import { inspect } from 'node:util';
import type { LogMemory } from '../../actors/log-memory.ts';
import { THREAD_COUNTERS, type ThreadCounter } from '../../actors/thread-counters.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import { type ProcessTable, processOf } from '../../shared-memory/process-table.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { Recovered } from '../journal/disk-store.ts';
import type { LogClient } from '../log/log-client.ts';
import { dataBytesMax } from '../objects/checkpoints/data-limit.ts';
import type { StateSizes } from './state-sizes.ts';

/** Counters of the log; those of the thread start at its attachment. */
export interface TangoStats {
  readonly log: {
    /** Next position to be granted. */
    readonly tail: number;
    /** Every position below it is decided. */
    readonly decidedMark: number;
    readonly epoch: number;
    readonly streams: number;
    /** Per storage unit: addresses written, trimmed, and chunks of entry bytes free now. */
    readonly units: readonly UnitStats[];
  };
  /** Of this thread, up to date. */
  readonly thread: Readonly<Record<ThreadCounter, number>>;
  /** Summed over all threads that ever were. */
  readonly all: Readonly<Record<ThreadCounter, number>>;
  /**
   * Bytes of all states, and where ERR_LOG_FULL begins. Reading it starts measuring:
   * docs/operations/metrics.md.
   */
  readonly memory: { readonly used: number; readonly limit: number };
  /** The same as `memory`. */
  readonly states: StatesStats;
  /** Of this thread. */
  readonly views: {
    /** Every entry below it is in the views. */
    readonly position: number;
    /** Objects that are open. */
    readonly objects: number;
  };
  /** Operations of this thread under way. */
  readonly busy: number;
  /** Threads attached to the log now, the owner included. */
  readonly attached: number;
  /** Of a log that is kept on disk. */
  readonly disk: DiskStats | undefined;
  /** Of a log that processes share. */
  readonly cluster: ClusterStats | undefined;
}

/** How much of the log the states of all objects take up. */
export interface StatesStats {
  readonly bytes: number;
  /** For more there may be no room: ERR_LOG_FULL. */
  readonly bytesMax: number;
}

export interface ClusterStats {
  /** The number of this process there. */
  readonly process: number;
  /** How many processes have the log, as far as this one knows. */
  readonly processes: number;
  /** The cluster has not heard of this process for so long that it may have lost its locks. */
  readonly isCutOff: boolean;
}

export interface DiskStats {
  /** Positions in the log that the disk does not have yet. */
  readonly behind: number;
  /** Times the disk was waited for, and bytes written, since the log was opened. */
  readonly syncs: number;
  readonly bytes: number;
  /** The longest that a write and its sync have taken. */
  readonly slowestSyncMs: number;
  /** Size of the store's file. */
  readonly fileBytes: number;
  /** What opening the store took; the owner's. */
  readonly recovered: Recovered | undefined;
}

export interface UnitStats {
  readonly unit: number;
  readonly writtenLimit: number;
  readonly watermark: number;
  readonly chunks: number;
  readonly freeChunks: number;
}

/**
 * Adds `memory` and `states` as getters. Measuring the states takes time, so a program that reads only the
 * other figures must not start it.
 */
export function withMemory(
  others: Omit<TangoStats, 'memory' | 'states'>,
  client: LogClient,
  sizes: StateSizes,
): TangoStats {
  const { latest } = sizes;
  const { appends } = client.counters;
  const limit = dataBytesMax(client);
  let used: number | undefined;
  const read = (): number => {
    if (used !== undefined) return used;
    // Stats that were saved for a comparison must not include what this thread has changed since.
    const hasChanged = client.counters.appends !== appends;
    const now = sizes.readSync();
    used = (hasChanged ? latest : now).used;
    return used;
  };
  const stats: TangoStats = {
    ...others,
    get memory() {
      return { used: read(), limit };
    },
    get states() {
      return { bytes: read(), bytesMax: limit };
    },
  };
  return Object.defineProperty(stats, inspect.custom, { value: () => ({ ...stats }) });
}

export function diskStats(memory: LogMemory, recovered: Recovered | undefined): DiskStats {
  const { sequencer, journalFigures } = memory;
  return {
    behind: Math.max(0, sequencer.tail() - sequencer.durableMark()),
    syncs: journalFigures[Figure.SYNCS],
    bytes: journalFigures[Figure.BYTES],
    slowestSyncMs: journalFigures[Figure.SLOWEST_MS],
    fileBytes: journalFigures[Figure.FILE_BYTES],
    recovered,
  };
}

export function unitStats(memory: LogMemory, unit: number): UnitStats {
  const { slots, chunks } = memory.unit(unit);
  const count = Math.min(chunks.count, Math.ceil(memory.usage.limit() / chunks.chunkBytes));
  return {
    unit,
    writtenLimit: slots.writtenLimit(),
    watermark: slots.watermark(),
    chunks: count,
    freeChunks: Math.max(0, count - (chunks.count - chunks.freeCount())),
  };
}

/** Threads that are attached now, the owner included; or those of them that `counts`. */
export function attachedTo(
  { threads, sizes }: LogMemory,
  counts: (thread: ThreadIndex) => boolean = () => true,
): number {
  let attached = 0;
  for (let thread = sizes.actorThreads; thread < threads.count; thread++) {
    if (threads.state(thread) === ThreadState.ALIVE && counts(thread)) attached++;
  }
  return attached;
}

export function difference(
  now: Readonly<Record<ThreadCounter, number>>,
  before: Readonly<Record<ThreadCounter, number>>,
): Record<ThreadCounter, number> {
  const result = { ...now };
  for (const name of THREAD_COUNTERS) result[name] -= before[name];
  return result;
}

export function clusterStats({ threads }: LogMemory, processes: ProcessTable): ClusterStats {
  return {
    process: processOf(threads.numbered()),
    processes: processes.count(),
    isCutOff: processes.isCutOff(),
  };
}
