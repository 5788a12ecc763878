/**
 * Linearizable access to a store's map. Without a cluster, every read of a map is linearizable. In a
 * cluster, a read first waits for one round trip to etcd, unless the store has the `stale` option.
 *
 * In this folder, a "store" is the plug-in that a package calls, not a log on disk. A "cluster" means etcd,
 * and never `node:cluster` or `processes: true`.
 */
import { TangoMap } from '../index.ts';
import type { AdapterLog, AnyMap } from './maps.ts';

const ignore = (): void => {};
const RESOLVED = Promise.resolve();

export class MapAccess<K, V, M extends AnyMap<K, V> = AnyMap<K, V>> {
  readonly map: M;
  readonly log: AdapterLog;
  readonly #stale: boolean;
  /**
   * The store's latest write. Reads wait for it, because in a cluster even the writing thread sees a write
   * only after etcd has acknowledged it.
   */
  #lastWrite: Promise<void> = RESOLVED;
  /** The round trip in progress, and the round trip that will follow it. */
  #currentSync: Promise<unknown> | undefined;
  #nextSync: Promise<unknown> | undefined;

  /** If `stale` is true, reads do not wait for the cluster. */
  constructor(map: M, stale: boolean) {
    this.map = map;
    this.log = TangoMap.adapterLogOf(map);
    this.#stale = stale;
  }

  get isClustered(): boolean {
    return this.log.syncCluster !== undefined;
  }

  /** Whether a read must sync with the cluster first. */
  get needsSync(): boolean {
    return this.isClustered && !this.#stale;
  }

  /** Resolves to the result of `read`. Without needsSync, `read` is called synchronously. */
  read<T>(read: () => T | Promise<T>): Promise<T> {
    return this.#stale ? this.readNow(read) : this.readLatest(read);
  }

  /** Like read(), but linearizable even with `stale`. */
  readLatest<T>(read: () => T | Promise<T>): Promise<T> {
    // A running transaction validates its own reads, and cannot wait.
    if (!this.isClustered || this.log.isInTransaction()) return this.readNow(read);
    return Promise.all([this.#sync(), this.#lastWrite]).then(read);
  }

  /** Like read(), but synchronous. With needsSync, it blocks the thread for the round trip. */
  readSync<T>(read: () => T): T {
    return this.needsSync ? this.log.transactSync(read) : read();
  }

  /**
   * Returns `write`. Reads that start later see its effect even if the caller does not await it, except for
   * `stale` reads in a cluster.
   */
  track<T>(write: Promise<T>): Promise<T> {
    if (this.isClustered) this.#lastWrite = write.then(ignore, ignore);
    return write;
  }

  /** Await this between the steps of a long scan, so that timers and I/O can run. */
  yieldIfDue(): Promise<void> {
    return this.log.inTurns(RESOLVED);
  }

  /** Calls `read` synchronously, without syncing with a cluster. */
  readNow<T>(read: () => T | Promise<T>): Promise<T> {
    return this.log.inTurns(this.toPromise(read));
  }

  /**
   * Calls `call` synchronously and resolves to its result. If it throws, the promise rejects. In a
   * transaction the error is thrown instead, because a rejected promise would not prevent the commit.
   */
  toPromise<T>(call: () => T | Promise<T>): Promise<T> {
    try {
      return Promise.resolve(call());
    } catch (error) {
      if (this.log.isInTransaction()) throw error;
      return Promise.reject(error);
    }
  }

  /**
   * Syncs with the cluster. A round trip that is already in progress may predate the read, so waiting reads
   * share the next round trip.
   */
  #sync(): Promise<unknown> {
    if (this.#nextSync !== undefined) return this.#nextSync;
    if (this.#currentSync === undefined) return this.#startSync();
    this.#nextSync = this.#currentSync.then(this.#startSync, this.#startSync);
    return this.#nextSync;
  }

  readonly #startSync = (): Promise<unknown> => {
    this.#nextSync = undefined;
    this.#currentSync = this.log.syncCluster!().finally(() => {
      this.#currentSync = undefined;
    });
    return this.#currentSync;
  };
}
