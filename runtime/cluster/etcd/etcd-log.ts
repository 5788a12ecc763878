/** Implements ClusterLog with an etcd cluster. runtime/cluster/README.md describes the protocol. */

import { Conditions } from '../../../actors/conditions.ts';
import { TangoError } from '../../../common/tango-error.ts';
import type { Position } from '../../log/log-entry.ts';
import { closedError } from '../../log/open-state.ts';
import type { ClusterListener, ClusterLog, ClusterShape, OwnBatch } from '../cluster-log.ts';
import { Appender } from './appender.ts';
import type { LogEnd } from './catch-up.ts';
import { CopiedLog } from './copied-log.ts';
import { EtcdClient } from './etcd-client.ts';
import { EtcdFailure, leaseExpiredFailure } from './etcd-failure.ts';
import { checkEtcdOptions, type EtcdOptions } from './etcd-options.ts';
import { EtcdWatcher } from './etcd-watcher.ts';
import { FORMAT } from './log-keys.ts';
import { Membership, reserveProcessNumber } from './membership.ts';
import {
  checkVersion,
  type GivenOptions,
  openPrefix,
  readMeta,
  type ShapeCheck,
} from './prefix.ts';
import { Trimmer } from './trimmer.ts';

/** By default etcd accepts requests of up to 1.5 MiB. Part of that is left for keys and comparisons. */
const BATCH_BYTES_MAX = 1.5 * 1024 * 1024 - 64 * 1024;
/** How long close() waits for the appends in flight. */
const CLOSE_MS = 1000;
/** How long a failed migration tries to delete its partial copy. */
const DISCARD_TIMEOUT_MS = 1000;

export interface ClusterOptions {
  readonly etcd: EtcdOptions;
  /**
   * A process is considered dead if etcd has not heard from it for this long. etcd rounds the value up to
   * whole seconds, and to at least 2 s by default.
   */
  readonly sessionTimeoutMs: number;
}

export interface Joined {
  /** The process number, to pass to openClusterLog() in any thread. It is reserved for `sessionTimeoutMs`. */
  readonly process: number;
  readonly shape: ClusterShape;
}

/**
 * Joins the log and reserves a process number. If there is no log yet, creates one with the sizes in
 * `initialShape`. See openPrefix() for how `given` is applied to an existing log.
 */
export function joinCluster(
  { etcd, sessionTimeoutMs }: ClusterOptions,
  initialShape: ClusterShape,
  given: GivenOptions = initialShape,
  check: ShapeCheck = () => {},
): Promise<Joined> {
  return withClient(etcd, async (client) => {
    await checkVersion(client);
    const shape = await openPrefix(client, initialShape, given, check);
    const process = await reserveProcessNumber(client, sessionTimeoutMs);
    client.close();
    return { process, shape };
  });
}

/** Opens the log as the process that joinCluster() has registered, and takes over its lease. */
export function openClusterLog(
  { etcd, sessionTimeoutMs }: ClusterOptions,
  process: number,
): Promise<ClusterLog> {
  return withClient(etcd, async (client) => {
    const meta = await readMeta(client);
    if (meta === undefined) throw new EtcdFailure('refused', 'the log was deleted from etcd');
    if (meta.format < FORMAT) {
      throw new EtcdFailure(
        'refused',
        'etcd was restored to a log of an earlier format; open the log again',
      );
    }
    await checkVersion(client);
    const membership = await Membership.resume(client, sessionTimeoutMs, process);
    return new EtcdLog(client, meta.shape, membership);
  });
}

/**
 * Copies a log into etcd, unless it has already been copied. `copy` appends the batches and completes the
 * copy. See CopiedLog.complete() for what a rejection guarantees.
 */
export function copyLog(
  etcd: EtcdOptions,
  name: string,
  copy: (log: CopiedLog) => Promise<void>,
): Promise<void> {
  return withClient(etcd, async (client) => {
    let log: CopiedLog | undefined;
    try {
      log = await CopiedLog.begin(client, name);
      if (log !== undefined) await copy(log);
    } catch (error) {
      // The partial copy is useless, and would keep a new log from being created under the prefix.
      await log?.discard({ timeoutMs: DISCARD_TIMEOUT_MS }).catch(() => {});
      if (!(error instanceof EtcdFailure) || error.outcome !== 'unknown') throw error;
      const text = `the log was not migrated because etcd did not respond in time: ${error.message}`;
      throw new TangoError('ERR_TIMEOUT', text, { cause: error });
    }
    client.close();
  });
}

/** Calls `use` with a new client. If `use` fails, the client is closed here. Otherwise `use` owns it. */
async function withClient<T>(
  etcd: EtcdOptions,
  use: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  const client = new EtcdClient(checkEtcdOptions(etcd));
  return use(client).catch((error: unknown) => {
    client.close();
    return rethrow(error);
  });
}

