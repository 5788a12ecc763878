/** The thread that owns the Map. Answers the requests of other threads until it is terminated. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import sortedBTree from 'sorted-btree';
import { type KeyedCalls, type ObjectKind, RANGE_ENTRIES } from './keyed-calls.ts';
import type { OwnerReply, OwnerRequest } from './owner-access.ts';

/** The package is CommonJS, so its default export is a property of the imported module object. */
const BTree = sortedBTree.default;

function callsOf(kind: ObjectKind): Required<KeyedCalls> {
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
    range: (key) => {
      const found: [number, number][] = [];
      // Copy each entry, because the iterator reuses one array.
      for (const [entryKey, value] of sorted.entries(key)) {
        if (found.push([entryKey, value]) === RANGE_ENTRIES) break;
      }
      return found;
    },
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

function run(port: MessagePort, kind: ObjectKind): void {
  const calls = callsOf(kind);
  port.on('message', (clientPort: MessagePort) => {
    clientPort.on('message', ([id, call, key, value]: OwnerRequest) => {
      const result = calls[call](key, value);
      const reply = (found: unknown) => clientPort.postMessage([id, found] satisfies OwnerReply);
      if (result instanceof Promise) void result.then(reply);
      else reply(result);
    });
  });
}

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) run(parentPort, workerData as ObjectKind);
