/** A log that several processes share through an etcd cluster. runtime/cluster/README.md has the protocol. */
import { TangoError } from '../../../common/tango-error.ts';
import type { Position } from '../../log/log-entry.ts';
import type {
  ClusterListener,
  ClusterLog,
  ClusterShape,
  GivenSizes,
  OwnBatch,
} from '../cluster-log.ts';
import { Appender } from './appender.ts';
import type { Mark } from './catch-up.ts';
import { CopiedLog } from './copied-log.ts';
import { EtcdClient } from './etcd-client.ts';
import { EtcdFailure, lapsedFailure } from './etcd-failure.ts';
import { checkEtcdOptions, type EtcdOptions } from './etcd-options.ts';
import { Follower } from './follower.ts';
import { Membership, takeNumber } from './membership.ts';
import { checkVersion, enterPrefix, FORMAT, readMeta, type ShapeCheck } from './prefix.ts';
import { SharedRead } from './shared-read.ts';
import { Trimmer } from './trimmer.ts';

/** 1.5 MiB is the most that a member takes by default; names and comparisons need some of it. */
const BATCH_BYTES_MAX = 1.5 * 1024 * 1024 - 64 * 1024;
const CLOSE_MS = 1000;
const TAKE_BACK_MS = 1000;

export interface ClusterOptions {
  readonly etcd: EtcdOptions;
  /** A process that etcd has not heard of for so long is taken for dead. Rounded up, to 2 s at least. */
  readonly sessionTimeoutMs: number;
}

export interface Joined {
  /** For openClusterLog(), in any thread, before the session is over. */
  readonly process: number;
  readonly shape: ClusterShape;
}

/** If there is no log yet, it begins as `first` says; else see enterPrefix() for what is `given`. */
export function joinCluster(
  { etcd, sessionTimeoutMs }: ClusterOptions,
  first: ClusterShape,
  given: GivenSizes = first,
  check: ShapeCheck = () => {},
): Promise<Joined> {
  return withClient(etcd, async (client) => {
    await checkVersion(client);
    const shape = await enterPrefix(client, first, given, check);
    const process = await takeNumber(client, sessionTimeoutMs);
    client.close();
    return { process, shape };
  });
}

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
        'etcd was restored to an earlier format: open the log again',
      );
    }
    await checkVersion(client);
    const membership = await Membership.resume(client, sessionTimeoutMs, process);
    return new EtcdLog(client, meta.shape, membership);
  });
}

/** Copies a log into etcd, unless it is there: see CopiedLog. If it rejects, that never becomes the log. */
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
      // What is left there is only in the way of a new log.
      await log?.takeBack({ timeoutMs: TAKE_BACK_MS }).catch(() => {});
      if (!(error instanceof EtcdFailure) || error.outcome !== 'unknown') throw error;
      const text = `the log has not moved, since etcd has not answered in time: ${error.message}`;
      throw new TangoError('ERR_TIMEOUT', text, { cause: error });
    }
    client.close();
  });
}

/** `use` closes the client when it is done with it; if `use` fails, it is closed here. */
async function withClient<T>(etcd: EtcdOptions, use: (one: EtcdClient) => Promise<T>): Promise<T> {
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
  readonly #follower: Follower;
  readonly #appender: Appender;
  readonly #trimmer: Trimmer;
  readonly #marks: SharedRead<Mark>;
  readonly #appends = new Set<Promise<unknown>>();
  #closing: Promise<void> | undefined;

  constructor(client: EtcdClient, shape: ClusterShape, membership: Membership) {
    this.shape = shape;
    this.process = membership.process;
    this.#client = client;
    this.#membership = membership;
    this.#follower = new Follower(client, {
      saw: (alive, revision) => membership.saw(alive, revision),
      ended: () => void this.close(),
    });
    this.#appender = new Appender(client, this.#follower, membership);
    this.#trimmer = new Trimmer(client, this.#follower);
    this.#marks = new SharedRead(() => this.#follower.readMark({}), client.timeoutMs);
  }

  follow(listener: ClusterListener, from: Position = 0): Promise<Position> {
    this.#membership.start({
      livesUntil: (untilMs) => listener.livesUntil(untilMs),
      ending: async () => {
        const mark = await this.#follower.readMark({ isHeld: false });
        await this.#follower.reach(mark, this.#client.timeoutMs, false);
      },
      lapsed: () => {
        // All that the process had appended has arrived, so the rest never will.
        const { expected } = this.#follower;
        for (const append of expected.values()) append.end(lapsedFailure(append.mayBePassed));
        expected.clear();
        listener.lapsed();
      },
    });
    this.#follower.start(listener, from);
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
    return this.#follower.position;
  }

  /** However much there is to read: it is too late only when nothing has come for so long. */
  async #reach(mark: Mark): Promise<void> {
    for (;;) {
      const { position } = this.#follower;
      try {
        return await this.#follower.reach(mark, this.#client.timeoutMs);
      } catch (error) {
        if (!(error instanceof EtcdFailure) || this.#follower.position === position) throw error;
      }
    }
  }

  say(text: string): Promise<void> {
    return this.#call(() => this.#membership.say(text));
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
    this.#follower.stop(closedError());
    this.#client.close();
  }

  #call<T>(call: () => Promise<T>): Promise<T> {
    return this.#closing === undefined ? call().catch(rethrow) : Promise.reject(closedError());
  }
}

function closedError(): TangoError {
  return new TangoError('ERR_CLOSED', 'the log is closed');
}

function rethrow(error: unknown): never {
  throw error instanceof EtcdFailure ? error.toTangoError() : error;
}