class EtcdLog implements ClusterLog {
  readonly shape: ClusterShape;
  readonly process: number;
  readonly batchBytesMax = BATCH_BYTES_MAX;
  readonly #client: EtcdClient;
  readonly #membership: Membership;
  readonly #watcher: EtcdWatcher;
  readonly #appender: Appender;
  readonly #trimmer: Trimmer;
  readonly #marks: SharedRead<LogEnd>;
  readonly #appends = new Set<Promise<unknown>>();
  #closing: Promise<void> | undefined;

  constructor(client: EtcdClient, shape: ClusterShape, membership: Membership) {
    this.shape = shape;
    this.process = membership.process;
    this.#client = client;
    this.#membership = membership;
    this.#watcher = new EtcdWatcher(client, {
      onProcesses: (alive, revision) => membership.onProcesses(alive, revision),
      ended: () => void this.close(),
    });
    this.#appender = new Appender(client, this.#watcher, membership);
    this.#trimmer = new Trimmer(client, this.#watcher);
    this.#marks = new SharedRead(() => this.#watcher.readMark({}), client.timeoutMs);
  }

  follow(listener: ClusterListener, from: Position = 0): Promise<Position> {
    this.#membership.start({
      aliveUntil: (untilMs) => listener.aliveUntil(untilMs),
      waitForLastChanges: async () => {
        const mark = await this.#watcher.readMark({ keepsAlive: false });
        await this.#watcher.reach(mark, this.#client.timeoutMs, false);
      },
      leaseExpired: () => {
        // Every successful append of this process has been delivered, unless it was trimmed first
        // (`mayBeSkipped`). The remaining appends can no longer take effect.
        const { expected } = this.#watcher;
        for (const append of expected.values())
          append.end(leaseExpiredFailure(append.mayBeSkipped));
        expected.clear();
        listener.leaseExpired();
      },
    });
    this.#watcher.start(listener, from);
    return this.sync();
  }

  append(entries: number, bytes: Uint8Array, own: OwnBatch): Promise<Position> {
    return this.#call(() => {
      const append = this.#appender.append(entries, bytes, own);
      this.#appends.add(append);
      return append.finally(() => this.#appends.delete(append));
    });
  }

  async sync(): Promise<Position> {
    await this.#call(async () => this.#reach(await this.#marks.read()));
    return this.#watcher.position;
  }

  /**
   * Waits until the watcher has reached the mark. Times out only if the watcher makes no progress for a
   * whole timeout, so there is no limit on the total time to read a long log.
   */
  async #reach(mark: LogEnd): Promise<void> {
    for (;;) {
      const { position } = this.#watcher;
      try {
        return await this.#watcher.reach(mark, this.#client.timeoutMs);
      } catch (error) {
        if (!(error instanceof EtcdFailure) || this.#watcher.position === position) throw error;
      }
    }
  }

  publish(text: string): Promise<void> {
    return this.#call(() => this.#membership.publish(text));
  }

  trim(position: Position): Promise<void> {
    return this.#call(() => this.#trimmer.trim(position));
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    await Promise.race([Promise.allSettled(this.#appends), this.#client.pause(CLOSE_MS, true)]);
    await this.#membership.leave(closedError());
    this.#watcher.stop(closedError());
    this.#client.close();
  }

  #call<T>(call: () => Promise<T>): Promise<T> {
    return this.#closing === undefined ? call().catch(rethrow) : Promise.reject(closedError());
  }
}

function rethrow(error: unknown): never {
  throw error instanceof EtcdFailure ? error.toTangoError() : error;
}

/**
 * Coalesces concurrent reads. Calls that arrive while a read is in flight share the next read, because the
 * read in flight may miss changes that preceded those calls.
 */
export class SharedRead<T> {
  readonly #begin: () => Promise<T>;
  readonly #timeoutMs: number;
  readonly #waiters = new Conditions();
  #current: Promise<T> | undefined;
  #next: Promise<T> | undefined;

  /** @param timeoutMs The timeout of read(). `begin` must apply the same timeout itself. */
  constructor(begin: () => Promise<T>, timeoutMs: number) {
    this.#begin = begin;
    this.#timeoutMs = timeoutMs;
  }

  read(): Promise<T> {
    if (this.#current === undefined) return this.#start();
    const start = (): Promise<T> => this.#start();
    this.#next ??= this.#current.then(start, start);
    return this.#withTimeout(this.#next);
  }

  /** Applies the timeout to a queued read, since the read ahead of it may use up the whole time. */
  async #withTimeout(read: Promise<T>): Promise<T> {
    let isOver = false;
    const end = (): void => {
      isOver = true;
      this.#waiters.check();
    };
    read.then(end, end);
    if (await this.#waiters.once(() => isOver, this.#timeoutMs)) return read;
    throw new EtcdFailure('unknown', 'no response in time');
  }

  #start(): Promise<T> {
    this.#next = undefined;
    const current = this.#begin().finally(() => {
      if (this.#current === current) this.#current = undefined;
    });
    this.#current = current;
    return current;
  }
}
