/**
 * The backend of a log that several processes share through an etcd cluster. Threads send their entries to
 * the gateway, on the backend thread. The gateway appends them to etcd, and places the entries of all
 * processes in shared memory in etcd's order. An entry in memory is therefore already durable, and there is
 * nothing to flush. The gateway and the etcd client are in runtime/cluster/, which is loaded on demand.
 */
import type { LogMemory } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import {
  firstIncarnation,
  type ProcessTable,
  processAfter,
  processOf,
} from '../../shared-memory/process-table.ts';
import type { JoinedLog } from '../cluster/join-log.ts';
import type { ClientTimes } from '../log/client-options.ts';
import { checkOpenOptions, type OpenOptions } from '../options/open-options.ts';
import { clusterStats } from '../stats/tango-stats.ts';
import type { Backend, BackendClient, BackendStats, SharedBackend } from './backend.ts';
import { MemoryBackend, MemoryBackendClient } from './memory-backend.ts';

/** Joins the log under the prefix that `given.etcd` names, and creates the log if there is none. */
export async function openEtcd(given: OpenOptions): Promise<Backend> {
  const { joinLog } = await import('../cluster/join-log.ts');
  return new EtcdBackend(await joinLog(given));
}

/** The gateway opens and closes the connection to etcd, so the owner has nothing to release. */
class EtcdBackend extends MemoryBackend {
  override readonly startsEmpty = false;
  readonly #joined: JoinedLog;

  constructor(joined: JoinedLog) {
    super(joined.options, checkOpenOptions(joined.options), joined.buffers);
    this.#joined = joined;
  }

  override get times(): ClientTimes {
    return { ...super.times, clusterMs: this.#joined.cluster.etcd.timeoutMs };
  }

  /** Loads no entries: the gateway reads them from etcd later, before its thread reports that it is ready. */
  override async load(): Promise<void> {
    // Any process may call `log.append`. A search for such entries reads only memory.
    this.memory.usage.raiseAppendedEnd();
    this.memory.threads.setLastIncarnation(this.#joined.firstIncarnation);
  }

  override share(): SharedBackend {
    return {
      forBackendThread: { kind: 'etcd', cluster: this.#joined.cluster },
      forAttachedThreads: { backend: 'etcd', waitsForDisk: false },
    };
  }

  override connect(): Promise<BackendClient> {
    return connectToEtcd(this.memory);
  }

  override async beginMigration(): Promise<never> {
    throw new TangoError('ERR_UNSUPPORTED', 'cannot migrate a log that is already in etcd');
  }
}

export async function connectToEtcd(memory: LogMemory): Promise<BackendClient> {
  const { gatewayOf } = await import('../cluster/gateway-calls.ts');
  return new EtcdBackendClient(memory, { upstream: gatewayOf });
}

class EtcdBackendClient extends MemoryBackendClient {
  override stats(): BackendStats {
    return { ...super.stats(), cluster: clusterStats(this.memory, this.#processes) };
  }

  /**
   * Each process has its own range of incarnations, so this returns the start of the range after the highest
   * known process. `writtenBy` covers a process that joined and left while this process was cut off from
   * etcd.
   */
  override incarnationsUsed(writtenBy: number): number {
    const highest = Math.max(this.#processes.highest(), processOf(writtenBy));
    return firstIncarnation(processAfter(highest, 1));
  }

  get #processes(): ProcessTable {
    const { processes } = this.memory;
    assert(processes !== undefined, 'a log in etcd must have a process table');
    return processes;
  }
}
