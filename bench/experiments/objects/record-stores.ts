/** The records of the experiment `index-readers`, and the stores that hold them with three indexes. */
import type { Tango, TangoHandle } from '../../../index.ts';
import { loadPeer } from '../../stores/peer-packages.ts';
import type { Sqlite } from '../../stores/sqlite.ts';

export interface RecordOptions {
  /** The URL of a tangolog build's index.js. If undefined, the store is SQLite. */
  readonly build?: string | undefined;
  readonly directory: string;
  /** The log to attach to, in a worker thread. */
  readonly handle?: TangoHandle | undefined;
}

type Item = ReturnType<typeof recordOf>;

export interface RecordStore {
  readonly tango?: Tango;
  /** Stores the records. They are on disk once the result has been awaited. */
  put(batch: readonly Item[]): unknown;
  newest(): Item;
  countIn(section: string): number;
  /** Returns the names of the records whose `depends` contains `name`. */
  usersOf(name: string): unknown[];
  close(): unknown;
}

export const SECTIONS = 50;

/** Returns record `n` of `count`, as a pass writes it. A record depends on itself and up to seven others. */
export function recordOf(n: number, pass: number, count: number) {
  const fieldOf = (i: number) => [`field${i}`, `value ${n} `.repeat(1 + ((n + i) % 7))] as const;
  return {
    name: `package-${n}`,
    section: `section-${n % SECTIONS}`,
    time: pass * count + n,
    depends: Array.from({ length: 1 + (n % 8) }, (_, i) => `package-${(n + i * 997) % count}`),
    ...Object.fromEntries(Array.from({ length: 10 }, (_, i) => fieldOf(i))),
  };
}

export async function openRecords(options: RecordOptions): Promise<RecordStore> {
  const { build, directory, handle } = options;
  if (build === undefined) return openSqlite(directory);
  const { attach, open } = (await import(build)) as typeof import('../../../index.ts');
  const tango = await (handle ? attach(handle) : open({ directory }));
  const indexes = { section: 'section', time: 'time', depends: { each: 'depends' } } as const;
  const map = await tango.map<string, Item>('packages', { indexes });
  return {
    tango,
    put: (batch) => Promise.all(batch.map((item) => map.set(item.name, item))),
    newest: () => [...map.range({ index: 'time', reverse: true, limit: 1 })][0][1],
    countIn: (section) => map.count({ index: 'section', gte: section, lte: section }),
    usersOf: (name) => [...map.keys({ index: 'depends', equals: name })],
    close: () => tango.close(),
  };
}

function openSqlite(directory: string): RecordStore {
  const database = new (loadPeer('better-sqlite3') as Sqlite)(`${directory}/records.db`);
  for (const pragma of ['journal_mode = WAL', 'synchronous = FULL']) database.pragma(pragma);
  database.exec(`
    CREATE TABLE IF NOT EXISTS records (name PRIMARY KEY, section, time, value);
    CREATE INDEX IF NOT EXISTS sections ON records (section);
    CREATE INDEX IF NOT EXISTS times ON records (time);
    CREATE TABLE IF NOT EXISTS depends (name, target, PRIMARY KEY (name, target)) WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS targets ON depends (target)`);
  const replace = database.prepare('REPLACE INTO records VALUES (?, ?, ?, ?)');
  const unlink = database.prepare('DELETE FROM depends WHERE name = ?');
  const link = database.prepare('REPLACE INTO depends VALUES (?, ?)');
  const newest = database.prepare('SELECT value FROM records ORDER BY time DESC LIMIT 1').pluck();
  const count = database.prepare('SELECT count(*) FROM records WHERE section = ?').pluck();
  const users = database.prepare('SELECT name FROM depends WHERE target = ?').pluck();
  const { immediate: put } = database.transaction((batch: readonly Item[]) => {
    for (const item of batch) {
      replace.run(item.name, item.section, item.time, JSON.stringify(item));
      unlink.run(item.name);
      for (const target of item.depends) link.run(item.name, target);
    }
  });
  return {
    put,
    newest: () => JSON.parse(newest.get<string>()),
    countIn: (section) => count.get<number>(section),
    usersOf: (name) => users.all(name),
    close: () => database.close(),
  };
}
