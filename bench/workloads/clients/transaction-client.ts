/** Transactions that read some keys of a map and write others (Tango, SOSP 2013, section 6.2). */
import { attach, type TangoMap } from '../../../index.ts';
import type { Distribution } from '../../harness/random.ts';
import { keysOf, randomOf } from '../../harness/random.ts';
import type { FilePlace } from '../../stores/file-access.ts';
import { openPairs } from '../../stores/pairs.ts';
import type { TangoPlace } from '../../stores/tango-access.ts';
import type { LoadClient } from '../load.ts';

/** A transaction that gives up would be cheap. */
const TRY_ON = { retries: 1_000_000 };

export type TransactionPlace = TangoPlace | FilePlace;

export type TransactionTask = TransactionPlace & {
  readonly kind: 'transaction';
  /** From 0. The first one fills what all of them share. */
  readonly client: number;
  readonly reads: number;
  readonly writes: number;
  /** Further keys, which are read and set to one more. */
  readonly updates: number;
  readonly keys: number;
  readonly distribution: Distribution;
  /** What each client has for itself. */
  readonly own: 'nothing' | 'map' | 'keys';
  /** Of the transactions, that read and write one of their keys in a map that all clients share. */
  readonly sharePercent: number;
};

interface Numbers {
  get(key: number): number | undefined;
  set(key: number, value: number): void;
}

/** What the transactions of one client are made in. */
interface Store extends AsyncDisposable {
  readonly map: Numbers;
  /** That all clients share. */
  readonly common: Numbers;
  transactSync(body: () => void): void;
  /** Absent: the store only blocks. */
  readonly transact?: (body: () => void) => Promise<void>;
}

const SET_AT_ONCE = 1000;
/** Sums stay numbers of 31 bits, whatever is added. */
const VALUE_LIMIT = 1_000_000;
const COMMON = 'common';
/** Two clients choose different keys, and one client chooses keys and shares independently. */
const SEEDS_PER_CLIENT = 2;

export async function openTransactionClient(task: TransactionTask): Promise<LoadClient> {
  const store = await openStore(task);
  const { transact } = store;
  const maker = new TransactionMaker(task, store);
  const attempts = { made: 0, retried: 0, committed: 0 };
  const counted = (body: () => void) => {
    let runs = 0;
    return {
      body: () => {
        runs++;
        body();
      },
      ended: () => {
        attempts.made += runs;
        attempts.committed++;
        if (runs > 1) attempts.retried++;
      },
    };
  };
  return {
    callSync: () => {
      const { body, ended } = counted(maker.next());
      store.transactSync(body);
      ended();
    },
    call:
      transact &&
      (async () => {
        const { body, ended } = counted(maker.next());
        await transact(body);
        ended();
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
        for (let key = first; key < first + keys; key++) pairs.set(key, 0);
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
  if (own !== 'nothing' || client === 0) await fill(map, first, keys);
  const common = sharePercent > 0 ? await tango.map<number, number>(COMMON) : map;
  if (sharePercent > 0 && client === 0) await fill(common, 0, keys);
  return {
    map: numbersOf(map),
    common: numbersOf(common),
    transactSync: (body) => tango.transactSync(body, TRY_ON),
    transact: (body) => tango.transact(body, TRY_ON),
    [Symbol.asyncDispose]: () => tango.close(),
  };
}

function numbersOf(map: TangoMap<number, number>): Numbers {
  return { get: (key) => map.get(key), set: (key, value) => map.setSync(key, value) };
}

async function fill(map: TangoMap<number, number>, from: number, keys: number): Promise<void> {
  for (let first = 0; first < keys; first += SET_AT_ONCE) {
    const length = Math.min(SET_AT_ONCE, keys - first);
    await Promise.all(Array.from({ length }, (_, i) => map.set(from + first + i, 0)));
  }
}

class TransactionMaker {
  readonly #task: TransactionTask;
  readonly #store: Store;
  readonly #first: number;
  readonly #key: () => number;
  readonly #random: () => number;

  constructor(task: TransactionTask, store: Store) {
    const seed = task.client * SEEDS_PER_CLIENT;
    this.#task = task;
    this.#store = store;
    this.#first = task.own === 'keys' ? task.client * task.keys : 0;
    this.#key = keysOf(task.distribution, task.keys, seed);
    this.#random = randomOf(seed + 1);
  }

  /** The keys stay the same when the body runs again. */
  next(): () => void {
    const { reads, writes, updates, sharePercent } = this.#task;
    const chosen = this.#choose(reads + writes + updates);
    const { map, common } = this.#store;
    // The last key that is read, and the last one that is written.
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

  /** Different ones. */
  #choose(count: number): readonly number[] {
    const chosen: number[] = [];
    while (chosen.length < count) {
      const key = this.#first + this.#key();
      if (!chosen.includes(key)) chosen.push(key);
    }
    return chosen;
  }
}
