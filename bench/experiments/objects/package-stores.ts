/**
 * The records of the experiment `large-maps`, and the stores that hold them with the same two indexes. The
 * records resemble a package index: most are small, a few have hundreds of files or a long description.
 */
import type { Tango, TangoHandle } from '../../../index.ts';
import { loadPeer } from '../../stores/peer-packages.ts';
import type { Sqlite } from '../../stores/sqlite.ts';

export interface PackageOptions {
  /** The URL of a tangolog build's index.js. If undefined, the store is `peer`. */
  readonly build?: string | undefined;
  /** 'lmdb' or 'sqlite'. */
  readonly peer?: string | undefined;
  readonly directory: string;
  readonly isSorted?: boolean;
  /** Whether the indexes have `stored: false`. A peer always stores its indexes. */
  readonly isUnstored?: boolean;
  readonly cacheBytes?: number;
  readonly historyBytes?: number | undefined;
  /** The log to attach to, in a worker thread. */
  readonly handle?: TangoHandle | undefined;
}

export type Package = ReturnType<typeof packageOf>;
type Pairs = Iterable<readonly [string, Package]>;

export interface PackageStore extends AsyncDisposable {
  readonly tango?: Tango;
  /** Stores the records, and resolves once they are on disk. */
  put(pairs: Pairs): Promise<unknown>;
  get(key: string): Package;
  values(): Iterable<Package>;
  /** Queries the index with one row per file, and returns the keys with their decoded records. */
  ownersOf(file: string): [string, Package][];
  /** Like ownersOf(), but reads only the keys. */
  ownerKeysOf(file: string): string[];
}

const TEXT = 'a short description of the package, and of what it is for; '.repeat(400);

export const nameOf = (n: number): string => `lib${n % 1000}-package-${n}`;
export const fileOf = (n: number, i: number): string => `/usr/share/doc/package-${n}/file-${i}.txt`;

export function packageOf(n: number, mtime = 1.7e12 + n) {
  const hash = Math.imul(n, 0x9e37_79b1) >>> 8;
  const files = n % 1000 === 999 ? 300 : n % 10 === 9 ? 8 : 1;
  const alternatives = (i: number) => [nameOf((hash + i) % 5000), `>= ${i}.${hash % 10}`];
  return {
    size: n,
    mtime,
    section: `section-${hash % 60}`,
    description: TEXT.slice(0, n % 500 === 250 ? 20_000 : 20 + (hash % 160)),
    depends: Array.from({ length: hash % 6 }, (_, i) => alternatives(i)),
    files: Array.from({ length: files }, (_, i) => fileOf(n, i)),
  };
}

