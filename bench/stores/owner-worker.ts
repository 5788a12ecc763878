/** The thread that owns the Map. Answers the requests of other threads until it is terminated. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import sortedBTree from 'sorted-btree';
import { type KeyedCalls, type ObjectKind, RANGE_ENTRIES } from './keyed-calls.ts';
import type { OwnerReply, OwnerRequest } from './owner-access.ts';
import type { Fields, RecordCalls } from './record-calls.ts';

/** The package is CommonJS, so its default export is a property of the imported module object. */
const BTree = sortedBTree.default;

function callsOf(kind: ObjectKind): Required<Omit<KeyedCalls, 'claim'>> {
  const sorted = new BTree<number, number>();
  const map = kind === 'sorted-map' ? sorted : new Map<number, number>();
  let [first, next] = [0, 0];
  let isHeld = false;
  const waiters: (() => void)[] = [];
  return {
    get: (key) => map.get(key),
    put: (key, value) => void map.set(key, value),
    remove: (key) => map.delete(key),
    addOne: (key) => void map.set(key, (map.get(key) ?? 0) + 1),
    push: (value) => void map.set(next++, value),
    shift: () => {
      if (first === next) return undefined;
      const value = map.get(first);
      map.delete(first++);
      return value;
    },
    range: (key) => rangeOf(sorted, key, RANGE_ENTRIES),
    acquire: () => {
      if (isHeld) return new Promise<void>((resolve) => waiters.push(resolve));
      isHeld = true;
      return undefined;
    },
    release: () => {
      const waiting = waiters.shift();
      if (waiting === undefined) isHeld = false;
      else waiting();
    },
  };
}

function recordCalls(): Omit<RecordCalls, symbol | 'counts'> {
  const records = new BTree<string, Fields>();
  return {
    read: (key) => records.get(key),
    scan: (key, count) => rangeOf(records, key, count),
    insert: (key, fields) => records.set(key, fields),
    update: (key, field, value) => records.set(key, { ...records.get(key), [field]: value }),
  };
}

function rangeOf<K, V>(tree: InstanceType<typeof BTree<K, V>>, key: K, count: number): [K, V][] {
  // `getRange` may return one entry more than its limit.
  return tree.getRange(key, tree.maxKey() ?? key, true, count).slice(0, count);
}

function run(port: MessagePort, kind: ObjectKind | 'records'): void {
  const calls: Record<string, CallableFunction> =
    kind === 'records' ? recordCalls() : callsOf(kind);
  port.on('message', (clientPort: MessagePort) => {
    clientPort.on('message', ([id, call, ...parameters]: OwnerRequest) => {
      const result = calls[call](...parameters);
      const reply = (found: unknown) => clientPort.postMessage([id, found] satisfies OwnerReply);
      if (result instanceof Promise) void result.then(reply);
      else reply(result);
    });
  });
}

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) run(parentPort, workerData);
