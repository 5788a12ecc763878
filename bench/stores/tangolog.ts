/** The adapter for tangolog. It also runs on earlier builds, and loads this build only to attach to a log. */
import { setImmediate } from 'node:timers/promises';
import type {
  Tango,
  TangoHandle,
  TangoJobs,
  TangoLedgers,
  TangoLock,
  TangoMap,
  TangoNamespace,
  TangoSortedMap,
} from '../../index.ts';
import {
  childOf,
  DATA,
  initialPaths,
  type NodeAccess,
  type NodeCalls,
  nodeOf,
} from './node-calls.ts';
import {
  type Calls,
  type Fields,
  type Key,
  type KeyedRecord,
  type Kind,
  LEDGER_ENTRIES,
  LEDGER_ENTRY_BYTES,
  RANGE_ENTRIES,
  type Store,
  type StoreParts,
  storeOf,
  type TangoLocation,
} from './store.ts';

/** Attaches to the log at a location until the store is closed, or uses an open log and leaves it open. */
export async function openTangolog(
  at: TangoLocation | Tango,
  kind: Kind,
  name = 'measured',
): Promise<Store> {
  const tango = 'transactSync' in at ? at : await attachTo(at);
  const transact = (body: () => void) => tango.transactSync(body);
  return storeOf(() => tango !== at && tango.close(), {
    ...(await callsOf(tango, kind, name)),
    transact,
  });
}

export async function attachTo({ handle, link }: TangoLocation): Promise<Tango> {
  return (await import('../../index.ts')).attach(handle as TangoHandle, { link });
}

/** Reads are synchronous in both styles, because they read the thread's view. */
async function callsOf(tango: Tango, kind: Kind, name: string): Promise<StoreParts> {
  switch (kind) {
    case 'map':
      return mapCalls(await tango.map(name));
    case 'sorted-map':
    case 'records': {
      const map = await tango.sortedMap<Key, unknown>(name);
      return mapCalls(map, {
        range: (gte) => [...map.range({ gte, limit: RANGE_ENTRIES })],
        scan: (gte, limit) => [...map.range({ gte, limit })] as KeyedRecord[],
      });
    }
    case 'set': {
      const set = await tango.set<Key>(name);
      return {
        reads: { get: (key) => set.has(key) },
        blocking: { put: (key) => set.addSync(key), remove: (key) => set.deleteSync(key) },
        awaited: { put: (key) => set.add(key), remove: (key) => set.delete(key) },
      };
    }
    case 'counter': {
      const counter = await tango.counter(name);
      return {
        reads: { get: () => counter.value },
        blocking: { increment: () => counter.addSync() },
        awaited: { increment: () => counter.add() },
      };
    }
    case 'register': {
      const register = await tango.register(name);
      return {
        reads: { get: () => register.get() },
        blocking: { put: (_key, value) => register.setSync(value) },
        awaited: { put: (_key, value) => register.set(value) },
      };
    }
    case 'list': {
      const list = await tango.list<number>(name);
      return {
        reads: { get: (key) => list.at(key as number) },
        blocking: { push: (value) => list.appendSync(value) },
        awaited: { push: (value) => list.append(value) },
      };
    }
    case 'queue': {
      const queue = await tango.queue<number>(name);
      // Peek first, because a shift appends an entry even if the queue is empty.
      const isEmpty = () => queue.peek() === undefined;
      return {
        blocking: {
          shift: () => (isEmpty() ? undefined : queue.shiftSync()),
          push: (value) => queue.pushSync(value),
        },
        awaited: {
          shift: () => (isEmpty() ? undefined : queue.shift()),
          push: (value) => queue.push(value),
        },
      };
    }
    case 'jobs':
      return { awaited: jobCalls(await tango.jobs(name)) };
    case 'lock':
      return lockCalls(await tango.lock(name));
    case 'ledgers':
      return ledgerCalls(await tango.ledgers(name));
  }
}

function mapCalls(
  map: TangoMap<Key, unknown> | TangoSortedMap<Key, unknown>,
  ranges?: Partial<Calls>,
): StoreParts {
  const get = (key: Key) => map.get(key);
  const addOne = (count: unknown = 0) => (count as number) + 1;
  const withField = (field: string, value: string) => (fields: unknown) => ({
    ...(fields as Fields),
    [field]: value,
  });
  return {
    reads: { get, ...ranges },
    blocking: {
      put: (key, value) => map.setSync(key, value),
      increment: (key) => map.updateSync(key, addOne),
      setField: (key, field, value) => map.updateSync(key, withField(field, value)),
    },
    awaited: {
      put: (key, value) => map.set(key, value),
      increment: (key) => map.update(key, addOne),
      setField: (key, field, value) => map.update(key, withField(field, value)),
    },
  };
}