export async function openPackages(options: PackageOptions): Promise<PackageStore> {
  const { build, peer, isSorted, isUnstored, handle, ...openOptions } = options;
  if (build === undefined) return (peer === 'lmdb' ? openLmdb : openSqlite)(options.directory);
  const { attach, open } = (await import(build)) as typeof import('../../../index.ts');
  const tango = await (handle ? attach(handle) : open(openOptions));
  const indexes = isUnstored
    ? ({
        section: { by: 'section', stored: false },
        file: { each: 'files', stored: false },
      } as const)
    : ({ section: 'section', file: { each: 'files' } } as const);
  const map = await (isSorted
    ? tango.sortedMap<string, Package>('packages', { indexes })
    : tango.map<string, Package>('packages', { indexes }));
  return {
    tango,
    put: (pairs) => Promise.all(Array.from(pairs, ([key, value]) => map.set(key, value))),
    get: (key) => map.get(key)!,
    values: () => map.values(),
    ownersOf: (file) => map.find('file', file),
    ownerKeysOf: (file) => [...map.keys({ index: 'file', equals: file })],
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

/** The part of an lmdb database that this file uses. */
interface LmdbDatabase<V> {
  openDB<T>(name: string, options?: object): LmdbDatabase<T>;
  get(key: string): V | undefined;
  getValues(key: string): Iterable<V>;
  getRange(): Iterable<{ value: V }>;
  putSync(key: string, value: V): void;
  removeSync(key: string, value: V): void;
  transaction(body: () => void): Promise<void>;
  resetReadTxn(): void;
  close(): Promise<void>;
}

function openLmdb(path: string): PackageStore {
  const lmdb = loadPeer('lmdb') as { open(options: object): LmdbDatabase<never> };
  const root = lmdb.open({ path, noSubdir: false, noMemInit: true, overlappingSync: false });
  const packages = root.openDB<Package>('packages', { sharedStructuresKey: Symbol.for('shapes') });
  const [sections, files] = ['sections', 'files'].map((name) =>
    root.openDB<string>(name, { dupSort: true, encoding: 'ordered-binary' }),
  );
  const index = (change: 'putSync' | 'removeSync', name: string, value: Package): void => {
    sections[change](value.section, name);
    for (const file of value.files) files[change](file, name);
  };
  const put = (pairs: Pairs): void => {
    for (const [name, value] of pairs) {
      const old = packages.get(name);
      if (old !== undefined) index('removeSync', name, old);
      packages.putSync(name, value);
      index('putSync', name, value);
    }
  };
  const ownerKeysOf = (file: string): string[] => {
    root.resetReadTxn();
    return [...files.getValues(file)];
  };
  return {
    put: (pairs) => root.transaction(() => put(pairs)),
    get(key) {
      root.resetReadTxn();
      return packages.get(key)!;
    },
    *values() {
      for (const { value } of packages.getRange()) yield value;
    },
    ownersOf: (file) => ownerKeysOf(file).map((name) => [name, packages.get(name)!]),
    ownerKeysOf,
    [Symbol.asyncDispose]: () => root.close(),
  };
}

function openSqlite(directory: string): PackageStore {
  const database = new (loadPeer('better-sqlite3') as Sqlite)(`${directory}/packages.db`);
  for (const pragma of ['journal_mode = WAL', 'synchronous = FULL']) database.pragma(pragma);
  database.exec(`
    CREATE TABLE IF NOT EXISTS packages (name TEXT PRIMARY KEY, section TEXT, value TEXT);
    CREATE INDEX IF NOT EXISTS sections ON packages (section);
    CREATE TABLE IF NOT EXISTS files (file TEXT, name TEXT, PRIMARY KEY (file, name)) WITHOUT ROWID`);
  const select = database.prepare('SELECT value FROM packages WHERE name = ?').pluck();
  const scan = database.prepare('SELECT value FROM packages').pluck();
  const owners = database
    .prepare('SELECT name, value FROM files JOIN packages USING (name) WHERE file = ?')
    .raw();
  const ownerKeys = database.prepare('SELECT name FROM files WHERE file = ?').pluck();
  const replace = database.prepare('REPLACE INTO packages VALUES (?, ?, ?)');
  const addFile = database.prepare('INSERT INTO files VALUES (?, ?)');
  const deleteFile = database.prepare('DELETE FROM files WHERE file = ? AND name = ?');
  const get = (name: string): Package => JSON.parse(select.get<string>(name) ?? 'null');
  const { immediate: put } = database.transaction((pairs: Pairs) => {
    for (const [name, value] of pairs) {
      for (const file of get(name)?.files ?? []) deleteFile.run(file, name);
      replace.run(name, value.section, JSON.stringify(value));
      for (const file of value.files) addFile.run(file, name);
    }
  });
  return {
    // Let timers run between batches, as tangolog does.
    put: (pairs) => new Promise((resolve) => setImmediate(resolve, put(pairs))),
    get,
    *values() {
      for (const text of scan.iterate<string>()) yield JSON.parse(text);
    },
    ownersOf: (file) => (owners.all(file) as string[][]).map((row) => [row[0], JSON.parse(row[1])]),
    ownerKeysOf: (file) => ownerKeys.all(file) as string[],
    [Symbol.asyncDispose]: async () => database.close(),
  };
}
