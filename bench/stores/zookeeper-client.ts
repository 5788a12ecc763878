/** A ZooKeeper session, opened with the package `node-zookeeper-client` from bench/peers. */
import { once } from 'node:events';
import { loadPeer } from './peer-packages.ts';

export const ZOOKEEPER_CLIENT = 'node-zookeeper-client';
/** The version argument that makes a write unconditional. */
export const ANY_VERSION = -1;

export interface Stat {
  readonly version: number;
}

interface ZooKeeperError extends Error {
  getCode(): number;
}

export type Callback<T = unknown> = (error: ZooKeeperError | null, result: T, stat: Stat) => void;

interface Transaction {
  setData(path: string, data: Buffer, version: number): Transaction;
  commit(callback: Callback): void;
}

/** The part of the package's client that the benchmarks use. */
export interface ZooKeeperClient extends NodeJS.EventEmitter {
  connect(): void;
  close(): void;
  create(path: string, data: Buffer, callback: Callback): void;
  setData(path: string, data: Buffer, version: number, callback: Callback): void;
  getData(path: string, callback: Callback<Buffer>): void;
  getData(path: string, watcher: () => void, callback: Callback<Buffer>): void;
  exists(path: string, callback: Callback): void;
  getChildren(path: string, callback: Callback): void;
  remove(path: string, version: number, callback: Callback): void;
  transaction(): Transaction;
}

/** Opens a session with the server on the given port of 127.0.0.1. */
export async function connectZooKeeper(port: number): Promise<ZooKeeperClient> {
  const peer = loadPeer(ZOOKEEPER_CLIENT) as { createClient(address: string): ZooKeeperClient };
  const client = peer.createClient(`127.0.0.1:${port}`);
  const connected = once(client, 'connected');
  client.connect();
  await connected;
  return client;
}

export async function disconnectZooKeeper(client: ZooKeeperClient): Promise<void> {
  const closed = once(client, 'disconnected');
  client.close();
  await closed;
}

/**
 * Makes a request and resolves to its reply. Resolves to undefined if the request fails with the error code
 * `expectedCode`, and rejects on any other error.
 */
export function request<T>(
  send: (done: Callback<T>) => void,
  expectedCode?: number,
): Promise<{ readonly result: T; readonly stat: Stat } | undefined> {
  return new Promise((resolve, reject) => {
    send((error, result, stat) => {
      if (!error) resolve({ result, stat });
      else if (expectedCode !== undefined && error.getCode() === expectedCode) resolve(undefined);
      else reject(error);
    });
  });
}