/** The first `work` starts a worker. Each call counts a job that has run, or yields if there is none. */
function jobCalls(jobs: TangoJobs<number>): Partial<Calls> {
  let unread = 0;
  let isWorking = false;
  const work = (): unknown => {
    if (!isWorking) void jobs.work(() => void unread++);
    isWorking = true;
    return unread > 0 ? unread-- : setImmediate();
  };
  return { work, push: (value) => jobs.add(value) };
}

/** The blocking call spins while another thread holds the lock. */
function lockCalls(lock: TangoLock): StoreParts {
  const lockSync = (): void => {
    let hold = lock.tryAcquireSync();
    while (hold === undefined) hold = lock.tryAcquireSync();
    hold.releaseSync();
  };
  return {
    blocking: { lock: lockSync },
    awaited: { lock: async () => (await lock.acquire()).release() },
  };
}

/**
 * A push appends to the client's own ledger. That ledger is deleted and replaced every LEDGER_ENTRIES
 * pushes, so that the log does not fill up. A get returns an entry of a separate ledger, which the first
 * get creates and fills.
 */
function ledgerCalls(ledgers: TangoLedgers): StoreParts {
  const entry = new Uint8Array(LEDGER_ENTRY_BYTES).fill(1);
  let own = ledgers.createSync();
  let full: number | undefined;
  const ledgerFor = (number: number): number => {
    if ((number + 1) % LEDGER_ENTRIES === 0) {
      ledgers.deleteSync(own);
      own = ledgers.createSync();
    }
    return own;
  };
  const get = (key: number): unknown => {
    if (full === undefined) {
      full = ledgers.createSync();
      for (let i = 0; i < LEDGER_ENTRIES; i++) ledgers.appendSync(full, entry);
    }
    return ledgers.read(full, key % LEDGER_ENTRIES, (key % LEDGER_ENTRIES) + 1);
  };
  return {
    reads: { get },
    blocking: { push: (number) => ledgers.appendSync(ledgerFor(number), entry) },
    awaited: { push: (number) => ledgers.append(ledgerFor(number), entry) },
  };
}

/** Opens the client's own namespace for the `namespace` workload, and the two namespaces for moves. */
export async function openTangoNodes(at: TangoLocation, client: number): Promise<NodeAccess> {
  const tango = await attachTo(at);
  const names = [`of client ${client}`, 'left', 'right'];
  const [nodes, ...sides] = await Promise.all(names.map((one) => tango.namespace<Uint8Array>(one)));
  const moved = `/moved-${client}`;
  const reads = {
    get: (number) => nodes.get(nodeOf(number)),
    exists: (number) => nodes.exists(nodeOf(number)),
    children: () => nodes.children('/parent'),
  } satisfies NodeCalls;
  const setTwo = (number: number) => [
    { set: nodeOf(number), data: DATA },
    { set: nodeOf(number + 1), data: DATA },
  ];
  let events: ReturnType<TangoNamespace<Uint8Array>['watch']> | undefined;
  return {
    blocking: {
      ...reads,
      create: (number) => nodes.createSync(childOf('/created', number), DATA),
      set: (number) => nodes.setSync(nodeOf(number), DATA),
      multi: (number) => nodes.multiSync(setTwo(number)),
      move: (number) => sides[number % 2].moveSync(moved, sides[(number + 1) % 2]),
    },
    awaited: {
      ...reads,
      create: (number) => nodes.create(childOf('/created', number), DATA),
      set: (number) => nodes.set(nodeOf(number), DATA),
      multi: (number) => nodes.multi(setTwo(number)),
      move: (number) => sides[number % 2].move(moved, sides[(number + 1) % 2]),
    },
    async prepare() {
      for (const path of initialPaths()) await nodes.create(path, DATA);
      await sides[0].create(moved, DATA);
    },
    async watch(path) {
      events ??= nodes.watch(path);
      return { changed: events.next() };
    },
    async [Symbol.asyncDispose]() {
      await events?.return?.();
      await tango.close();
    },
  };
}
