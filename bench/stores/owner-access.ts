/**
 * The usual alternative to a shared log: one worker thread owns a Map, and other threads access it by
 * postMessage. This owner is unrelated to the owner of a log.
 */
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';
import type { RecordCalls } from './record-calls.ts';

export interface OwnerLocation {
  readonly store: 'postMessage';
  /** The port to the owner thread. It must be in the transfer list when it is sent to a worker. */
  readonly port: MessagePort;
}

export type OwnerRequest = readonly [id: number, call: string, ...parameters: unknown[]];
export type OwnerReply = readonly [id: number, value: unknown];

const WORKER = new URL(`./owner-worker${extname(fileURLToPath(import.meta.url))}`, import.meta.url);

export class MapOwner implements AsyncDisposable {
  readonly #worker: Worker;

  constructor(kind: ObjectKind | 'records') {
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
  const calls = remoteCalls<KeyedCalls>(
    port,
    'get put remove addOne push shift range acquire release',
  );
  return { awaited: objectOf(kind, calls), [Symbol.asyncDispose]: calls[Symbol.asyncDispose] };
}

export function openOwnerRecords({ port }: OwnerLocation): RecordCalls {
  return remoteCalls<RecordCalls>(port, 'read scan insert update');
}

/** Returns functions that call the owner's functions with these space-separated names. */
function remoteCalls<C>(port: MessagePort, names: string): C & AsyncDisposable {
  const waiting = new Map<number, (value: unknown) => void>();
  let nextId = 0;
  const request = (call: string, ...parameters: unknown[]): Promise<unknown> => {
    const id = nextId++;
    port.postMessage([id, call, ...parameters] satisfies OwnerRequest);
    return new Promise((resolve) => waiting.set(id, resolve));
  };
  port.on('message', ([id, value]: OwnerReply) => {
    waiting.get(id)?.(value);
    waiting.delete(id);
  });
  const calls = Object.fromEntries(
    names.split(' ').map((name) => [name, request.bind(undefined, name)]),
  );
  return { ...(calls as C), [Symbol.asyncDispose]: async () => port.close() };
}
