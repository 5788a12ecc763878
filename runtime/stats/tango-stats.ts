/** The types of `tango.stats()`, and the functions that read the statistics from shared memory. */

import { inspect } from 'node:util';
import type { LogMemory } from '../../actors/log-memory.ts';
import { Counter, THREAD_COUNTERS, type ThreadCounter } from '../../actors/thread-counters.ts';
import { JournalStat } from '../../shared-memory/journal-stats.ts';
import { type ProcessTable, processOf } from '../../shared-memory/process-table.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { LogClient } from '../log/log-client.ts';
import { dataBytesMax } from '../objects/compaction/space-budget.ts';
import type { Recovered } from '../store/disk-store.ts';
import type { ProcessStats } from '../store/locks/process-files.ts';
import type { StateSizes } from './state-sizes.ts';

/** The statistics that {@link Tango.stats} returns. See docs/operations/metrics.md. */
export interface TangoStats {
  /**
   * The state of the log:
   *
   * - `tail`: The next free position.
   * - `decidedMark`: Every position below this mark holds data or junk, or has been trimmed.
   * - `epoch`: The epoch of the current {@link Projection}.
   * - `streams`: The number of streams that the sequencer knows of.
   * - `units`: The {@link UnitStats} of each storage unit.
   */
  readonly log: {
    /** The next position to be granted. */
    readonly tail: number;
    /** Every position below this mark is decided: it holds data or junk, or has been trimmed. */
    readonly decidedMark: number;
    /** The epoch of the current projection. */
    readonly epoch: number;
    /** The number of streams that the sequencer knows of. */
    readonly streams: number;
    /** The usage of each storage unit. */
    readonly units: readonly UnitStats[];
  };
  /** The counters of this thread, since it opened or attached to the log. */
  readonly thread: Readonly<Record<ThreadCounter, number>>;
  /**
   * The counters summed over all threads of this process, past and present. They are current even for a
   * thread that is blocked or was killed.
   */
  readonly all: Readonly<Record<ThreadCounter, number>>;
  /**
   * The encoded size of all objects in bytes, which is not their size on the heap. `used` is their size at
   * the latest measurement, without history. `limit` is the approximate size at which changes that add data
   * begin to fail with `ERR_LOG_FULL` or `ERR_DISK_FULL`. The first read of this field blocks for up to 100
   * ms, and starts measuring the objects in the background.
   */
  readonly memory: { readonly used: number; readonly limit: number };
  /** The same values as {@link memory}, under the names `bytes` and `bytesMax`. */
  readonly states: StatesStats;
  /**
   * The progress of this thread's objects. They reflect every entry below `position`, and `objects` is the
   * number of objects that are open in this thread.
   */
  readonly views: {
    /** The views reflect every entry below this position. */
    readonly position: number;
    /** The number of objects that are open. */
    readonly objects: number;
  };
  /** The number of this thread's log operations that are in progress. */
  readonly busy: number;
  /** The number of attached threads in this process, including the thread that opened the log. */
  readonly attached: number;
  /** The statistics of the store, or `undefined` if the log is not on disk. */
  readonly disk: DiskStats | undefined;
  /** The statistics of the cluster, or `undefined` if the log is not in etcd. */
  readonly cluster: ClusterStats | undefined;
  /**
   * The processes that have the store open, including this one, in the order in which they opened it. It is
   * `undefined` unless the log was opened with `processes: true`.
   */
  readonly processes?: readonly ProcessStats[] | undefined;
  /**
   * When a step of an incremental backup last succeeded, in milliseconds since the epoch, or `undefined` if
   * none has since the log was opened. An idle step counts. It covers all threads, and with `processes: true`
   * all processes that have the store open. See docs/operations/backups.md.
   */
  readonly backupStepAt?: number | undefined;
}

/** The encoded size of all objects: `tango.stats().states`. */
export interface StatesStats {
  readonly bytes: number;
  /** The approximate size at which changes that add data begin to fail. */
  readonly bytesMax: number;
}

