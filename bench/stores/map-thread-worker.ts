/** The thread that holds the Map. Answers the requests of other threads until it is terminated. */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import sortedBTree from 'sorted-btree';
import type { MapReply, MapRequest } from './map-thread.ts';
import { type Fields, type Key, type Kind, RANGE_ENTRIES } from './store.ts';

function callsOf(kind: Kind): Record<string, CallableFunction> {
  // The package is CommonJS, so its default export is a property of the imported module object.
  const sorted = new sortedBTree.default<Key, unknown>();
  const map = kind === 'sorted-map' || kind === 'records' ? sorted : new Map<Key, unknown>();
  // `getRange` may return one entry more than its limit.
  const scan = (key: Key, count: number) =>
    sorted.getRange(key, sorted.maxKey() ?? key, true, count).slice(0, count);
  let [first, next] = [0, 0];
  let isHeld = false;
  const waiters: (() => void)[] = [];
  return {
    get: (key: Key) => map.get(key),
    put: (key: Key, value: unknown) => void map.set(key, value),
    remove: (key: Key) => map.delete(key),
    increment: (key: Key) => void map.set(key, Number(map.get(key) ?? 0) + 1),
    setField: (key: Key, field: string, value: string) =>
      void map.set(key, { ...(map.get(key) as Fields), [field]: value }),
    range: (key: Key) => scan(key, RANGE_ENTRIES),
    scan,
    push: (value: number) => void map.set(next++, value),
    shift: () => {
      if (first === next) return undefined;
      const value = map.get(first);
      map.delete(first++);
      return value;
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

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) {
  const calls = callsOf(workerData);
  parentPort.on('message', (clientPort: MessagePort) => {
    clientPort.on('message', ([id, call, ...parameters]: MapRequest) => {
      const result = calls[call](...parameters);
      const reply = (found: unknown) => clientPort.postMessage([id, found] satisfies MapReply);
      if (result instanceof Promise) void result.then(reply);
      else reply(result);
    });
  });
}
