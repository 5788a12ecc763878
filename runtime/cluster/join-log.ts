/** Joins a cluster's log on behalf of the owner, and adopts the sizes that all processes share. */
import { isDeepStrictEqual } from 'node:util';
import type { LogBuffers } from '../../actors/log-memory.ts';
import { invalid } from '../../common/arguments.ts';
import { assert } from '../../shared-memory/assert.ts';
import { firstIncarnation, processAfter } from '../../shared-memory/process-table.ts';
import { allocateLogBuffers } from '../options/log-allocation.ts';
import { checkOpenOptions, type LogOptions, type OpenOptions } from '../options/open-options.ts';
import { type ClusterOptions, joinCluster } from './etcd/etcd-log.ts';
import { checkEtcdOptions, type EtcdOptions } from './etcd/etcd-options.ts';
import type { ShapeCheck } from './etcd/prefix.ts';

/** What the gateway's thread needs to act for this process. Structured-cloneable. */
export interface ClusterMembership extends ClusterOptions {
  readonly process: number;
  /** True if the shared log has no limit, and this process applies its own `logBytes`. */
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
/** An entry and its metadata must fit into one etcd request. */
const ENTRY_BYTES_MAX = 1.4 * 1024 * 1024;

/** Throws if the options are invalid, or are not supported in a cluster. */
export function checkClustered(options: OpenOptions): void {
  checkEtcdOptions(checkCommonOptions(options).etcd);
}

/**
 * Joins the log, and allocates this process's memory for it. The options are validated, the abort signal is
 * checked and the memory is allocated BEFORE the log is created, upgraded or given a higher limit, so that
 * a failure in these steps leaves the log unchanged. After such a change the signal is ignored.
 */
export async function joinLog(options: OpenOptions): Promise<JoinedLog> {
  const { etcd, sessionTimeoutMs, ...local } = checkCommonOptions(options);
  const { replicas } = local;
  const localChains = local.storageUnits / replicas;
  const given = {
    ...options,
    chains: options.storageUnits === undefined ? undefined : localChains,
  };
  const initialShape = { ...local, chains: localChains };
  let { signal } = options;
  let prepared: { readonly sizes: OpenOptions; readonly buffers: LogBuffers } | undefined;
  const prepare: ShapeCheck = (
    { logBytes: limit, entryBytesMax, backpointers, chains = 1 },
    willChange,
  ) => {
    const logBytes = Math.min(limit, local.logBytes);
    const sizes = { logBytes, entryBytesMax, backpointers, storageUnits: chains * replicas };
    const checked = checkOpenOptions({ ...options, ...sizes, signal });
    // This callback runs again if the log changes. The memory is reused if the sizes are the same.
    if (!isDeepStrictEqual(prepared?.sizes, sizes)) {
      prepared = { sizes, buffers: allocateLogBuffers(checked) };
    }
    if (willChange) signal = undefined;
  };
  const { process, shape } = await joinCluster(
    { etcd, sessionTimeoutMs },
    initialShape,
    given,
    prepare,
  );
  assert(prepared !== undefined, 'a process that has joined has prepared its memory');
  return {
    cluster: { etcd, sessionTimeoutMs, process, hasOwnLimit: local.logBytes < shape.logBytes },
    options: { ...options, ...prepared.sizes, signal },
    buffers: prepared.buffers,
    firstIncarnation: firstIncarnation(processAfter(shape.processesBefore ?? 0, process)),
  };
}

/**
 * Validates all options except the contents of `etcd`. The etcd client validates those, and reads the
 * certificate files.
 */
function checkCommonOptions(options: OpenOptions): LogOptions & { readonly etcd: EtcdOptions } {
  const { etcd, ...others } = checkOpenOptions(options);
  const { sessionTimeoutMs, entryBytesMax } = others;
  if (etcd === undefined) throw invalid('etcd', etcd, 'an object');
  if (sessionTimeoutMs < SESSION_MS_MIN) {
    throw invalid('sessionTimeoutMs', sessionTimeoutMs, `at least ${SESSION_MS_MIN} with etcd`);
  }
  if (entryBytesMax > ENTRY_BYTES_MAX) {
    const bytesMax = Math.floor(ENTRY_BYTES_MAX);
    throw invalid('entryBytesMax', entryBytesMax, `at most ${bytesMax} with etcd`);
  }
  return { ...others, etcd };
}
