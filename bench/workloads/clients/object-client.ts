/** A client that reads and writes one shared object, in any of the stores. */

import type { Client, ClientContext } from '../../define-workload.ts';
import { type Distribution, keyAt, keysOf, randomOf } from '../../harness/random.ts';
import { openStore } from '../../stores/open-store.ts';
import type { Calls, Key, Location, ObjectKind, Store } from '../../stores/store.ts';

export type ObjectTask = Location & {
  readonly object: ObjectKind;
  readonly writeRatio: number;
  readonly keys: number;
  readonly distribution: Distribution;
  readonly call: string;
  /** The number of operations per call. In a burst of several, the writes come before the reads. */
  readonly burst: number;
};

/** What a client does with an object. `sequence` numbers the writes, and most kinds store it as the value. */
export interface ObjectCalls {
  read(key: Key): unknown;
  write(key: Key, sequence: number): unknown;
}

const FILL_BATCH_SIZE = 256;
/** The key that holds the value of a counter or a register. */
const SINGLE_KEY = 0;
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
  const store = use(await openStore(task, task.object));
  if (index === 0) await fill(store, task);
  const { blocking, awaited, transact } = store;
  const operations = new Operations(task, index);
  const blockingCall = blocking && operations.blocking(objectOf(task.object, blocking));
  // A store that only blocks cannot run the operations of a burst concurrently. If promises are requested,
  // it runs the burst as one transaction instead.
  const isOneTransaction =
    task.call === 'promise' && task.burst > 1 && !awaited && blockingCall && transact;
  return {
    operationsPerCall: task.burst,
    callSync: isOneTransaction ? () => transact(blockingCall) : blockingCall,
    call: awaited && operations.awaited(objectOf(task.object, awaited)),
    counts: operations.counts,
  };
}

/** Builds the calls of a client, and counts its writes and the reads that return a value. */
class Operations {
  readonly counts = { found: 0, writes: 0 };
  readonly #task: ObjectTask;
  readonly #key: () => Key;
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

/** Chooses the calls that read and write an object of this kind. */
export function objectOf(kind: ObjectKind, calls: Calls): ObjectCalls {
  const { get, put, remove, increment, range, push, shift, work, lock } = calls;
  const append = (_key: Key, sequence: number) => push(sequence);
  switch (kind) {
    case 'map':
      return { read: get, write: put };
    case 'sorted-map':
      return { read: range, write: put };
    case 'set':
      // Every second write deletes its key.
      return {
        read: get,
        write: (key, sequence) => (sequence % 2 === 0 ? put(key, 0) : remove(key)),
      };
    case 'counter':
      return { read: () => get(SINGLE_KEY), write: () => increment(SINGLE_KEY) };
    case 'register':
      return { read: () => get(SINGLE_KEY), write: (_key, sequence) => put(SINGLE_KEY, sequence) };
    case 'list':
    case 'ledgers':
      return { read: get, write: append };
    case 'queue':
      return { read: () => shift(), write: append };
    case 'jobs':
      return { read: work, write: append };
    case 'lock':
      return { read: lock, write: lock };
  }
}

/** Populates the object. Every write passes the number 0, because an odd number deletes from a set. */
export async function fill(
  { awaited, blocking, transact }: Store,
  {
    store,
    object,
    keys,
    distribution,
  }: Pick<ObjectTask, 'store' | 'object' | 'keys' | 'distribution'>,
): Promise<void> {
  const count = KINDS_WITH_KEYS.has(object) ? keys : 1;
  // A peer's file is filled fastest by one transaction.
  if (blocking && transact && store !== 'tangolog') {
    const { write } = objectOf(object, blocking);
    return transact(() => {
      for (let key = 0; key < count; key++) write(keyAt(distribution, key), 0);
    });
  }
  const { write } = objectOf(object, awaited as Calls);
  for (let first = 0; first < count; first += FILL_BATCH_SIZE) {
    const length = Math.min(FILL_BATCH_SIZE, count - first);
    await Promise.all(Array.from({ length }, (_, i) => write(keyAt(distribution, first + i), 0)));
  }
}
