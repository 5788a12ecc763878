/**
 * Runs a private etcd cluster for a test or a benchmark, on loopback and with its own data folder. Members
 * can be killed and restarted. No process or data outlives the test, even if the test is killed.
 *
 * `tangolog bench` loads this module, so it must print nothing. Tests import it through etcd-cluster.ts.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, openSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const ETCD = process.env.TANGOLOG_ETCD ?? 'etcd';

/** The version that `etcd --version` reports, or undefined if etcd is not installed. */
export const ETCD_VERSION = /etcd Version: (\S+)/.exec(
  String(spawnSync(ETCD, ['--version'], { encoding: 'utf8' }).stdout ?? ''),
)?.[1];

/**
 * A shell wrapper that kills its etcd when it reads a line. If its input closes instead, the test has died,
 * so it kills etcd and also deletes the data.
 */
const GUARD =
  'trap "" HUP INT TERM; "$@" & echo $!; read line || gone=1; kill -9 $!; wait; ' +
  '[ -z "$gone" ] || rm -rf "$0"';

export class Member {
  readonly url: string;
  readonly #name: string;
  readonly #folder: string;
  readonly #flags: readonly string[];
  #guard: ChildProcess | undefined;
  #pid = 0;

  constructor(name: string, folder: string, url: string, flags: readonly string[]) {
    this.#name = name;
    this.#folder = folder;
    this.url = url;
    this.#flags = flags;
  }

  /** Starts the member. After a kill, the member resumes from its data on disk. */
  async start(): Promise<void> {
    const log = openSync(join(this.#folder, `${this.#name}.log`), 'a');
    const stdio = ['pipe', 'pipe', log] as const;
    const guard = spawn('sh', ['-c', GUARD, this.#folder, ETCD, ...this.#flags], {
      stdio: [...stdio],
    });
    this.#guard = guard;
    this.#pid = 0;
    const [text] = await once(guard.stdout!, 'data');
    this.#pid = Number(text);
  }

  /** Kills the member with SIGKILL. */
  async kill(): Promise<void> {
    const guard = this.#guard;
    if (guard === undefined || guard.exitCode !== null) return;
    const gone = new Promise((resolve) => guard.once('exit', resolve));
    guard.stdin!.end('end\n');
    await gone;
  }

  /** The process ID of etcd. It changes with each start(). */
  get pid(): number {
    return this.#pid;
  }
}

export interface EtcdClusterOptions {
  readonly members?: number;
  readonly flags?: readonly string[];
  readonly scheme?: 'http' | 'https';
  /** Whether etcd calls fsync, as it does in production. Defaults to false. */
  readonly syncs?: boolean;
}

export class EtcdCluster {
  readonly members: readonly Member[];
  readonly folder: string;

  private constructor(folder: string, members: readonly Member[]) {
    this.folder = folder;
    this.members = members;
  }

  static async start(options: EtcdClusterOptions = {}): Promise<EtcdCluster> {
    const { members: count = 1, flags = [], scheme = 'http' } = options;
    const folder = mkdtempSync(join(tmpdir(), 'tangolog-etcd-'));
    const ports = await freePorts(2 * count);
    const peers = ports.slice(count).map((port) => `http://127.0.0.1:${port}`);
    const cluster = peers.map((peer, i) => `m${i}=${peer}`).join(',');
    const members = peers.map((peer, i) => {
      const url = `${scheme}://127.0.0.1:${ports[i]}`;
      const own = [
        ...['--name', `m${i}`, '--data-dir', join(folder, `m${i}`)],
        ...['--listen-client-urls', url, '--advertise-client-urls', url],
        ...['--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer],
        ...['--initial-cluster', cluster, '--initial-cluster-token', folder],
        // Killing a process, unlike a machine crash, loses no written data.
        ...(options.syncs === true ? [] : ['--unsafe-no-fsync']),
        // Half of the defaults, to speed up elections.
        ...['--heartbeat-interval', '50', '--election-timeout', '500'],
      ];
      return new Member(`m${i}`, folder, url, [...own, ...flags]);
    });
    await Promise.all(members.map((member) => member.start()));
    return new EtcdCluster(folder, members);
  }

  get endpoints(): string[] {
    return this.members.map(({ url }) => url);
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Below the ephemeral port range, so that no client socket takes the port of a member that is down. */
const PORTS = { from: 12_000, to: 32_000 } as const;

export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(PORTS.from, PORTS.to);
    if (await isFree(port)) ports.add(port);
  }
  return [...ports];
}

function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
