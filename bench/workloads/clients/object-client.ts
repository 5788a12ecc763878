/** A client that reads and writes one shared object, in any of the stores. */

import type { Client, ClientContext } from '../../define-workload.ts';
import type { Distribution } from '../../harness/random.ts';
import { keyAt, keysOf, randomOf } from '../../harness/random.ts';
import { type FileLocation, openFileAccess } from '../../stores/file-access.ts';
import type { ObjectAccess, ObjectCalls, ObjectKind } from '../../stores/keyed-calls.ts';
import { type LevelLocation, openLevelAccess } from '../../stores/level-access.ts';
import { type OwnerLocation, openOwnerAccess } from '../../stores/owner-access.ts';
import { openRedisAccess, type RedisLocation } from '../../stores/redis-access.ts';
import { openTangoAccess, type TangoLocation } from '../../stores/tango-access.ts';
import { openZooKeeperAccess, type ZooKeeperLocation } from '../../stores/zookeeper-access.ts';

/** How a client reaches its store. It is structured-cloneable, except that a port must be transferred. */
export type ObjectLocation =
  | TangoLocation
  | FileLocation
  | LevelLocation
  | OwnerLocation
  | RedisLocation
  | ZooKeeperLocation;

export type ObjectTask = ObjectLocation & {
  readonly object: ObjectKind;
  readonly writeRatio: number;
  readonly keys: number;
  readonly distribution: Distribution;
  readonly call: string;
  /** The number of operations per call. In a burst of several, the writes come before the reads. */
  readonly burst: number;
};

const FILL_BATCH_SIZE = 256;
/** Each client uses one seed for its keys and another for choosing between a read and a write. */
const SEEDS_PER_CLIENT = 2;
/** The object kinds that are populated with all keys, so that reads find them. Other kinds get one write. */
const KINDS_WITH_KEYS: ReadonlySet<ObjectKind> = new Set(['map', 'set', 'list', 'sorted-map']);

/** Opens the client. Client 0 populates the object. */
export async function client({
  data: task,
  index,
  use,
}: ClientContext<ObjectTask>): Promise<Client> {
  const access = use(await openAccess(task, task.object));
  if (index === 0) await fill(access, task);
  const { blocking, awaited, transact } = access;
  const operations = new Operations(task, index);
  const blockingCall = blocking && operations.blocking(blocking);
  // A store that only blocks cannot run the operations of a burst concurrently. If promises are requested,
  // it runs the burst as one transaction instead.
  const isOneTransaction = task.call === 'promise' && task.burst > 1 && blockingCall && transact;
  return {
    operationsPerCall: task.burst,
    callSync: isOneTransaction ? () => transact(blockingCall) : blockingCall,
    call: awaited && operations.awaited(awaited),
    counts: operations.counts,
  };
}

/** Builds the calls of a client, and counts its writes and the reads that return a value. */
class Operations {
  readonly counts = { found: 0, writes: 0 };
  readonly #task: ObjectTask;
  readonly #key: () => number;
  readonly #random: () => number;
  #writeNumber = 0;

  constructor(task: ObjectTask, client: number) {
    const seed = client * SEEDS_PER_CLIENT;
    this.#task = task;
    const { distribution } = task;
    const index = keysOf(distribution, task.keys, seed);
    this.#key = distribution === 'strings' ? () => keyAt(distribution, index()) : index;
    this.#random = randomOf(seed + 1);
  }

  blocking(calls: ObjectCalls): () => void {
    const { burst, writeRatio } = this.#task;
    if (burst === 1) {
      return () => {
        const key = this.#key();
        if (this.#isWrite()) calls.write(key, this.#writeNumber++);
        else this.#countIfFound(calls.read(key));
      };
    }
    const writes = Math.round(burst * writeRatio);
    const key = this.#key;
    const { read, write } = calls;
    // This loop must contain nothing but the calls, because a read can take as little as 30 ns.
    return () => {
      for (let i = 0; i < writes; i++) write(key(), this.#writeNumber++);
      let found = 0;
      for (let i = writes; i < burst; i++) if (read(key()) !== undefined) found++;
      this.counts.found += found;
      this.counts.writes += writes;
    };
  }

  awaited(calls: ObjectCalls): () => Promise<void> {
    const { burst, writeRatio } = this.#task;
    if (burst === 1) {
      return async () => {
        const key = this.#key();
        if (this.#isWrite()) await calls.write(key, this.#writeNumber++);
        else this.#countIfFound(await calls.read(key));
      };
    }
    const writes = Math.round(burst * writeRatio);
    const key = this.#key;
    return async () => {
      if (writes > 0) {
        this.counts.writes += writes;
        await Promise.all(
          Array.from({ length: writes }, () => calls.write(key(), this.#writeNumber++)),
        );
      }
      const promises: Promise<unknown>[] = [];
      for (let i = writes; i < burst; i++) {
        const read = calls.read(key());
        // Most stores read synchronously, and awaiting such a read would cost more than the read.
        if (read instanceof Promise) promises.push(read);
        else this.#countIfFound(read);
      }
      for (const read of await Promise.all(promises)) this.#countIfFound(read);
    };
  }

  #isWrite(): boolean {
    const isWrite = this.#random() < this.#task.writeRatio;
    if (isWrite) this.counts.writes++;
    return isWrite;
  }

  #countIfFound(read: unknown): void {
    if (read !== undefined) this.counts.found++;
  }
}

/** Opens the object for the calling thread. */
export async function openAccess(
  location: ObjectLocation,
  kind: ObjectKind,
): Promise<ObjectAccess> {
  switch (location.store) {
    case 'tangolog':
      return openTangoAccess(location, kind);
    case 'level':
      return openLevelAccess(location, kind);
    case 'redis':
      return openRedisAccess(location, kind);
    case 'postMessage':
      return openOwnerAccess(location, kind);
    case 'zookeeper':
      return openZooKeeperAccess(location, kind);
    default:
      return openFileAccess(location, kind);
  }
}

/** Populates the object. Every write passes the number 0, because an odd number deletes from a set. */
async function fill(
  access: ObjectAccess,
  { object, keys, distribution }: ObjectTask,
): Promise<void> {
  const { awaited, blocking, transact } = access;
  const count = KINDS_WITH_KEYS.has(object) ? keys : 1;
  if (blocking !== undefined && transact !== undefined) {
    return transact(() => {
      for (let key = 0; key < count; key++) blocking.write(keyAt(distribution, key), 0);
    });
  }
  for (let first = 0; first < count; first += FILL_BATCH_SIZE) {
    const length = Math.min(FILL_BATCH_SIZE, count - first);
    await Promise.all(
      Array.from({ length }, (_, i) => awaited?.write(keyAt(distribution, first + i), 0)),
    );
  }
}
