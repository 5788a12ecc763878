/** The adapter for ZooKeeper. Each client has a session, and each key is a node that holds JSON. */
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';
import type { Fields, RecordCalls } from './record-calls.ts';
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

/** An update rewrites the node, and is retried if the node's version has changed. */
export async function openZooKeeperRecords({
  serverPort,
}: ZooKeeperLocation): Promise<RecordCalls> {
  const client = await connectZooKeeper(serverPort);
  const { get, create, modify, counts } = nodesOf<string, Fields>(client);
  return {
    counts,
    read: get,
    scan: () => Promise.reject(new Error('ZooKeeper cannot read a range of keys')),
    insert: create,
    update: (key, field, value) => modify(key, (fields) => ({ ...fields, [field]: value })),
    [Symbol.asyncDispose]: () => disconnectZooKeeper(client),
  };
}

function callsOf(client: ZooKeeperClient): KeyedCalls {
  const { get, write, create, modify } = nodesOf<number, number>(client);
  return {
    get,
    put: async (key, value) => {
      while ((await write(key, value)) === undefined) {
        if ((await create(key, value)) !== undefined) return;
      }
    },
    remove: (key) => request((done) => client.remove(`/${key}`, ANY_VERSION, done), NO_NODE),
    addOne: (key) => modify(key, (count = 0) => count + 1),
  };
}

/** `write` and `create` resolve to undefined if another client's change prevented them. */
function nodesOf<K, V>(client: ZooKeeperClient) {
  const encode = (value: V) => Buffer.from(JSON.stringify(value));
  const decode = (found?: { result: Buffer }) => found && (JSON.parse(String(found.result)) as V);
  const read = (key: K) => request<Buffer>((done) => client.getData(`/${key}`, done), NO_NODE);
  const write = (key: K, value: V, version = ANY_VERSION) => {
    const expectedError = version === ANY_VERSION ? NO_NODE : BAD_VERSION;
    return request(
      (done) => client.setData(`/${key}`, encode(value), version, done),
      expectedError,
    );
  };
  const create = (key: K, value: V) =>
    request((done) => client.create(`/${key}`, encode(value), done), NODE_EXISTS);
  const counts = { retried: 0 };
  const modify = async (key: K, change: (value: V | undefined) => V): Promise<void> => {
    for (; ; counts.retried++) {
      const found = await read(key);
      const value = change(decode(found));
      if (await (found ? write(key, value, found.stat.version) : create(key, value))) return;
    }
  };
  return { get: async (key: K) => decode(await read(key)), write, create, modify, counts };
}
