/** Opens a map in a tangolog build or in lmdb. This file imports neither until it is asked to. */
import type { TangoHandle } from '../../../index.ts';
import { loadPeer } from '../../stores/peer-packages.ts';

export interface StoreOptions {
  /** The URL of a tangolog build's index.js. If undefined, the store is lmdb. */
  readonly build?: string | undefined;
  /** If undefined, the store is in memory. */
  readonly directory?: string | undefined;
  readonly historyBytes?: number | undefined;
  readonly isSorted?: boolean;
  /** The log to attach to, in a worker thread. */
  readonly handle?: TangoHandle | undefined;
}

export type Metrics = Readonly<Record<string, number>>;

export interface OpenStore {
  readonly handle?: TangoHandle;
  get(key: string): unknown;
  /** Like `get`, but lmdb may reuse its snapshot, which is faster. */
  getRecent(key: string): unknown;
  visitValues(visit: (value: unknown) => void): void;
  set(key: string, value: unknown): Promise<unknown>;
  setSync(key: string, value: unknown): unknown;
  transact(body: () => void): unknown;
  /** The counters of a tangolog store. */
  counters?(): { readonly received: number; readonly conflicts: number };
  close(): Promise<void>;
}

interface LmdbDatabase {
  get(key: string): unknown;
  put(key: string, value: unknown): Promise<boolean>;
  putSync(key: string, value: unknown): boolean;
  transactionSync(body: () => void): void;
  getRange(): Iterable<{ value: unknown }>;
  resetReadTxn(): void;
  close(): Promise<void>;
}

/**
 * Loads the package and returns a function that opens the store, so that loading the package is not
 * measured. `flushes` selects whether lmdb flushes its writes to disk, and is ignored for tangolog.
 */
export async function openerOf(
  store: StoreOptions,
  flushes: boolean,
): Promise<() => Promise<OpenStore>> {
  const { build, isSorted, handle, ...options } = store;
  if (build === undefined) {
    const lmdb = loadPeer('lmdb') as { open(options: object): LmdbDatabase };
    const path = options.directory;
    return async () => wrapLmdb(lmdb.open({ path, noSync: !flushes, overlappingSync: false }));
  }
  const { attach, open } = (await import(build)) as typeof import('../../../index.ts');
  return async () => {
    const tango = await (handle ? attach(handle) : open(options));
    const map = await (isSorted ? tango.sortedMap('records') : tango.map('records'));
    return {
      handle: tango.handle,
      get: (key) => map.get(key),
      getRecent: (key) => map.get(key),
      visitValues(visit) {
        for (const [, value] of map.entries()) visit(value);
      },
      set: (key, value) => map.set(key, value),
      setSync: (key, value) => map.setSync(key, value),
      transact: (body) => tango.transactSync(body),
      counters: () => tango.stats().all,
      close: () => tango.close(),
    };
  };
}

function wrapLmdb(database: LmdbDatabase): OpenStore {
  let isInTransaction = false;
  return {
    get(key) {
      // Make each read see the latest commit, as tangolog's reads do.
      if (!isInTransaction) database.resetReadTxn();
      return database.get(key);
    },
    getRecent: (key) => database.get(key),
    visitValues(visit) {
      for (const { value } of database.getRange()) visit(value);
    },
    set: (key, value) => database.put(key, value),
    setSync: (key, value) => database.putSync(key, value),
    transact(body) {
      isInTransaction = true;
      database.transactionSync(body);
      isInTransaction = false;
    },
    close: () => database.close(),
  };
}
