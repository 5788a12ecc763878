/** The calls on the log that an adapter needs, since an adapter is given a map but no Tango. */
import type { Durability } from '../../runtime/log/durability.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';

/** The properties and methods of a map's log that adapters need. */
export interface AdapterLog {
  /** Whether the log is stored in a directory on disk. */
  readonly isOnDisk: boolean;
  /** Waits for one round trip to the cluster, like Tango.sync. Undefined if the log is not in a cluster. */
  readonly syncCluster: (() => Promise<unknown>) | undefined;
  /** Returns true while a transaction function is running in this thread. */
  isInTransaction(): boolean;
  /** Runs `callback` as a transaction, like Tango.transact. */
  transact<T>(callback: () => T): Promise<T>;
  /** The blocking variant of transact(). */
  transactSync<T>(callback: () => T): T;
  /** Calls `callback`. The changes that it starts use `durability` instead of the map's durability. */
  withDurability<T>(durability: Durability, callback: () => T): T;
  /** Settles like `result`, but first yields to the event loop if this tick has already run for too long. */
  inTurns<T>(result: Promise<T>): Promise<T>;
  /**
   * Sends this thread's pending changes without waiting for the event loop. Outside a cluster, it blocks
   * until other threads can read them. Does nothing in a transaction.
   */
  sendNow(): void;
}

export function adapterLogOn(binding: ObjectBinding): AdapterLog {
  return {
    isOnDisk: binding.told !== undefined,
    syncCluster: binding.syncCluster,
    isInTransaction: () => binding.isInBody(),
    transact: (callback) => binding.transact(callback),
    transactSync: (callback) => binding.transactSync(callback),
    withDurability: (durability, callback) => binding.withDurability(durability, callback),
    inTurns: (result) => binding.inTurns(result),
    sendNow: () => binding.sendNow(),
  };
}
