/** The usual alternative to a shared log: one thread holds a Map, and the others access it by postMessage. */
import { extname } from 'node:path';
import { MessageChannel, Worker } from 'node:worker_threads';
import { type Kind, type Store, storeOf, type ThreadLocation } from './store.ts';

export type MapRequest = readonly [id: number, call: string, ...parameters: unknown[]];
export type MapReply = readonly [id: number, value: unknown];

const WORKER = new URL(`./map-thread-worker${extname(import.meta.url)}`, import.meta.url);
/** The calls that are one request each. */
const CALLS = ['get', 'put', 'remove', 'increment', 'setField', 'range', 'scan', 'push', 'shift'];

/** Starts the thread. `next` returns the location for one more client. */
export function startMapThread(kind: Kind) {
  const worker = new Worker(WORKER, { workerData: kind });
  const next = (): ThreadLocation => {
    const { port1, port2 } = new MessageChannel();
    worker.postMessage(port1, [port1]);
    return { store: 'postMessage', port: port2 };
  };
  return { next, close: () => worker.terminate() };
}

export function openMapThread({ port }: ThreadLocation): Store {
  const waiting = new Map<number, (value: unknown) => void>();
  let nextId = 0;
  const request = (call: string, ...parameters: unknown[]): Promise<unknown> => {
    const id = nextId++;
    port.postMessage([id, call, ...parameters] satisfies MapRequest);
    return new Promise((resolve) => waiting.set(id, resolve));
  };
  port.on('message', ([id, value]: MapReply) => {
    waiting.get(id)?.(value);
    waiting.delete(id);
  });
  const calls = Object.fromEntries(CALLS.map((name) => [name, request.bind(undefined, name)]));
  const lock = () => request('acquire').then(() => request('release'));
  return storeOf(() => port.close(), { awaited: { ...calls, lock } });
}
