/**
 * Adapters for lmdb and SQLite. All threads open the same file. Writes are flushed (fsync) only if
 * `isOnDisk` is set. That option does not move the file: the caller chooses its path.
 */
import type { Distribution } from '../harness/random.ts';
import { batched } from './coalesce.ts';
import {
  type KeyedCalls,
  type ObjectAccess,
  type ObjectKind,
  objectOf,
  RANGE_ENTRIES,
} from './keyed-calls.ts';
import { loadPeer } from './peer-packages.ts';
import { FIELDS, type Fields, type RecordCalls } from './record-calls.ts';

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
  const asyncCalls = awaited && { awaited: objectOf(kind, awaited) };
  return { ...store, blocking: objectOf(kind, blocking), ...asyncCalls };
}

interface Entry<K = number, V = number> {
  readonly key: K;
  readonly value: V;
}

/** The part of lmdb's database that the benchmarks use. */
interface LmdbDatabase<K, V> {
  get(key: K): V | undefined;
  put(key: K, value: V): Promise<boolean>;
  putSync(key: K, value: V): boolean;
  remove(key: K): Promise<boolean>;
  removeSync(key: K): boolean;
  getRange(options: { start?: K; limit: number }): Iterable<Entry<K, V>>;
  /** lmdb batches the callbacks of one event-loop tick into one transaction. */
  transaction<T>(body: () => T): Promise<T>;
  transactionSync<T>(body: () => T): T;
  /** Makes the next read see the latest state, instead of the state at the tick's first read. */
  resetReadTxn(): void;
  close(): Promise<void>;
}

/** The size of a memory map. The unused part occupies only address space. */
const MAP_BYTES = 2 ** 33;
/**
 * A reserved key, whose value is the key for the next push. The highest key cannot be looked up instead,
 * because lmdb 3.5 cannot iterate backwards over integer keys.
 */
const PUSH_COUNTER_KEY = 2 ** 32 - 1;

function connectLmdb<K, V>({ path, isOnDisk }: FileLocation, encoding: object): LmdbDatabase<K, V> {
  const lmdb = loadPeer('lmdb') as { open(options: object): LmdbDatabase<K, V> };
  const file = { path, noSubdir: true, noMemInit: true, mapSize: MAP_BYTES };
  // By default, lmdb acknowledges a write before it is durable. `overlappingSync: false` prevents that.
  return lmdb.open({ ...file, ...encoding, noSync: !isOnDisk, overlappingSync: false });
}

export function openLmdbRecords(location: FileLocation): RecordCalls {
  const encoding = { sharedStructuresKey: Symbol.for('structures') };
  const database = connectLmdb<string, Fields>(location, encoding);
  return {
    read(key) {
      database.resetReadTxn();
      return database.get(key);
    },
    scan(start, limit) {
      database.resetReadTxn();
      return Array.from(database.getRange({ start, limit }), ({ key, value }) => [key, value]);
    },
    insert: (key, fields, blocks) =>
      blocks ? database.putSync(key, fields) : database.put(key, fields),
    update(key, field, value, blocks) {
      const change = () => void database.putSync(key, { ...database.get(key), [field]: value });
      return blocks ? database.transactionSync(change) : database.transaction(change);
    },
    [Symbol.asyncDispose]: () => database.close(),
  };
}

function openLmdb(location: FileLocation): FileStore {
  const keyEncoding = location.distribution === 'strings' ? 'ordered-binary' : 'uint32';
  const database = connectLmdb<number, number>(location, { keyEncoding });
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
  get(...parameters: unknown[]): unknown;
  all(...parameters: unknown[]): unknown[];
  run(...parameters: unknown[]): unknown;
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

function connectSqlite({ path, isOnDisk }: FileLocation): SqliteDatabase {
  const Database = loadPeer('better-sqlite3') as Sqlite;
  const database = new Database(path, { timeout: BUSY_MS_MAX });
  database.pragma('journal_mode = WAL');
  // With NORMAL, a commit does not wait for a sync. OFF would let a power failure corrupt the database.
  database.pragma(`synchronous = ${isOnDisk ? 'FULL' : 'NORMAL'}`);
  // Map the file, because a commit of any other connection empties this connection's page cache.
  database.pragma(`mmap_size = ${MAP_BYTES}`);
  return database;
}

/** Each field is a column. Concurrent async writes share one transaction. */
export function openSqliteRecords(location: FileLocation): RecordCalls {
  const database = connectSqlite(location);
  const columns = FIELDS.map((field) => `${field} TEXT`);
  database.exec(`CREATE TABLE IF NOT EXISTS records (key TEXT PRIMARY KEY, ${columns})`);
  const read = database.prepare(`SELECT ${FIELDS} FROM records WHERE key = ?`);
  const scan = database.prepare('SELECT * FROM records WHERE key >= ? ORDER BY key LIMIT ?');
  const parameters = FIELDS.map((field) => `@${field}`);
  const insert = database.prepare(`INSERT INTO records VALUES (?, ${parameters})`);
  const updateOf = (field: string) => `UPDATE records SET ${field} = ? WHERE key = ?`;
  const updates = FIELDS.map((field) => database.prepare(updateOf(field)));
  const { immediate } = database.transaction((inner) => inner());
  const commit = batched<() => unknown>((all) => immediate(() => all.map((run) => run())));
  const write = (blocks: boolean, run: () => unknown) => (blocks ? run() : commit(run));
  return {
    read: (key) => read.get(key) as Fields | undefined,
    scan: (key, count) => (scan.all(key, count) as Fields[]).map((row) => [row.key, row]),
    insert: (key, fields, blocks) => write(blocks, () => insert.run(key, fields)),
    update: (key, field, value, blocks) =>
      write(blocks, () => updates[FIELDS.indexOf(field)].run(value, key)),
    [Symbol.asyncDispose]: async () => database.close(),
  };
}

function openSqlite(location: FileLocation): FileStore {
  const database = connectSqlite(location);
  const isText = location.distribution === 'strings';
  const [type, layout] = isText ? ['TEXT', 'WITHOUT ROWID'] : ['INTEGER', ''];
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
  const claim = database
    .prepare(
      'UPDATE pairs SET value = -1 WHERE key = (SELECT min(key) FROM pairs WHERE value >= 0) RETURNING key',
    )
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
      // Use all(), not get(): a write that is not run to its end skips the automatic checkpoint.
      shift: () => (first.get() === null ? undefined : shift.all()[0]),
      claim: () => (first.get() === null ? undefined : (claim.all()[0] as number | undefined)),
      range: (key) => range.all(key),
    },
    transact: (body) => transaction.immediate(body),
    [Symbol.asyncDispose]: async () => database.close(),
  };
}