/** The statistics of a log in etcd: `tango.stats().cluster`. */
export interface ClusterStats {
  /** The number that identifies this process among the processes that share the log. */
  readonly process: number;
  /** The number of processes that have the log open, as far as this process knows. */
  readonly processes: number;
  /** Whether this process has been out of contact with etcd for so long that it may have lost its locks. */
  readonly isCutOff: boolean;
}

/** The statistics of a log on disk: `tango.stats().disk`. */
export interface DiskStats {
  /** The number of positions that are in the log but not yet durable. */
  readonly behind: number;
  /** The number of syncs with which this process has made batches durable since it opened the log. */
  readonly syncs: number;
  /**
   * The bytes that this process has written and synced since it opened the log. With `processes: true`, they
   * are counted when they are written.
   */
  readonly bytes: number;
  /**
   * The longest time that writing and syncing one batch has taken, in milliseconds. With `processes: true`,
   * only the sync is timed, and it may cover many batches.
   */
  readonly slowestSyncMs: number;
  /** The size of the store's file in bytes. */
  readonly fileBytes: number;
  /**
   * The result of opening the store: the number of untrimmed `positions` in it, the `cutBytes` discarded from
   * an unfinished write, and the time in `ms`. It is `undefined` in attached threads.
   */
  readonly recovered: Recovered | undefined;
}

/** The usage of one storage unit: an element of `tango.stats().log.units`. */
export interface UnitStats {
  /** The id of the storage unit. */
  readonly unit: number;
  /** One past the highest address that has been written. An address is the unit's own index of an entry. */
  readonly writtenLimit: number;
  /** The address below which the unit has dropped all entries. */
  readonly watermark: number;
  /** The number of memory chunks that the unit may use for entries. */
  readonly chunks: number;
  /** The number of those chunks that are free. */
  readonly freeChunks: number;
}

/**
 * Adds `memory` and `states` as getters. Measuring the states takes time, so a program that reads only the
 * other statistics must not start it.
 */
export function withMemory(
  others: Omit<TangoStats, 'memory' | 'states'>,
  client: LogClient,
  sizes: StateSizes,
): TangoStats {
  const { latest } = sizes;
  const appends = client.counters.get(Counter.APPENDS);
  const limit = dataBytesMax(client);
  let used: number | undefined;
  const read = (): number => {
    if (used !== undefined) return used;
    // The getter may run long after stats() returned, for example to compare two results. If this thread has
    // appended in between, report the size that was known when stats() was called.
    const hasChanged = client.counters.get(Counter.APPENDS) !== appends;
    const current = sizes.readSync();
    used = (hasChanged ? latest : current).used;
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
  const { sequencer, journalStats } = memory;
  return {
    behind: Math.max(0, sequencer.tail() - sequencer.durableMark()),
    syncs: journalStats[JournalStat.SYNCS],
    bytes: journalStats[JournalStat.BYTES],
    slowestSyncMs: journalStats[JournalStat.SLOWEST_MS],
    fileBytes: journalStats[JournalStat.FILE_BYTES],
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

/** Counts the attached threads, including the owner, for which `counts` returns true. */
export function countAttached(
  { threads, sizes }: LogMemory,
  counts: (thread: ThreadIndex) => boolean = () => true,
): number {
  let attached = 0;
  for (let thread = sizes.actorThreads; thread < threads.count; thread++) {
    if (threads.state(thread) === ThreadState.ALIVE && counts(thread)) attached++;
  }
  return attached;
}

/** Returns how much each counter has increased from `before` to `after`. */
export function difference(
  after: Readonly<Record<ThreadCounter, number>>,
  before: Readonly<Record<ThreadCounter, number>>,
): Record<ThreadCounter, number> {
  const result = { ...after };
  for (const name of THREAD_COUNTERS) result[name] -= before[name];
  return result;
}

export function clusterStats({ threads }: LogMemory, processes: ProcessTable): ClusterStats {
  return {
    process: processOf(threads.lastIncarnation()),
    processes: processes.count(),
    isCutOff: processes.isCutOff(),
  };
}
