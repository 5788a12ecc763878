/**
 * The adapter for ZooKeeper. Each client has a session, and each key is a node that holds JSON. Each trial
 * starts a private, standalone server.
 *
 * The environment variable TANGOLOG_ZOOKEEPER names the folder with ZooKeeper's JAR files. The default is
 * bench/peers/zookeeper (written by bench/peers/zookeeper.sh), or else /usr/share/java (Debian's
 * libzookeeper-java).
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../runtime/cluster/local-etcd.ts';
import { startServer } from './managed-server.ts';
import { childOf, DATA, initialPaths, type NodeAccess, nodeOf } from './node-calls.ts';
import { isPeerInstalled, loadPeer, peersFolder } from './peer-packages.ts';
import {
  type Calls,
  type Fields,
  type Key,
  type Kind,
  type Store,
  storeOf,
  type ZooKeeperLocation,
} from './store.ts';

interface Stat {
  readonly version: number;
}

interface ZooKeeperError extends Error {
  getCode(): number;
}

type Callback<T = unknown> = (error: ZooKeeperError | null, result: T, stat: Stat) => void;

interface Transaction {
  setData(path: string, data: Buffer, version: number): Transaction;
  commit(callback: Callback): void;
}

/** The part of the package's client that the benchmarks use. */
interface ZooKeeperClient extends NodeJS.EventEmitter {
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

const ZOOKEEPER_CLIENT = 'node-zookeeper-client';
/** The version argument that makes a write unconditional. */
const ANY_VERSION = -1;
/** ZooKeeper's error codes. */
const NO_NODE = -101;
const BAD_VERSION = -103;
const NODE_EXISTS = -110;

const JAR = 'zookeeper.jar';
/** The server, its dependencies, and a logger that discards all output. */
const JARS = (
  'zookeeper zookeeper-jute commons-cli commons-io jackson-annotations jackson-core jackson-databind ' +
  'metrics-core netty-buffer netty-common netty-handler netty-transport netty-transport-native-epoll ' +
  'slf4j-api slf4j-nop snappy-java'
).split(' ');
const MAIN = 'org.apache.zookeeper.server.ZooKeeperServerMain';
const HEAP = '-Xmx1g';
const ADDRESS = '127.0.0.1';

/**
 * Returns the folder with the JAR files as `jars`. If the JAR files, Java or the client package are not
 * installed, `missing` describes the problem for an error message.
 */
export function findZooKeeper(): { readonly jars: string } | { readonly missing: string } {
  const configuredPath = process.env.TANGOLOG_ZOOKEEPER;
  const defaults = [join(peersFolder() ?? 'bench/peers', 'zookeeper'), '/usr/share/java'];
  const folders = configuredPath === undefined ? defaults : [configuredPath];
  const jarFolder = folders.find((folder) => existsSync(join(folder, JAR)));
  if (jarFolder === undefined) return { missing: `there is no ${JAR} in ${folders.join(' or ')}` };
  if (spawnSync('java', ['-version']).status !== 0) return { missing: 'java is not installed' };
  if (isPeerInstalled(ZOOKEEPER_CLIENT)) return { jars: jarFolder };
  return { missing: `${ZOOKEEPER_CLIENT} is not installed` };
}

/** Starts a server with its data under `parent`. `isSynced` makes it fsync its transaction log. */
export async function startZooKeeper(jarFolder: string, parent: string, isSynced: boolean) {
  const [port] = await freePorts(1);
  const folder = mkdtempSync(join(parent, 'tangolog-zookeeper-'));
  const settings = [
    `dataDir=${join(folder, 'data')}`,
    `clientPort=${port}`,
    `clientPortAddress=${ADDRESS}`,
    'maxClientCnxns=0',
    'tickTime=2000',
    `forceSync=${isSynced ? 'yes' : 'no'}`,
    'admin.enableServer=false',
  ];
  writeFileSync(join(folder, 'zoo.cfg'), settings.join('\n'));
  const classPath = JARS.map((jar) => join(jarFolder, `${jar}.jar`)).join(':');
  const server = await startServer({
    name: 'ZooKeeper',
    folder,
    command: ['java', HEAP, '-cp', classPath, MAIN, join(folder, 'zoo.cfg')],
    address: { host: ADDRESS, port },
    // ZooKeeper's four-letter command for the server's status.
    probe: 'srvr',
    readyReply: 'Zookeeper version',
  });
  return { ...server, port };
}

export async function openZooKeeper({ serverPort }: ZooKeeperLocation, kind: Kind): Promise<Store> {
  const client = await connect(serverPort);
  const encode = (value: unknown) => Buffer.from(JSON.stringify(value));
  const decode = (found?: { result: Buffer }) => found && JSON.parse(String(found.result));
  const read = (key: Key) => request<Buffer>((done) => client.getData(`/${key}`, done), NO_NODE);
  // `write` and `create` resolve to undefined if another client's change prevented them.
  const write = (key: Key, value: unknown, version = ANY_VERSION) => {
    const expectedError = version === ANY_VERSION ? NO_NODE : BAD_VERSION;
    return request(
      (done) => client.setData(`/${key}`, encode(value), version, done),
      expectedError,
    );
  };
  const create = (key: Key, value: unknown) =>
    request((done) => client.create(`/${key}`, encode(value), done), NODE_EXISTS);
  const counts = { retried: 0 };
  /** Rewrites a node, and retries if the node's version has changed. */
  const modify = async <V>(key: Key, change: (value: V | undefined) => V): Promise<void> => {
    for (; ; counts.retried++) {
      const found = await read(key);
      const value = change(decode(found));
      if (await (found ? write(key, value, found.stat.version) : create(key, value))) return;
    }
  };
  const upsert = async (key: Key, value: unknown): Promise<void> => {
    while ((await write(key, value)) === undefined) {
      if ((await create(key, value)) !== undefined) return;
    }
  };
  const awaited: Partial<Calls> = {
    get: async (key) => decode(await read(key)),
    // A record is put only once.
    put: kind === 'records' ? create : upsert,
    remove: (key) => request((done) => client.remove(`/${key}`, ANY_VERSION, done), NO_NODE),
    increment: (key) => modify<number>(key, (count = 0) => count + 1),
    setField: (key, field, value) =>
      modify<Fields>(key, (fields) => ({ ...fields, [field]: value })),
  };
  return storeOf(() => disconnect(client), { awaited, counts });
}

/** Opens the client's own subtree for the `namespace` workload. */
export async function openZooKeeperNodes(
  { serverPort }: ZooKeeperLocation,
  client: number,
): Promise<NodeAccess> {
  const session = await connect(serverPort);
  const root = `/of-client-${client}`;
  const data = Buffer.from(DATA);
  const node = (number: number): string => root + nodeOf(number);
  const create = (path: string) => request((done) => session.create(root + path, data, done));
  return {
    // There are no blocking calls, because a reply arrives through the event loop.
    blocking: {},
    awaited: {
      create: (number) => create(childOf('/created', number)),
      set: (number) => request((done) => session.setData(node(number), data, ANY_VERSION, done)),
      get: (number) => request((done) => session.getData(node(number), done)),
      exists: (number) => request((done) => session.exists(node(number), done)),
      children: () => request((done) => session.getChildren(`${root}/parent`, done)),
      multi: (number) =>
        request((done) =>
          session
            .transaction()
            .setData(node(number), data, ANY_VERSION)
            .setData(node(number + 1), data, ANY_VERSION)
            .commit(done),
        ),
    },
    async prepare() {
      for (const path of ['', ...initialPaths()]) await create(path);
    },
    // A ZooKeeper watch fires only once, so each call sets a new watch with a read.
    async watch(path) {
      const { promise: changed, resolve } = Promise.withResolvers<void>();
      await request((done) => session.getData(root + path, () => resolve(), done));
      return { changed };
    },
    [Symbol.asyncDispose]: () => disconnect(session),
  };
}

/** Opens a session with the server on the given port of 127.0.0.1. */
async function connect(port: number): Promise<ZooKeeperClient> {
  const peer = loadPeer(ZOOKEEPER_CLIENT) as { createClient(address: string): ZooKeeperClient };
  const client = peer.createClient(`127.0.0.1:${port}`);
  const connected = once(client, 'connected');
  client.connect();
  await connected;
  return client;
}

async function disconnect(client: ZooKeeperClient): Promise<void> {
  const closed = once(client, 'disconnected');
  client.close();
  await closed;
}

/**
 * Makes a request and resolves to its reply. Resolves to undefined if the request fails with the error code
 * `expectedCode`, and rejects on any other error.
 */
function request<T>(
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
