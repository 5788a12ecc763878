/** The adapter for ZooKeeper. Each thread has a session, and each key is a node with its value in decimal. */
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';
import {
  ANY_VERSION,
  connectZooKeeper,
  disconnectZooKeeper,
  request,
  type ZooKeeperClient,
} from './zookeeper-client.ts';

export interface ZooKeeperLocation {
  readonly store: 'zookeeper';
  /** The server's port on 127.0.0.1. */
  readonly serverPort: number;
}

/** ZooKeeper's error codes. */
const NO_NODE = -101;
const BAD_VERSION = -103;
const NODE_EXISTS = -110;

export async function openZooKeeperAccess(
  { serverPort }: ZooKeeperLocation,
  kind: ObjectKind,
): Promise<ObjectAccess> {
  const client = await connectZooKeeper(serverPort);
  return {
    awaited: objectOf(kind, callsOf(client)),
    [Symbol.asyncDispose]: () => disconnectZooKeeper(client),
  };
}

function callsOf(client: ZooKeeperClient): KeyedCalls {
  const read = (key: number) =>
    request<Buffer>((done) => client.getData(pathOf(key), done), NO_NODE);
  const write = (key: number, value: number, version = ANY_VERSION) => {
    const data = Buffer.from(String(value));
    const expectedError = version === ANY_VERSION ? NO_NODE : BAD_VERSION;
    return request((done) => client.setData(pathOf(key), data, version, done), expectedError);
  };
  const create = (key: number, value: number) =>
    request((done) => client.create(pathOf(key), Buffer.from(String(value)), done), NODE_EXISTS);
  return {
    get: async (key) => numberIn(await read(key)),
    put: async (key, value) => {
      while ((await write(key, value)) === undefined) {
        if ((await create(key, value)) !== undefined) return;
      }
    },
    remove: (key) => request((done) => client.remove(pathOf(key), ANY_VERSION, done), NO_NODE),
    addOne: async (key) => {
      for (;;) {
        const found = await read(key);
        const reply =
          found === undefined
            ? await create(key, 1)
            : await write(key, Number(found.result) + 1, found.stat.version);
        if (reply !== undefined) return;
      }
    },
  };
}

function pathOf(key: number): string {
  return `/key-${key}`;
}

function numberIn(found: { readonly result: Buffer } | undefined): number | undefined {
  return found === undefined ? undefined : Number(found.result);
}
