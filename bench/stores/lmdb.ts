/** The adapter for lmdb. All threads and processes open the same file. */
import { loadPeer } from './peer-packages.ts';
import {
  type Calls,
  type Fields,
  type FileLocation,
  type Key,
  type Kind,
  RANGE_ENTRIES,
  type Store,
  storeOf,
} from './store.ts';

interface Entry {
  readonly key: Key;
  readonly value: unknown;
}

/** The part of lmdb's database that the benchmarks use. */
interface Database {
  get(key: Key): unknown;
  put(key: Key, value: unknown): Promise<boolean>;
  putSync(key: Key, value: unknown): boolean;
  remove(key: Key): Promise<boolean>;
  removeSync(key: Key): boolean;
  getRange(options?: { start?: Key; limit: number }): Iterable<Entry>;
  /** lmdb batches the callbacks of one event-loop tick into one transaction. */
  transaction<T>(body: () => T): Promise<T>;
  transactionSync<T>(body: () => T): T;
  /** Makes the next read see the latest state, instead of the state at the tick's first read. */
  resetReadTxn(): void;
  close(): Promise<void>;
}

export type Lmdb = { open(options: object): Database };

/** The size of a memory map. The unused part occupies only address space. */
const MAP_BYTES = 2 ** 33;
/**
 * A reserved key, whose value is the key for the next push. The highest key cannot be looked up instead,
 * because lmdb 3.5 cannot iterate backwards over integer keys.
 */
const PUSH_COUNTER_KEY = 2 ** 32 - 1;

export function openLmdb({ path, isSynced, distribution }: FileLocation, kind: Kind): Store {
  const encoding =
    kind === 'records'
      ? { sharedStructuresKey: Symbol.for('structures') }
      : { keyEncoding: distribution === 'strings' ? 'ordered-binary' : 'uint32' };
  return lmdbStore(
    { path, noSubdir: true, noMemInit: true, mapSize: MAP_BYTES, ...encoding },
    isSynced,
  );
}

/** Opens a database with the given options of the package. */
export function lmdbStore(options: object, isSynced: boolean): Store {
  const lmdb = loadPeer('lmdb') as Lmdb;
  // By default, lmdb acknowledges a write before it is durable. `overlappingSync: false` prevents that.
  const database = lmdb.open({ ...options, noSync: !isSynced, overlappingSync: false });
  let isInTransaction = false;
  const transact = (body: () => void): void => {
    isInTransaction = true;
    try {
      database.transactionSync(body);
    } finally {
      isInTransaction = false;
    }
  };
  const latest = (): Database => {
    if (!isInTransaction) database.resetReadTxn();
    return database;
  };
  const reads: Partial<Calls> = {
    get: (key) => latest().get(key),
    range: (start) => [...latest().getRange({ start, limit: RANGE_ENTRIES })],
    scan: (start, limit) =>
      Array.from(latest().getRange({ start, limit }), ({ key, value }) => [
        key as string,
        value as Fields,
      ]),
  };
  const blocking: Partial<Calls> = {
    put: (key, value) => database.putSync(key, value),
    remove: (key) => database.removeSync(key),
    ...changesOf(database, latest, (body) => database.transactionSync(body)),
  };
  const awaited: Partial<Calls> = {
    put: (key, value) => database.put(key, value),
    remove: (key) => database.remove(key),
    ...changesOf(database, latest, (body) => database.transaction(body)),
  };
  return storeOf(() => database.close(), { reads, blocking, awaited, transact });
}

/** Returns the calls that read and write. `atomically` runs each of them as a transaction. */
function changesOf(
  database: Database,
  latest: () => Database,
  atomically: (body: () => unknown) => unknown,
): Partial<Calls> {
  const numberAt = (key: Key) => (database.get(key) ?? 0) as number;
  const shift = (): unknown => {
    const first = firstPushed(database);
    if (first !== undefined) database.removeSync(first.key);
    return first?.value;
  };
  return {
    increment: (key) => atomically(() => database.putSync(key, numberAt(key) + 1)),
    setField: (key, field, value) =>
      atomically(
        () => void database.putSync(key, { ...(database.get(key) as Fields), [field]: value }),
      ),
    push: (value) =>
      atomically(() => {
        const key = numberAt(PUSH_COUNTER_KEY);
        database.putSync(key, value);
        database.putSync(PUSH_COUNTER_KEY, key + 1);
      }),
    // Check before opening a write transaction, because the queue is usually empty.
    shift: () => firstPushed(latest()) && atomically(shift),
  };
}

function firstPushed(database: Database): Entry | undefined {
  for (const entry of database.getRange({ limit: 1 }))
    return entry.key === PUSH_COUNTER_KEY ? undefined : entry;
  return undefined;
}
