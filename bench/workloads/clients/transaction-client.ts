/** A client whose transactions read some keys of a map and write others (Tango, SOSP 2013, section 6.2). */
import { attach, type TangoMap } from '../../../index.ts';
import type { Distribution } from '../../harness/random.ts';
import { keyAt, keysOf, randomOf } from '../../harness/random.ts';
import type { FileLocation } from '../../stores/file-access.ts';
import { openPairs } from '../../stores/pairs.ts';
import type { TangoLocation } from '../../stores/tango-access.ts';
import type { LoadClient } from '../load.ts';

/** Retry almost without limit, because abandoned transactions would inflate the rate. */
const MANY_RETRIES = { retries: 1_000_000 };

export type TransactionLocation = TangoLocation | FileLocation;

export type TransactionTask = TransactionLocation & {
  readonly kind: 'transaction';
  /** The index of the client. Client 0 populates the shared keys, and each client its own keys. */
  readonly client: number;
  readonly reads: number;
  readonly writes: number;
  /** The number of additional keys that a transaction reads and increments. */
  readonly updates: number;
  readonly keys: number;
  readonly distribution: Distribution;
  /** What each client has to itself: nothing, a map, or a range of keys in the shared map. */
  readonly own: 'nothing' | 'map' | 'keys';
  /**
   * The percentage of transactions whose last read and last write go to the common map: a second map, which
   * all clients share whatever the value of `own`.
   */
  readonly sharePercent: number;
};

interface NumberMap {
  get(key: number): number | undefined;
  set(key: number, value: number): void;
}

/** The store in which one client runs its transactions. */
interface Store extends AsyncDisposable {
  /** The client's main map. All clients use the same one, unless `own` is 'map'. */
  readonly map: NumberMap;
  /** The common map (see `sharePercent`). It is the same as `map` if `sharePercent` is 0. */
  readonly common: NumberMap;
  transactSync(body: () => void): void;
  /** Absent if the store has only blocking calls. */
  readonly transact?: (body: () => void) => Promise<void>;
}

const FILL_BATCH_SIZE = 1000;
/** Values are reduced modulo this limit, so that sums remain 31-bit integers. */
const VALUE_LIMIT = 1_000_000;
const COMMON = 'common';
/** Each client uses one seed for its keys and another to decide whether to use the common map. */
const SEEDS_PER_CLIENT = 2;

export async function openTransactionClient(task: TransactionTask): Promise<LoadClient> {
  const store = await openStore(task);
  const { transact } = store;
  const maker = new TransactionMaker(task, store);
  const attempts = { made: 0, retried: 0, committed: 0 };
  const countAttempts = (body: () => void) => {
    let runs = 0;
    return {
      body: () => {
        runs++;
        body();
      },
      onCommitted: () => {
        attempts.made += runs;
        attempts.committed++;
        if (runs > 1) attempts.retried++;
      },
    };
  };
  return {
    callSync: () => {
      const { body, onCommitted } = countAttempts(maker.next());
      store.transactSync(body);
      onCommitted();
    },
    call:
      transact &&
      (async () => {
        const { body, onCommitted } = countAttempts(maker.next());
        await transact(body);
        onCommitted();
      }),
    takeCounts: () => {
      const { made, retried, committed } = attempts;
      attempts.made = attempts.retried = attempts.committed = 0;
      return { attempts: made, retried, committed };
    },
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

async function openStore(task: TransactionTask): Promise<Store> {
  const { client, own, sharePercent, keys } = task;
  const first = own === 'keys' ? client * keys : 0;
  if (task.store !== 'tangolog') {
    const pairs = await openPairs(task);
    if (own === 'keys' || client === 0) {
      pairs.transact(() => {
        for (let key = first; key < first + keys; key++)
          pairs.set(keyAt(task.distribution, key), 0);
      });
    }
    const transactSync = (body: () => void) => pairs.transact(body);
    return {
      map: pairs,
      common: pairs,
      transactSync,
      [Symbol.asyncDispose]: () => pairs[Symbol.asyncDispose](),
    };
  }
  const tango = await attach(task.handle, { link: task.link });
  const map = await tango.map<number, number>(own === 'map' ? `own-${client}` : 'shared');
  if (own !== 'nothing' || client === 0) await fill(map, first, task);
  const common = sharePercent > 0 ? await tango.map<number, number>(COMMON) : map;
  if (sharePercent > 0 && client === 0) await fill(common, 0, task);
  return {
    map: asNumberMap(map),
    common: asNumberMap(common),
    transactSync: (body) => tango.transactSync(body, MANY_RETRIES),
    transact: (body) => tango.transact(body, MANY_RETRIES),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

function asNumberMap(map: TangoMap<number, number>): NumberMap {
  return { get: (key) => map.get(key), set: (key, value) => map.setSync(key, value) };
}

async function fill(
  map: TangoMap<number, number>,
  from: number,
  task: TransactionTask,
): Promise<void> {
  const { keys, distribution } = task;
  for (let first = 0; first < keys; first += FILL_BATCH_SIZE) {
    const length = Math.min(FILL_BATCH_SIZE, keys - first);
    await Promise.all(
      Array.from({ length }, (_, i) => map.set(keyAt(distribution, from + first + i), 0)),
    );
  }
}

class TransactionMaker {
  readonly #task: TransactionTask;
  readonly #store: Store;
  readonly #firstKey: number;
  readonly #key: () => number;
  readonly #random: () => number;

  constructor(task: TransactionTask, store: Store) {
    const seed = task.client * SEEDS_PER_CLIENT;
    this.#task = task;
    this.#store = store;
    this.#firstKey = task.own === 'keys' ? task.client * task.keys : 0;
    this.#key = keysOf(task.distribution, task.keys, seed);
    this.#random = randomOf(seed + 1);
  }

  /** Returns the next transaction function. It uses the same keys when it is retried. */
  next(): () => void {
    const { reads, writes, updates, sharePercent } = this.#task;
    const chosen = this.#choose(reads + writes + updates);
    const { map, common } = this.#store;
    // The last read and the last write go to this map.
    const last = this.#random() * 100 < sharePercent ? common : map;
    const end = reads + writes;
    return () => {
      let sum = 1;
      for (let i = 0; i < reads; i++) sum += (i < reads - 1 ? map : last).get(chosen[i]) ?? 0;
      const value = sum % VALUE_LIMIT;
      for (let i = reads; i < end; i++) (i < end - 1 ? map : last).set(chosen[i], value);
      for (let i = end; i < chosen.length; i++) map.set(chosen[i], (map.get(chosen[i]) ?? 0) + 1);
    };
  }

  /** Chooses `count` distinct keys. */
  #choose(count: number): readonly number[] {
    const chosen: number[] = [];
    while (chosen.length < count) {
      const key = keyAt(this.#task.distribution, this.#firstKey + this.#key());
      if (!chosen.includes(key)) chosen.push(key);
    }
    return chosen;
  }
}
