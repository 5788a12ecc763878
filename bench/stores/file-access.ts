/**
 * Adapters for lmdb and SQLite. All threads open the same file. Writes are flushed (fsync) only if
 * `isOnDisk` is set. That option does not move the file: the caller chooses its path.
 */
import type { Distribution } from '../harness/random.ts';
import {
  type KeyedCalls,
  type ObjectAccess,
  type ObjectKind,
  objectOf,
  RANGE_ENTRIES,
} from './keyed-calls.ts';
import { loadPeer } from './peer-packages.ts';

export interface FileLocation {
  readonly store: 'lmdb' | 'sqlite';
  readonly path: string;
  readonly isOnDisk: boolean;
  /** With `strings`, the keys are strings, even though the calls are typed with numbers. */
  readonly distribution?: Distribution;
}

export interface FileStore extends AsyncDisposable {
  readonly blocking: KeyedCalls;
  /** Calls whose writes return promises. SQLite has none. */
  readonly awaited?: KeyedCalls;
  /** Runs the blocking calls of `body` as one transaction. */
  readonly transact: (body: () => void) => void;
}

export function openFile(location: FileLocation): FileStore {
  return location.store === 'lmdb' ? openLmdb(location) : openSqlite(location);
}

export function openFileAccess(location: FileLocation, kind: ObjectKind): ObjectAccess {
  const { blocking, awaited, ...store } = openFile(location);
  return {
    ...store,
    blocking: objectOf(kind, blocking),
    ...(awaited === undefined ? {} : { awaited: objectOf(kind, awaited) }),
  };
}

interface Entry {
  readonly key: number;
  readonly value: number;
}

/** The part of lmdb's database that the benchmarks use. */
interface LmdbDatabase {
  get(key: number): number | undefined;
  put(key: number, value: number): Promise<boolean>;
  putSync(key: number, value: number): boolean;
  remove(key: number): Promise<boolean>;
  removeSync(key: number): boolean;
  getRange(options: { start?: number; limit: number }): Iterable<Entry>;
  /** lmdb batches the callbacks of one event-loop tick into one transaction. */
  transaction<T>(body: () => T): Promise<T>;
  transactionSync<T>(body: () => T): T;
  /**
   * Makes the next read see the latest state. Otherwise all reads of a tick see the state at its first
   * read.
   */
  resetReadTxn(): void;
  close(): Promise<void>;
}

interface Lmdb {
  open(options: object): LmdbDatabase;
}

/** The size of lmdb's memory map. The unused part occupies only address space. */
const MAP_BYTES = 2 ** 33;
/**
 * A reserved key, whose value is the key for the next push. The highest key cannot be looked up instead,
 * because lmdb 3.5 cannot iterate backwards over integer keys.
 */
const PUSH_COUNTER_KEY = 2 ** 32 - 1;

function openLmdb({ path, isOnDisk, distribution }: FileLocation): FileStore {
  // By default, lmdb acknowledges a write before it is durable. `overlappingSync: false` prevents that.
  const options = { path, noSubdir: true, noSync: !isOnDisk, overlappingSync: false };
  const database = (loadPeer('lmdb') as Lmdb).open({
    ...options,
    keyEncoding: distribution === 'strings' ? 'ordered-binary' : 'uint32',
    mapSize: MAP_BYTES,
  });
  let isInTransaction = false;
  const transact = (body: () => void): void => {
    isInTransaction = true;
    try {
      database.transactionSync(body);
    } finally {
      isInTransaction = false;
    }
  };
  const readLatest = <T>(read: () => T): T => {
    if (!isInTransaction) database.resetReadTxn();
    return read();
  };
  const firstPushed = (): Entry | undefined => {
    for (const entry of database.getRange({ limit: 1 }))
      return entry.key < PUSH_COUNTER_KEY ? entry : undefined;
    return undefined;
  };
  const addOne = (key: number) => () => database.putSync(key, (database.get(key) ?? 0) + 1);
  const push = (value: number) => () => {
    const key = database.get(PUSH_COUNTER_KEY) ?? 0;
    database.putSync(key, value);
    database.putSync(PUSH_COUNTER_KEY, key + 1);
  };
  const shift = (): number | undefined => {
    const first = firstPushed();
    if (first !== undefined) database.removeSync(first.key);
    return first?.value;
  };
  // Check before opening a write transaction, because the queue is usually empty.
  const isEmpty = (): boolean => readLatest(firstPushed) === undefined;
  const reads = {
    get: (key: number) => readLatest(() => database.get(key)),
    range: (key: number) =>
      readLatest(() => [...database.getRange({ start: key, limit: RANGE_ENTRIES })]),
  };
  return {
    blocking: {
      ...reads,
      put: (key, value) => database.putSync(key, value),
      remove: (key) => database.removeSync(key),
      addOne: (key) => database.transactionSync(addOne(key)),
      push: (value) => database.transactionSync(push(value)),
      shift: () => (isEmpty() ? undefined : database.transactionSync(shift)),
    },
    awaited: {
      ...reads,
      put: (key, value) => database.put(key, value),
      remove: (key) => database.remove(key),
      addOne: (key) => database.transaction(addOne(key)),
      push: (value) => database.transaction(push(value)),
      shift: () => (isEmpty() ? undefined : database.transaction(shift)),
    },
    transact,
    [Symbol.asyncDispose]: () => database.close(),
  };
}

