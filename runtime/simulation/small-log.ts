/** Allocates the memory of a log for deterministic tests: a few dozen entries, and no mailboxes. */

import { HOST_TABLE_LENGTH, sequencerActor } from '../../actors/actor-ids.ts';
import { type LogBuffers, LogMemory } from '../../actors/log-memory.ts';
import { applyPlacement, hostingThreads, placeActors } from '../../actors/placement.ts';
import { firstProjection, NO_SEQUENCER } from '../../actors/projection.ts';
import { THREAD_COUNTERS } from '../../actors/thread-counters.ts';
import { allocateCounters } from '../../shared-memory/counters.ts';
import { streamHeaderWords } from '../../shared-memory/entry-layout.ts';
import { allocateFileUsage } from '../../shared-memory/file-usage.ts';
import { allocateHostTable } from '../../shared-memory/host-table.ts';
import { allocateUsage } from '../../shared-memory/log-usage.ts';
import { allocateProcessTable } from '../../shared-memory/process-table.ts';
import { allocateSequencer } from '../../shared-memory/sequencer-memory.ts';
import { allocateStoreProgress } from '../../shared-memory/store-progress.ts';
import { allocateThreadTable } from '../../shared-memory/thread-table.ts';
import { allocateUnit } from '../../shared-memory/unit-memory.ts';
import { allocateViewTable } from '../../shared-memory/view-table.ts';
import { LONG_BYTES } from '../../shared-memory/words.ts';
import { allocateRegisters } from '../../shared-memory/write-once-registers.ts';

export interface SmallSizes {
  readonly storageUnits: number;
  readonly spareUnits: number;
  readonly replicas: number;
  readonly actorThreads: number;
  readonly attachMax: number;
  /** K, the number of backpointers per stream in an entry. */
  readonly backpointers: number;
  /** The number of addresses that a storage unit holds at once. Must be a power of two. */
  readonly slots: number;
  readonly chunks: number;
  readonly chunkBytes: number;
  /** The log's size limit. Defaults to no limit, so that the units themselves fill up. */
  readonly logBytes: number;
  /** The number of commit verdicts to retain. Defaults to 0. */
  readonly verdicts: number;
  /** Whether the log is on disk, in which case one actor thread runs the journal. */
  readonly isKept: boolean;
  /** Whether other processes may share the log's store. Needs `isKept`. */
  readonly isShared: boolean;
  readonly hasSequencer: boolean;
  /** Explorers set these low, because they copy the memory at each step. */
  readonly epochsMax: number;
  readonly streamsMax: number;
}

export type GivenSizes = Partial<SmallSizes> &
  Pick<SmallSizes, 'storageUnits' | 'replicas' | 'actorThreads' | 'attachMax'>;

/** Small, so that chunks are reused often. */
const CHUNK_BYTES = 256;
const STREAMS_MAX = 24;
/** Small, so that the ring of grants often wraps around before a thread has read it. */
const GRANTS_RETAINED = 32;
const USAGE_SAMPLES = 1024;
const EPOCHS_MAX = 512;
const PROJECTION_BYTES = 1024;

/** Creates a log in its first epoch with no threads claimed. The caller must still load an on-disk log. */
export function smallLog(sizes: GivenSizes): { buffers: LogBuffers; memory: LogMemory } {
  const { storageUnits, replicas, hasSequencer = true, isKept } = sizes;
  const buffers = smallBuffers(sizes);
  const memory = new LogMemory(buffers);
  memory.usage.setLimit(memory.sizes.logBytes);
  const sequencer = hasSequencer ? sequencerActor(0) : NO_SEQUENCER;
  memory.layoutStore.propose(firstProjection(storageUnits, replicas, sequencer));
  if (hasSequencer && !isKept) memory.sequencer.setBuilt(1);
  applyPlacement(memory.hosts, placeActors(hostingThreads(memory.sizes), storageUnits));
  return { buffers, memory };
}

function smallBuffers(sizes: GivenSizes): LogBuffers {
  const { epochsMax = EPOCHS_MAX, streamsMax = STREAMS_MAX } = sizes;
  const { backpointers = 4, slots = 64, chunks = 64, spareUnits = 0, storageUnits } = sizes;
  const { chunkBytes = CHUNK_BYTES, verdicts = 0, isKept = false, logBytes = Infinity } = sizes;
  const unit = {
    streamHeaderWords: streamHeaderWords(backpointers),
    slotCount: slots,
    chunkBytes,
    chunkCount: chunks,
  };
  const threads = sizes.actorThreads + sizes.attachMax;
  const counters = allocateCounters(THREAD_COUNTERS, threads);
  return {
    sizes: {
      storageUnits,
      spareUnits,
      replicas: sizes.replicas,
      logBytes,
      hasWindow: isKept,
      entryBytesMax: chunkBytes / 2,
      backpointers,
      actorThreads: sizes.actorThreads,
      attachMax: sizes.attachMax,
      isKept,
      ...(sizes.isShared && { isShared: true }),
    },
    units: Array.from({ length: storageUnits + spareUnits }, () => allocateUnit(unit)),
    sequencer: allocateSequencer({
      backpointers,
      streamsMax,
      grantRingLength: GRANTS_RETAINED,
    }),
    layoutStore: allocateRegisters(epochsMax, epochsMax * PROJECTION_BYTES),
    threads: allocateThreadTable(threads),
    homes: allocateHostTable(HOST_TABLE_LENGTH),
    mailboxes: new SharedArrayBuffer(8),
    counters,
    views: allocateViewTable(threads),
    fileUsage: allocateFileUsage(threads),
    usage: allocateUsage(Math.min(logBytes, chunks * chunkBytes), 0, USAGE_SAMPLES),
    verdicts: new SharedArrayBuffer(verdicts * LONG_BYTES),
    ...(sizes.isShared && {
      processes: allocateProcessTable(),
      storeProgress: allocateStoreProgress(),
    }),
  };
}
