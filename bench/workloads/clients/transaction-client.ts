/** A client whose transactions read some keys of a map and write others (Tango, SOSP 2013, section 6.2). */
import type { Client, ClientContext } from '../../define-workload.ts';
import { type Distribution, keyAt, keysOf, randomOf } from '../../harness/random.ts';
import { type NumberMap, openNumberMap } from '../../stores/open-store.ts';
import type { Key, Location } from '../../stores/store.ts';
import { attachTo, openTangolog } from '../../stores/tangolog.ts';

/** Retry almost without limit, because abandoned transactions would inflate the rate. */
const MANY_RETRIES = { retries: 1_000_000 };

export type TransactionTask = Location & {
  readonly reads: number;
  readonly writes: number;
  /** The number of additional keys that a transaction reads and increments. */
  readonly updates: number;
  readonly keys: number;
  readonly distribution: Distribution;
  /** What each client has to itself: nothing, a map, or a range of keys in the shared map. */
  readonly objects: 'shared' | 'own' | 'own-keys';
  /**
   * The percentage of transactions whose last read and last write go to the common map: a second map, which
   * all clients share whatever the value of `objects`.
   */
  readonly sharePercent: number;
};

type MapCalls = NumberMap['blocking'];

/** The maps in which one client runs its transactions. */
interface Maps extends AsyncDisposable {
  /** The client's main map. All clients use the same one, unless `objects` is 'own'. */
  readonly map: MapCalls;
  /** The common map (see `sharePercent`). It is the same as `map` if `sharePercent` is 0. */
  readonly common: MapCalls;
  transactSync(body: () => void): void;
  /** Absent if the store has only blocking calls. */
  readonly transact?: (body: () => void) => Promise<void>;
}

const FILL_BATCH_SIZE = 500;
/** Values are reduced modulo this limit, so that sums remain 31-bit integers. */
const VALUE_LIMIT = 1_000_000;
/** Each client uses one seed for its keys and another to decide whether to use the common map. */
const SEEDS_PER_CLIENT = 2;

/** Opens the client. Client 0 populates the shared keys, and each client its own keys. */
export async function client({
  data: task,
  index,
  use,
}: ClientContext<TransactionTask>): Promise<Client> {
  const store = use(await openMaps(task, index));
  const { map, common, transact } = store;
  if (task.objects !== 'shared' || index === 0) fill(store, map, keysOfClient(task, index));
  if (common !== map && index === 0) fill(store, common, keysOfClient(task, 0));
  const next = transactionsOf(task, store, index);
  const counts = { aborted: 0, retried: 0 };
  const countAttempts = (body: () => void) => {
    let attempts = 0;
    return (): void => {
      if (++attempts > 1) counts.aborted++;
      if (attempts === 2) counts.retried++;
      body();
    };
  };
  return {
    callSync: () => store.transactSync(countAttempts(next())),
    call: transact && (() => transact(countAttempts(next()))),
    counts,
  };
}

/** Returns the sum of the values that the transactions of all clients can write. */
export async function sumOfValues(task: TransactionTask, clients: number): Promise<number> {
  let sum = 0;
  for (let index = 0; index < (task.objects === 'shared' ? 1 : clients); index++) {
    await using store = await openMaps(task, index);
    for (const map of new Set([store.map, store.common])) {
      for (const key of keysOfClient(task, index)) sum += map.get(key) ?? 0;
    }
  }
  return sum;
}

async function openMaps(task: TransactionTask, index: number): Promise<Maps> {
  if (task.store !== 'tangolog') {
    const { blocking: map, transact, [Symbol.asyncDispose]: close } = await openNumberMap(task);
    return { map, common: map, transactSync: transact, [Symbol.asyncDispose]: close };
  }
  const tango = await attachTo(task);
  const openMap = async (name: string) =>
    (await openTangolog(tango, 'map', name)).blocking as MapCalls;
  const map = await openMap(task.objects === 'own' ? `own-${index}` : 'shared');
  return {
    map,
    common: task.sharePercent > 0 ? await openMap('common') : map,
    transactSync: (body) => tango.transactSync(body, MANY_RETRIES),
    transact: (body) => tango.transact(body, MANY_RETRIES),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

function keysOfClient({ objects, keys, distribution }: TransactionTask, index: number): Key[] {
  const first = objects === 'own-keys' ? index * keys : 0;
  return Array.from({ length: keys }, (_, i) => keyAt(distribution, first + i));
}

function fill(store: Maps, map: MapCalls, keys: readonly Key[]): void {
  for (let first = 0; first < keys.length; first += FILL_BATCH_SIZE) {
    store.transactSync(() => {
      for (const key of keys.slice(first, first + FILL_BATCH_SIZE)) map.put(key, 0);
    });
  }
}

/** Returns a function that makes the next transaction function, which uses the same keys when retried. */
function transactionsOf(task: TransactionTask, { map, common }: Maps, index: number) {
  const { reads, writes, updates, sharePercent, distribution, keys } = task;
  const firstKey = task.objects === 'own-keys' ? index * keys : 0;
  const nextKey = keysOf(distribution, keys, index * SEEDS_PER_CLIENT);
  const random = randomOf(index * SEEDS_PER_CLIENT + 1);
  const end = reads + writes;
  return (): (() => void) => {
    const chosen: Key[] = [];
    while (chosen.length < end + updates) {
      const key = keyAt(distribution, firstKey + nextKey());
      if (!chosen.includes(key)) chosen.push(key);
    }
    // The last read and the last write go to this map.
    const last = random() * 100 < sharePercent ? common : map;
    return () => {
      let sum = 0;
      for (let i = 0; i < reads; i++) sum += (i < reads - 1 ? map : last).get(chosen[i]) ?? 0;
      const value = 1 + (sum % VALUE_LIMIT);
      for (let i = reads; i < end; i++) (i < end - 1 ? map : last).put(chosen[i], value);
      for (let i = end; i < chosen.length; i++) map.put(chosen[i], (map.get(chosen[i]) ?? 0) + 1);
    };
  };
}
