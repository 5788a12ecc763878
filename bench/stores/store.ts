/**
 * The interface between the benchmarks and a store. An adapter opens one object of a given kind, and
 * implements the calls that this kind needs with the store's fastest native operations.
 */

import type { MessagePort } from 'node:worker_threads';
import type { TangoHandle } from '../../index.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { Distribution } from '../harness/random.ts';

export const KINDS = [
  'map',
  'set',
  'counter',
  'register',
  'list',
  'queue',
  'jobs',
  'sorted-map',
  'lock',
  'ledgers',
] as const;
export type ObjectKind = (typeof KINDS)[number];
/** `records` is the table of YCSB: `Fields` by string key, in key order. */
export type Kind = ObjectKind | 'records';

/** The number of entries that one read of a sorted map returns. */
export const RANGE_ENTRIES = 10;
/** The entry size of the paper's ledgers (Tango, section 6.3). */
export const LEDGER_ENTRY_BYTES = 4096;
/** The number of entries after which a client starts a new ledger. */
export const LEDGER_ENTRIES = 5000;

export type Fields = Readonly<Record<string, string>>;
export type KeyedRecord = readonly [key: string, fields: Fields];
export type Key = number | string;

/** Each call either returns a promise or has taken effect when it returns. `Read` is the result of `get`. */
export interface Calls<Read = unknown> {
  /** Sees every write that has completed in any client. Yields undefined if the key does not exist. */
  get(key: Key): Read;
  put(key: Key, value: unknown): unknown;
  remove(key: Key): unknown;
  /** Adds 1 to a value atomically. */
  increment(key: Key): unknown;
  /** Replaces one field of a record. Concurrent changes of the other fields are not lost. */
  setField(key: string, field: string, value: string): unknown;
  /** Reads up to RANGE_ENTRIES entries in key order, starting at `key`, in the store's own form. */
  range(key: Key): unknown;
  /** Reads up to `count` records in key order, starting at `key`. */
  scan(key: string, count: number): KeyedRecord[] | Promise<KeyedRecord[]>;
  /** Appends a value under the next key, starting at key 0. */
  push(value: number): unknown;
  /** Removes the oldest pushed value, and yields it. Yields undefined if there is none. */
  shift(): unknown;
  /** Takes the oldest pushed value as an empty job, and finishes it. Yields undefined if there is none. */
  work(): unknown;
  /** Acquires the store's single lock, and releases it. */
  lock(): unknown;
}

/** One client's connection to a store. It has blocking calls, async (`awaited`) calls, or both. */
export interface Store<Read = unknown> extends AsyncDisposable {
  readonly blocking?: Calls<Read> | undefined;
  readonly awaited?: Calls<Read | Promise<Read>> | undefined;
  /** Runs the blocking calls of `body` as one serializable transaction. `body` may run more than once. */
  readonly transact?: (body: () => void) => void;
  /** Present if the adapter itself retries writes. */
  readonly counts?: { retried: number };
}

/** The stores that have blocking calls and transactions. */
export const BLOCKING_STORES = ['tangolog', 'lmdb', 'sqlite'] as const;

export type BlockingStore<Read = unknown> = Store<Read> & {
  readonly blocking: Calls<Read>;
  readonly transact: (body: () => void) => void;
};

/** Without a handle, the client already has an open log. */
export interface TangoLocation {
  readonly store: 'tangolog';
  readonly handle?: TangoHandle;
  readonly link?: LinkKind;
}

export interface FileLocation {
  readonly store: 'lmdb' | 'sqlite' | 'level';
  readonly path: string;
  /** True if a write completes only when it has been flushed (fsync). */
  readonly isSynced: boolean;
  /** With `strings`, the keys of an object are strings instead of integers. */
  readonly distribution?: Distribution;
  /** The names of the fields, which the kind `records` needs. */
  readonly fieldNames?: readonly string[];
}

export interface ThreadLocation {
  readonly store: 'postMessage';
  /** The port to the thread that holds the data. It must be transferred to a worker. */
  readonly port: MessagePort;
}

export interface RedisLocation {
  readonly store: 'redis';
  /** The path of the server's Unix socket. */
  readonly socket: string;
  /** The minimum number of changes that the stream retains. A copy that lags further behind may fail. */
  readonly retainedChanges: number;
}

export interface ZooKeeperLocation {
  readonly store: 'zookeeper';
  /** The server's port on 127.0.0.1. */
  readonly serverPort: number;
}

/** How a client reaches its store. */
export type Location =
  TangoLocation | FileLocation | ThreadLocation | RedisLocation | ZooKeeperLocation;
export type StoreName = Location['store'];

export interface StoreParts extends Pick<Store, 'transact' | 'counts'> {
  /** The calls that are the same in both styles. */
  readonly reads?: Partial<Calls>;
  readonly blocking?: Partial<Calls>;
  readonly awaited?: Partial<Calls>;
}

/** Builds a store. Calls may be missing, because a workload's `check` rejects the points that need them. */
export function storeOf(
  close: () => unknown,
  { reads, blocking, awaited, ...rest }: StoreParts,
): Store {
  return {
    ...rest,
    blocking: blocking && ({ ...reads, ...blocking } as Calls),
    awaited: awaited && ({ ...reads, ...awaited } as Calls),
    [Symbol.asyncDispose]: async () => void (await close()),
  };
}

/**
 * Returns a function that schedules `call` as a microtask. All calls that are made before the microtask
 * runs share one invocation of `call` and its result.
 */
export function coalesce<T>(call: () => Promise<T>): () => Promise<T> {
  let next: Promise<T> | undefined;
  const begin = (): Promise<T> => {
    next = undefined;
    return call();
  };
  return () => (next ??= Promise.resolve().then(begin));
}

/** Returns a function that collects items. The items that arrive before a microtask share one `write`. */
export function batched<T>(write: (items: T[]) => unknown): (item: T) => Promise<unknown> {
  const items: T[] = [];
  const flush = coalesce(async () => write(items.splice(0)));
  return (item) => {
    items.push(item);
    return flush();
  };
}
