/**
 * Starts a private, standalone ZooKeeper server.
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
import { startServer } from './managed-server.ts';
import { isPeerInstalled, peersFolder } from './peer-packages.ts';
import { ZOOKEEPER_CLIENT } from './zookeeper-client.ts';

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
  const port = await freePort();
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

async function freePort(): Promise<number> {
  const server = createServer().listen(0, ADDRESS);
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  await once(server, 'close');
  return port;
}
