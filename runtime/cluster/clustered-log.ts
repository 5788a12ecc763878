/** The owner's side of a log that follows a cluster's: joins the cluster, and takes the sizes of all. */
import { isDeepStrictEqual } from 'node:util';
import type { LogBuffers } from '../../actors/log-memory.ts';
import { invalid } from '../../common/arguments.ts';
import { assert } from '../../shared-memory/assert.ts';
import { firstIncarnation, processAfter } from '../../shared-memory/process-table.ts';
import { allocateOrAdvise } from '../options/log-allocation.ts';
import { checkOpenOptions, type LogOptions, type OpenOptions } from '../options/open-options.ts';
import { type ClusterOptions, joinCluster } from './etcd/etcd-log.ts';
import { checkEtcdOptions, type EtcdOptions } from './etcd/etcd-options.ts';
import type { ShapeCheck } from './etcd/prefix.ts';

/** Structured-cloneable: what the gateway's thread needs to speak for this process. */
export interface ClusterMembership extends ClusterOptions {
  readonly process: number;
  /** The log has no limit, and this process applies its own `logBytes`. */
  readonly hasOwnLimit?: boolean;
}

export interface JoinedLog {
  readonly cluster: ClusterMembership;
  /** The caller's options, with the sizes of the shared log. */
  readonly options: OpenOptions;
  /** This process's shared memory, allocated for those sizes. */
  readonly buffers: LogBuffers;
  /** The start of the range of thread incarnations that belongs to this process. */
  readonly firstIncarnation: number;
}

const SESSION_MS_MIN = 1000;
/** It has to fit a request of etcd with what belongs to it. */
const ENTRY_BYTES_MAX = 1.4 * 1024 * 1024;

/** Throws what is wrong with the options, or not possible in a cluster. */
export function checkClustered(options: OpenOptions): void {
  checkEtcdOptions(checkUsual(options).etcd);
}

/**
 * The result is what openWith() needs. Options, memory and the signal are checked BEFORE the log is created,
 * upgraded or given a higher limit, so that a refusal leaves etcd as it was. After such a change the signal
 * no longer counts.
 */
export async function joinLog(options: OpenOptions): Promise<JoinedLog> {
  const { etcd, sessionTimeoutMs, ...usual } = checkUsual(options);
  const { replicas } = usual;
  const own = usual.storageUnits / replicas;
  const given = { ...options, chains: options.storageUnits === undefined ? undefined : own };
  const first = { ...usual, chains: own };
  let { signal } = options;
  let prepared: { readonly sizes: OpenOptions; readonly buffers: LogBuffers } | undefined;
  const prepare: ShapeCheck = (
    { logBytes: limit, entryBytesMax, backpointers, chains = 1 },
    willChange,
  ) => {
    const logBytes = Math.min(limit, usual.logBytes);
    const sizes = { logBytes, entryBytesMax, backpointers, storageUnits: chains * replicas };
    const checked = checkOpenOptions({ ...options, ...sizes, signal });
    // It is called again if another process was faster.
    if (!isDeepStrictEqual(prepared?.sizes, sizes)) {
      prepared = { sizes, buffers: allocateOrAdvise(checked) };
    }
    if (willChange) signal = undefined;
  };
  const { process, shape } = await joinCluster({ etcd, sessionTimeoutMs }, first, given, prepare);
  assert(prepared !== undefined, 'a process that has joined has prepared its memory');
  return {
    cluster: { etcd, sessionTimeoutMs, process, hasOwnLimit: usual.logBytes < shape.logBytes },
    options: { ...options, ...prepared.sizes, signal },
    buffers: prepared.buffers,
    firstIncarnation: firstIncarnation(processAfter(shape.processesBefore ?? 0, process)),
  };
}

/** All but what is in `etcd`: the code that calls etcd checks that, and reads its certificates. */
function checkUsual(options: OpenOptions): LogOptions & { readonly etcd: EtcdOptions } {
  const { etcd, ...others } = checkOpenOptions(options);
  const { sessionTimeoutMs, entryBytesMax } = others;
  if (etcd === undefined) throw invalid('etcd', etcd, 'an object');
  if (sessionTimeoutMs < SESSION_MS_MIN) {
    throw invalid('sessionTimeoutMs', sessionTimeoutMs, `at least ${SESSION_MS_MIN} with etcd`);
  }
  if (entryBytesMax > ENTRY_BYTES_MAX) {
    const most = Math.floor(ENTRY_BYTES_MAX);
    throw invalid('entryBytesMax', entryBytesMax, `at most ${most} with etcd`);
  }
  return { ...others, etcd };
}
