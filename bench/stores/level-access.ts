/**
 * The adapter for LevelDB. All threads open the same files. The writes that a thread makes before the batch
 * is sent, which happens in a microtask, form one batch.
 */

import { batched } from './coalesce.ts';
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';
import { loadPeer } from './peer-packages.ts';
import { FIELDS, type RecordCalls } from './record-calls.ts';

export const LEVEL = 'classic-level';

export interface LevelLocation {
  readonly store: 'level';
  readonly path: string;
  readonly isOnDisk: boolean;
}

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

async function connect({ path, isOnDisk: sync }: LevelLocation) {
  const peer = loadPeer(LEVEL) as { ClassicLevel: new (path: string, options: object) => Database };
  // Without `multithreading`, only the first thread could open the database.
  const database = new peer.ClassicLevel(path, { multithreading: true, cacheSize: CACHE_BYTES });
  await database.open();
  return { database, write: batched<Operation>((batch) => database.batch(batch, { sync })) };
}

export async function openLevelAccess(
  location: LevelLocation,
  kind: ObjectKind,
): Promise<ObjectAccess> {
  const { database, write } = await connect(location);
  const calls: KeyedCalls = {
    get: (key) => {
      const value = database.getSync(String(key));
      return value === undefined ? undefined : Number(value);
    },
    put: (key, value) => write({ type: 'put', key: String(key), value: String(value) }),
    remove: (key) => write({ type: 'del', key: String(key) }),
    addOne: () => {
      throw new Error('LevelDB has no transactions');
    },
  };
  return { awaited: objectOf(kind, calls), [Symbol.asyncDispose]: () => database.close() };
}

/** Each field has its own key, because rewriting a record without a transaction would lose updates. */
export async function openLevelRecords(location: LevelLocation): Promise<RecordCalls> {
  const { database, write } = await connect(location);
  const readField = (key: string, field: string) => database.getSync(`${key}!${field}`) ?? '';
  const update = (key: string, field: string, value: string) =>
    write({ type: 'put', key: `${key}!${field}`, value });
  return {
    read: (key) => Object.fromEntries(FIELDS.map((one) => [one, readField(key, one)])),
    async scan(gte, count) {
      const records = new Map<string, Record<string, string>>();
      const iterator = database.iterator({ gte, limit: count * FIELDS.length });
      for (const [name, value] of await iterator.all()) {
        const [key, field] = name.split('!');
        records.set(key, Object.assign(records.get(key) ?? {}, { [field]: value }));
      }
      return [...records];
    },
    insert: (key, fields) => Promise.all(FIELDS.map((field) => update(key, field, fields[field]))),
    update,
    [Symbol.asyncDispose]: () => database.close(),
  };
}
