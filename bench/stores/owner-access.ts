/**
 * The usual alternative to a shared log: one worker thread owns a Map, and other threads access it by
 * postMessage. This owner is unrelated to the owner of a log.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';

export interface OwnerLocation {
  readonly store: 'postMessage';
  /** The port to the owner thread. It must be in the transfer list when it is sent to a worker. */
  readonly port: MessagePort;
}

/** `key` and `value` are the call's first and second argument, so `push` has its value in `key`. */
export type OwnerRequest = readonly [
  id: number,
  call: keyof KeyedCalls,
  key: number,
  value: number,
];
export type OwnerReply = readonly [id: number, value: unknown];

const WORKER = new URL(`./owner-worker${extname(fileURLToPath(import.meta.url))}`, import.meta.url);

export class MapOwner implements AsyncDisposable {
  readonly #worker: Worker;

  constructor(kind: ObjectKind) {
    this.#worker = new Worker(WORKER, { workerData: kind });
  }

  /** Returns a new port for one more client thread. */
  port(): MessagePort {
    const { port1, port2 } = new MessageChannel();
    this.#worker.postMessage(port1, [port1]);
    return port2;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}

export function openOwnerAccess({ port }: OwnerLocation, kind: ObjectKind): ObjectAccess {
  const waiting = new Map<number, (value: unknown) => void>();
  let nextId = 0;
  const request = (call: keyof KeyedCalls, key = 0, value = 0): Promise<unknown> => {
    const id = nextId++;
    port.postMessage([id, call, key, value] satisfies OwnerRequest);
    return new Promise((resolve) => waiting.set(id, resolve));
  };
  port.on('message', ([id, value]: OwnerReply) => {
    waiting.get(id)?.(value);
    waiting.delete(id);
  });
  const awaited: KeyedCalls = {
    get: (key) => request('get', key),
    put: (key, value) => request('put', key, value),
    remove: (key) => request('remove', key),
    addOne: (key) => request('addOne', key),
    push: (value) => request('push', value),
    shift: () => request('shift'),
    range: (key) => request('range', key),
    acquire: () => request('acquire'),
    release: () => request('release'),
  };
  return {
    awaited: objectOf(kind, awaited),
    async [Symbol.asyncDispose]() {
      port.close();
    },
  };
}
