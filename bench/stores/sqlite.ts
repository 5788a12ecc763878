/** The adapter for SQLite. All threads and processes open the same file. */
import { loadPeer } from './peer-packages.ts';
import {
  batched,
  type Calls,
  type Fields,
  type FileLocation,
  type Kind,
  RANGE_ENTRIES,
  type Store,
  type StoreParts,
  storeOf,
} from './store.ts';

interface Statement {
  pluck(): Statement;
  raw(): Statement;
  get<T>(...parameters: unknown[]): T;
  all(...parameters: unknown[]): unknown[];
  iterate<T>(): Iterable<T>;
  run(...parameters: unknown[]): { readonly changes: number };
}

/** The part of better-sqlite3's database that the benchmarks use. */
export interface Database {
  pragma(text: string): unknown;
  exec(text: string): Database;
  prepare(text: string): Statement;
  transaction<F>(body: F): { readonly immediate: F };
  close(): void;
}

export type Sqlite = new (path: string, options?: { timeout: number }) => Database;

/** How long SQLite waits for another thread's write lock. It is long enough that no write should fail. */
const BUSY_MS_MAX = 60_000;
/** The size of the memory map. The unused part occupies only address space. */
const MAP_BYTES = 2 ** 33;

export function openSqlite(
  { path, isSynced, distribution, fieldNames = [] }: FileLocation,
  kind: Kind,
): Store {
  const database = new (loadPeer('better-sqlite3') as Sqlite)(path, { timeout: BUSY_MS_MAX });
  database.pragma('journal_mode = WAL');
  // With NORMAL, a commit does not wait for a sync. OFF would let a power failure corrupt the database.
  database.pragma(`synchronous = ${isSynced ? 'FULL' : 'NORMAL'}`);
  // Map the file, because a commit of any other connection empties this connection's page cache.
  database.pragma(`mmap_size = ${MAP_BYTES}`);
  const { immediate: transact } = database.transaction((body: () => void) => body());
  const calls =
    kind === 'records'
      ? recordCalls(database, transact, fieldNames)
      : { blocking: pairCalls(database, distribution) };
  return storeOf(() => database.close(), { ...calls, transact });
}

/** Each field is a column. Concurrent async writes share one transaction. */
function recordCalls(
  database: Database,
  transact: (body: () => void) => void,
  names: readonly string[],
): StoreParts {
  const columns = names.map((field) => `${field} TEXT`);
  database.exec(`CREATE TABLE IF NOT EXISTS records (key TEXT PRIMARY KEY, ${columns})`);
  const read = database.prepare(`SELECT ${names} FROM records WHERE key = ?`);
  const scan = database.prepare('SELECT * FROM records WHERE key >= ? ORDER BY key LIMIT ?');
  const parameters = names.map((field) => `@${field}`);
  const insert = database.prepare(`INSERT INTO records VALUES (?, ${parameters})`);
  const updateOf = (field: string) => `UPDATE records SET ${field} = ? WHERE key = ?`;
  const updates = names.map((field) => database.prepare(updateOf(field)));
  const commit = batched<() => unknown>((all) => transact(() => all.map((run) => run())));
  const writesBy = (write: (run: () => unknown) => unknown): Partial<Calls> => ({
    put: (key, fields) => write(() => insert.run(key, fields)),
    setField: (key, field, value) => write(() => updates[names.indexOf(field)].run(value, key)),
  });
  return {
    reads: {
      get: (key) => read.get(key),
      scan: (key, count) => (scan.all(key, count) as Fields[]).map((row) => [row.key, row]),
    },
    blocking: writesBy((run) => run()),
    awaited: writesBy(commit),
  };
}

/** Every kind of object is a table of keys and integers. */
function pairCalls(database: Database, distribution: string | undefined): Partial<Calls> {
  const [type, layout] = distribution === 'strings' ? ['TEXT', 'WITHOUT ROWID'] : ['INTEGER', ''];
  database.exec(
    `CREATE TABLE IF NOT EXISTS pairs (key ${type} PRIMARY KEY, value INTEGER) ${layout}`,
  );
  const get = database.prepare('SELECT value FROM pairs WHERE key = ?').pluck();
  const put = database.prepare('INSERT OR REPLACE INTO pairs VALUES (?, ?)');
  const remove = database.prepare('DELETE FROM pairs WHERE key = ?');
  const increment = database.prepare(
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
  return {
    get: (key) => get.get(key),
    put: (key, value) => put.run(key, value),
    remove: (key) => remove.run(key),
    increment: (key) => increment.run(key),
    range: (key) => range.all(key),
    push: (value) => push.run(value),
    // Use all(), not get(): a write that is not run to its end skips the automatic checkpoint.
    shift: () => (first.get() === null ? undefined : shift.all()[0]),
    work() {
      const key = first.get() === null ? undefined : claim.all()[0];
      return key === undefined ? undefined : remove.run(key);
    },
  };
}
