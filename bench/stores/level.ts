/**
 * The adapter for LevelDB. All threads open the same files. The writes that a thread makes before the batch
 * is sent, which happens in a microtask, form one batch.
 */
import { loadPeer } from './peer-packages.ts';
import {
  batched,
  type Calls,
  type Fields,
  type FileLocation,
  type Key,
  type Kind,
  type Store,
  storeOf,
} from './store.ts';

type Operation =
  | { readonly type: 'put'; readonly key: string; readonly value: string }
  | { readonly type: 'del'; readonly key: string };

/** The part of classic-level's database that the benchmarks use. */
interface Database {
  open(): Promise<void>;
  /** Reads the latest state. It is used because it is faster than the async `get`. */
  getSync(key: string): string | undefined;
  batch(operations: readonly Operation[], options: { sync: boolean }): Promise<void>;
  iterator(options: { gte: string; limit: number }): { all(): Promise<[string, string][]> };
  close(): Promise<void>;
}

/** The default block cache of 8 MiB would hold only a part of the data. */
const CACHE_BYTES = 2 ** 28;

export async function openLevel(
  { path, isSynced: sync, fieldNames = [] }: FileLocation,
  kind: Kind,
): Promise<Store> {
  const peer = loadPeer('classic-level') as {
    ClassicLevel: new (path: string, options: object) => Database;
  };
  // Without `multithreading`, only the first thread could open the database.
  const database = new peer.ClassicLevel(path, { multithreading: true, cacheSize: CACHE_BYTES });
  await database.open();
  const write = batched<Operation>((batch) => database.batch(batch, { sync }));
  const awaited =
    kind === 'records' ? recordCalls(database, write, fieldNames) : pairCalls(database, write);
  return storeOf(() => database.close(), { awaited });
}

function pairCalls(database: Database, write: (operation: Operation) => unknown): Partial<Calls> {
  return {
    get: (key) => {
      const value = database.getSync(String(key));
      return value === undefined ? undefined : Number(value);
    },
    put: (key, value) => write({ type: 'put', key: String(key), value: String(value) }),
    remove: (key) => write({ type: 'del', key: String(key) }),
  };
}

/** Each field has its own key, because rewriting a record without a transaction would lose updates. */
function recordCalls(
  database: Database,
  write: (operation: Operation) => unknown,
  names: readonly string[],
): Partial<Calls> {
  const readField = (key: Key, field: string) => database.getSync(`${key}!${field}`) ?? '';
  const setField = (key: Key, field: string, value: string) =>
    write({ type: 'put', key: `${key}!${field}`, value });
  return {
    get: (key) => Object.fromEntries(names.map((one) => [one, readField(key, one)])),
    async scan(gte, count) {
      const records = new Map<string, Record<string, string>>();
      const iterator = database.iterator({ gte, limit: count * names.length });
      for (const [name, value] of await iterator.all()) {
        const [key, field] = name.split('!');
        records.set(key, Object.assign(records.get(key) ?? {}, { [field]: value }));
      }
      return [...records];
    },
    put: (key, fields) =>
      Promise.all(names.map((field) => setField(key, field, (fields as Fields)[field]))),
    setField,
  };
}
