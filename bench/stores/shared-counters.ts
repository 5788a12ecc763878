/**
 * A table of counters in a directory that several processes open: the interface between the `processes`
 * workload and tangolog, lmdb or SQLite.
 */
import { join } from 'node:path';
import { batched } from './coalesce.ts';
import { openFile } from './file-access.ts';

export const SHARED_STORES = ['tangolog', 'lmdb', 'sqlite'] as const;

export interface CountersLocation {
  readonly store: (typeof SHARED_STORES)[number];
  readonly directory: string;
  /** True if an update completes only when it is durable. */
  readonly isSynced: boolean;
}

export interface SharedCounters extends AsyncDisposable {
  /** Sets the keys from 0 to `keys - 1` to zero. */
  create(keys: number): Promise<void>;
  /** Returns a value that includes every update that has completed in any process. */
  get(key: number): unknown;
  /** Increments a counter atomically, and blocks until that is committed. */
  incrementSync(key: number): unknown;
  /** Increments a counter atomically. Concurrent calls may share a commit. */
  increment(key: number): Promise<unknown>;
}

/** Opens the counters of a peer. */
export async function openCounters(location: CountersLocation): Promise<SharedCounters> {
  const { store, directory, isSynced } = location;
  if (store === 'tangolog') throw new Error("the trial's log holds tangolog's counters");
  const file = openFile({ store, path: join(directory, 'pairs'), isOnDisk: isSynced });
  const { blocking, awaited, transact } = file;
  return {
    async create(keys) {
      transact(() => {
        for (let key = 0; key < keys; key++) blocking.put(key, 0);
      });
    },
    get: blocking.get,
    incrementSync: blocking.addOne,
    increment: awaited
      ? (key) => awaited.addOne(key) as Promise<unknown>
      : batched((keys: number[]) => transact(() => keys.forEach(blocking.addOne))),
    [Symbol.asyncDispose]: async () => await file[Symbol.asyncDispose](),
  };
}