interface Statement {
  pluck(): Statement;
  get(...parameters: number[]): unknown;
  all(...parameters: number[]): unknown[];
  run(...parameters: number[]): unknown;
}

/** The part of better-sqlite3's database that the benchmarks use. */
interface SqliteDatabase {
  pragma(text: string): unknown;
  exec(text: string): unknown;
  prepare(text: string): Statement;
  transaction(body: (inner: () => void) => void): { immediate(inner: () => void): void };
  close(): void;
}

type Sqlite = new (path: string, options: { timeout: number }) => SqliteDatabase;

/** How long SQLite waits for another thread's write lock. It is long enough that no write should fail. */
const BUSY_MS_MAX = 60_000;

function openSqlite({ path, isOnDisk, distribution }: FileLocation): FileStore {
  const Database = loadPeer('better-sqlite3') as Sqlite;
  const database = new Database(path, { timeout: BUSY_MS_MAX });
  database.pragma('journal_mode = WAL');
  database.pragma(`synchronous = ${isOnDisk ? 'FULL' : 'OFF'}`);
  const [type, layout] = distribution === 'strings' ? ['TEXT', 'WITHOUT ROWID'] : ['INTEGER', ''];
  database.exec(
    `CREATE TABLE IF NOT EXISTS pairs (key ${type} PRIMARY KEY, value INTEGER) ${layout}`,
  );
  const get = database.prepare('SELECT value FROM pairs WHERE key = ?').pluck();
  const put = database.prepare('INSERT OR REPLACE INTO pairs VALUES (?, ?)');
  const remove = database.prepare('DELETE FROM pairs WHERE key = ?');
  const addOne = database.prepare(
    'INSERT INTO pairs VALUES (?, 1) ON CONFLICT (key) DO UPDATE SET value = value + 1',
  );
  const push = database.prepare(
    'INSERT INTO pairs SELECT coalesce(max(key), -1) + 1, ? FROM pairs',
  );
  const first = database.prepare('SELECT min(key) FROM pairs').pluck();
  const shift = database
    .prepare('DELETE FROM pairs WHERE key = (SELECT min(key) FROM pairs) RETURNING value')
    .pluck();
  const range = database.prepare(
    `SELECT key, value FROM pairs WHERE key >= ? ORDER BY key LIMIT ${RANGE_ENTRIES}`,
  );
  const transaction = database.transaction((inner) => inner());
  return {
    blocking: {
      get: (key) => get.get(key),
      put: (key, value) => put.run(key, value),
      remove: (key) => remove.run(key),
      addOne: (key) => addOne.run(key),
      push: (value) => push.run(value),
      shift: () => (first.get() === null ? undefined : shift.get()),
      range: (key) => range.all(key),
    },
    transact: (body) => transaction.immediate(body),
    async [Symbol.asyncDispose]() {
      database.close();
    },
  };
}
