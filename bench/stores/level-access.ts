/**
 * The adapter for LevelDB. All threads open the same files. The writes that a thread makes before the batch
 * is sent, which happens in a microtask, form one batch.
 */

import { coalesce } from './coalesce.ts';
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';
import { loadPeer } from './peer-packages.ts';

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
  close(): Promise<void>;
}

interface Package {
  readonly ClassicLevel: new (path: string, options: object) => Database;
}

export async function openLevelAccess(
  location: LevelLocation,
  kind: ObjectKind,
): Promise<ObjectAccess> {
  const { ClassicLevel } = loadPeer(LEVEL) as Package;
  // Without `multithreading`, only the first thread could open the database.
  const database = new ClassicLevel(location.path, { multithreading: true });
  await database.open();
  return {
    awaited: objectOf(kind, callsOf(database, location.isOnDisk)),
    [Symbol.asyncDispose]: () => database.close(),
  };
}

function callsOf(database: Database, sync: boolean): KeyedCalls {
  let operations: Operation[] = [];
  const writeBatch = coalesce(() => {
    const batch = operations;
    operations = [];
    return database.batch(batch, { sync });
  });
  const write = (operation: Operation): Promise<void> => {
    operations.push(operation);
    return writeBatch();
  };
  return {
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
}
