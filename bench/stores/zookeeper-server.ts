/**
 * Starts a private, standalone ZooKeeper server. Its data folder is in a memory file system, and it does
 * not fsync its transaction log.
 *
 * The environment variable TANGOLOG_ZOOKEEPER names the folder with ZooKeeper's JAR files. The default is
 * bench/peers/zookeeper (written by bench/peers/zookeeper.sh), or else /usr/share/java (Debian's
 * libzookeeper-java).
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { ManagedServer } from './managed-server.ts';
import { memoryFolder } from './memory-folder.ts';
import { isPeerInstalled, peersFolder } from './peer-packages.ts';
import { ZOOKEEPER_CLIENT } from './zookeeper-client.ts';

const JAR = 'zookeeper.jar';
/** The server, its dependencies, and a logger that discards all output. */
const JARS = [
  JAR,
  'zookeeper-jute.jar',
  'commons-cli.jar',
  'commons-io.jar',
  'jackson-annotations.jar',
  'jackson-core.jar',
  'jackson-databind.jar',
  'metrics-core.jar',
  'netty-buffer.jar',
  'netty-common.jar',
  'netty-handler.jar',
  'netty-transport.jar',
  'netty-transport-native-epoll.jar',
  'slf4j-api.jar',
  'slf4j-nop.jar',
  'snappy-java.jar',
];
const MAIN = 'org.apache.zookeeper.server.ZooKeeperServerMain';
const HEAP = '-Xmx1g';
const ADDRESS = '127.0.0.1';

/**
 * Returns the folder with the JAR files as `jars`. If the JAR files, Java or the client package are not
 * installed, `missing` describes the problem for an error message.
 */
export function findZooKeeper(): { readonly jars: string } | { readonly missing: string } {
  const configuredPath = process.env.TANGOLOG_ZOOKEEPER;
  const peers = peersFolder();
  const defaultFolders = [
    ...(peers === undefined ? [] : [join(peers, 'zookeeper')]),
    '/usr/share/java',
  ];
  const folders = configuredPath === undefined ? defaultFolders : [configuredPath];
  const jarFolder = folders.find((folder) => existsSync(join(folder, JAR)));
  if (jarFolder === undefined) return { missing: `there is no ${JAR} in ${folders.join(' or ')}` };
  if (spawnSync('java', ['-version']).status !== 0) return { missing: 'java is not installed' };
  if (isPeerInstalled(ZOOKEEPER_CLIENT)) return { jars: jarFolder };
  return { missing: `${ZOOKEEPER_CLIENT} is not installed` };
}

export class ZooKeeperServer implements AsyncDisposable {
  readonly port: number;
  readonly #server: ManagedServer;

  private constructor(port: number, server: ManagedServer) {
    this.port = port;
    this.#server = server;
  }

  /** Resolves when the server is ready. */
  static async start(jarFolder: string): Promise<ZooKeeperServer> {
    const port = await freePort();
    const folder = mkdtempSync(join(memoryFolder(), 'tangolog-zookeeper-'));
    const settings = join(folder, 'zoo.cfg');
    writeFileSync(settings, settingsOf(folder, port));
    const classPath = JARS.map((jar) => join(jarFolder, jar)).join(':');
    const command = ['java', HEAP, '-cp', classPath, MAIN, settings];
    const server = await ManagedServer.start({
      name: 'ZooKeeper',
      folder,
      command,
      address: { host: ADDRESS, port },
      // ZooKeeper's four-letter command for the server's status.
      probe: 'srvr',
      readyReply: 'Zookeeper version',
    });
    return new ZooKeeperServer(port, server);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server[Symbol.asyncDispose]();
  }
}

/** Returns the fastest configuration: no fsync and no admin server. */
function settingsOf(folder: string, port: number): string {
  return [
    `dataDir=${join(folder, 'data')}`,
    `clientPort=${port}`,
    `clientPortAddress=${ADDRESS}`,
    'maxClientCnxns=0',
    'tickTime=2000',
    'forceSync=no',
    'admin.enableServer=false',
    '',
  ].join('\n');
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, ADDRESS);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, 'close');
  return port;
}
