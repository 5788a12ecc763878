/**
 * A ZooKeeper server of its own for an experiment: alone, in a temporary folder in memory, without
 * syncing. Its jars are looked for in the folder that TANGOLOG_ZOOKEEPER names, in
 * bench/peers/zookeeper (where bench/peers/zookeeper.sh puts them), and where Debian's
 * libzookeeper-java does: /usr/share/java.
 */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { ZOOKEEPER_CLIENT } from './zookeeper-client.ts';
import { KeptServer } from './kept-server.ts';
import { memoryFolder } from './memory-folder.ts';
import { isPeerInstalled, peersFolder } from './peer-packages.ts';

const JAR = 'zookeeper.jar';
/** What the server needs, and a logger that is silent. */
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

/** The folder of its jars; a sentence says why there is none. */
export function findZooKeeper(): { readonly jars: string } | { readonly missing: string } {
  const named = process.env.TANGOLOG_ZOOKEEPER;
  const peers = peersFolder();
  const usual = [...(peers === undefined ? [] : [join(peers, 'zookeeper')]), '/usr/share/java'];
  const places = named === undefined ? usual : [named];
  const jars = places.find((folder) => existsSync(join(folder, JAR)));
  if (jars === undefined) return { missing: `there is no ${JAR} in ${places.join(' or ')}` };
  if (spawnSync('java', ['-version']).status !== 0) return { missing: 'there is no java' };
  if (isPeerInstalled(ZOOKEEPER_CLIENT)) return { jars };
  return { missing: `${ZOOKEEPER_CLIENT} is not installed` };
}

export class ZooKeeperServer implements AsyncDisposable {
  readonly port: number;
  readonly #server: KeptServer;

  private constructor(port: number, server: KeptServer) {
    this.port = port;
    this.#server = server;
  }

  /** Resolves once it serves clients. */
  static async start(jars: string): Promise<ZooKeeperServer> {
    const port = await freePort();
    const folder = mkdtempSync(join(memoryFolder(), 'tangolog-zookeeper-'));
    const settings = join(folder, 'zoo.cfg');
    writeFileSync(settings, settingsOf(folder, port));
    const classes = JARS.map((jar) => join(jars, jar)).join(':');
    const command = ['java', HEAP, '-cp', classes, MAIN, settings];
    const server = await KeptServer.start({
      name: 'ZooKeeper',
      folder,
      command,
      address: { host: ADDRESS, port },
      question: 'srvr',
      answer: 'Zookeeper version',
    });
    return new ZooKeeperServer(port, server);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server[Symbol.asyncDispose]();
  }
}

/** What is fastest: nothing is synced, nothing is served beside the clients. */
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
