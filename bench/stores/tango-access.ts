/** The adapter for tangolog's objects. */
import { setImmediate } from 'node:timers/promises';
import {
  attach,
  type Tango,
  type TangoHandle,
  type TangoJobs,
  type TangoLedgers,
  type TangoLock,
} from '../../index.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import {
  isAdding,
  LEDGER_ENTRIES,
  LEDGER_ENTRY_BYTES,
  type ObjectAccess,
  type ObjectCalls,
  type ObjectKind,
  RANGE_ENTRIES,
} from './keyed-calls.ts';
import type { Fields, RecordCalls } from './record-calls.ts';

export interface TangoLocation {
  readonly store: 'tangolog';
  readonly handle: TangoHandle;
  readonly link: LinkKind;
}

const NAME = 'measured';

export async function openTangoAccess(
  location: TangoLocation,
  kind: ObjectKind,
): Promise<ObjectAccess> {
  const tango = await attach(location.handle, { link: location.link });
  return { ...(await openObject(tango, kind)), [Symbol.asyncDispose]: () => tango.close() };
}

/** The records are the values of a sorted map. */
export async function openTangoRecords(tango: Tango): Promise<RecordCalls> {
  const map = await tango.sortedMap<string, Fields>(NAME);
  return {
    read: (key) => map.get(key),
    scan: (gte, limit) => [...map.range({ gte, limit })],
    insert: (key, fields, blocks) => (blocks ? map.setSync(key, fields) : map.set(key, fields)),
    update(key, field, value, blocks) {
      const change = (fields?: Fields) => ({ ...fields, [field]: value });
      return blocks ? map.updateSync(key, change) : map.update(key, change);
    },
    async [Symbol.asyncDispose]() {},
  };
}

type CallStyles = Pick<ObjectAccess, 'blocking' | 'awaited'>;
type Write = ObjectCalls['write'];

/** Builds both call styles with the same `read`, which is synchronous because it reads the thread's view. */
function callStylesOf(read: ObjectCalls['read'], block: Write, wait: Write): CallStyles {
  return { blocking: { read, write: block }, awaited: { read, write: wait } };
}

async function openObject(tango: Tango, kind: ObjectKind): Promise<CallStyles> {
  switch (kind) {
    case 'map':
    case 'sorted-map': {
      const sorted = kind === 'map' ? undefined : await tango.sortedMap<number, number>(NAME);
      const map = sorted ?? (await tango.map<number, number>(NAME));
      return callStylesOf(
        sorted
          ? (key) => [...sorted.range({ gte: key, limit: RANGE_ENTRIES })]
          : (key) => map.get(key),
        (key, sequence) => map.setSync(key, sequence),
        (key, sequence) => map.set(key, sequence),
      );
    }
    case 'set': {
      const set = await tango.set<number>(NAME);
      return callStylesOf(
        (key) => set.has(key),
        (key, sequence) => (isAdding(sequence) ? set.addSync(key) : set.deleteSync(key)),
        (key, sequence) => (isAdding(sequence) ? set.add(key) : set.delete(key)),
      );
    }
    case 'counter': {
      const counter = await tango.counter(NAME);
      return callStylesOf(
        () => counter.value,
        () => counter.addSync(),
        () => counter.add(),
      );
    }
    case 'register': {
      const register = await tango.register<number>(NAME);
      return callStylesOf(
        () => register.get(),
        (_key, sequence) => register.setSync(sequence),
        (_key, sequence) => register.set(sequence),
      );
    }
    case 'list': {
      const list = await tango.list<number>(NAME);
      return callStylesOf(
        (key) => list.at(key),
        (_key, sequence) => list.appendSync(sequence),
        (_key, sequence) => list.append(sequence),
      );
    }
    case 'queue': {
      const queue = await tango.queue<number>(NAME);
      // Peek first, because a shift appends an entry even if the queue is empty.
      const isEmpty = () => queue.peek() === undefined;
      return {
        blocking: {
          read: () => (isEmpty() ? undefined : queue.shiftSync()),
          write: (_key, sequence) => queue.pushSync(sequence),
        },
        awaited: {
          read: () => (isEmpty() ? undefined : queue.shift()),
          write: (_key, sequence) => queue.push(sequence),
        },
      };
    }
    case 'jobs':
      return { awaited: jobCallsOf(await tango.jobs(NAME)) };
    case 'lock': {
      const lock = await tango.lock(NAME);
      const block = () => acquireAndReleaseSync(lock);
      const wait = async () => (await lock.acquire()).release();
      return { blocking: { read: block, write: block }, awaited: { read: wait, write: wait } };
    }
    case 'ledgers':
      return ledgerCallsOf(await tango.ledgers(NAME));
  }
}

/** The first read starts work(). A read returns a job that has run since then, or yields if there is none. */
function jobCallsOf(jobs: TangoJobs<number>): ObjectCalls {
  let unread = 0;
  let isWorking = false;
  const read = (): unknown => {
    if (!isWorking) void jobs.work(() => void unread++);
    isWorking = true;
    return unread > 0 ? unread-- : setImmediate();
  };
  return { read, write: (_key, sequence) => jobs.add(sequence) };
}

/**
 * A write appends to the client's own ledger. That ledger is deleted and replaced every LEDGER_ENTRIES
 * writes, so that the log does not fill up. A read returns an entry of a separate ledger, which the first
 * read creates and fills.
 */
function ledgerCallsOf(ledgers: TangoLedgers): CallStyles {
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
  const read = (key: number): unknown => {
    if (full === undefined) {
      full = ledgers.createSync();
      for (let i = 0; i < LEDGER_ENTRIES; i++) ledgers.appendSync(full, entry);
    }
    return ledgers.read(full, key % LEDGER_ENTRIES, (key % LEDGER_ENTRIES) + 1);
  };
  return callStylesOf(
    read,
    (_key, number) => ledgers.appendSync(ledgerFor(number), entry),
    (_key, number) => ledgers.append(ledgerFor(number), entry),
  );
}

/** Acquires and releases the lock, spinning while another thread holds it. */
function acquireAndReleaseSync(lock: TangoLock): void {
  let hold = lock.tryAcquireSync();
  while (hold === undefined) hold = lock.tryAcquireSync();
  hold.releaseSync();
}
