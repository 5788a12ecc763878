/**
 * Starts a private Redis server for a trial. It listens on a Unix socket in a temporary folder and opens no
 * port. The environment variable TANGOLOG_REDIS names the program. The default is redis-server on the PATH.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startServer } from './managed-server.ts';
import { memoryFolder } from './memory-folder.ts';
import { isPeerInstalled } from './peer-packages.ts';

export const REDIS_CLIENT = 'redis';

/** The first Redis version that can number stream entries without gaps. */
const VERSION_MIN = 7;
const VERSION_CHECK_MS_MAX = 10_000;

/**
 * Returns the server program. If the server or one of the npm packages in `clients` is unavailable,
 * `missing` describes the problem for an error message.
 */
export function findRedis(
  clients: readonly string[] = [REDIS_CLIENT],
): { readonly program: string } | { readonly missing: string } {
  const configuredPath = process.env.TANGOLOG_REDIS;
  const program = configuredPath ?? 'redis-server';
  const options = { encoding: 'utf8', timeout: VERSION_CHECK_MS_MAX } as const;
  const version = /\bv=(\d+)/.exec(spawnSync(program, ['--version'], options).stdout ?? '')?.[1];
  if (version === undefined) {
    if (configuredPath !== undefined)
      return { missing: `TANGOLOG_REDIS=${configuredPath} is not a redis-server` };
    const how = 'run apt-get install redis-server, or set TANGOLOG_REDIS';
    return { missing: `there is no redis-server on the PATH: ${how}` };
  }
  if (Number(version) < VERSION_MIN)
    return { missing: `${program} has version ${version}, but needs ${VERSION_MIN} or later` };
  if (clients.every(isPeerInstalled)) return { program };
  return { missing: 'the Redis client is not installed: run npm ci --prefix bench/peers' };
}

export const RedisServer = {
  /** Resolves when the server is ready. `fsync` is Redis's `appendfsync`, and applies only on disk. */
  async start(program: string, isOnDisk: boolean, fsync = 'always') {
    const folder = mkdtempSync(join(isOnDisk ? tmpdir() : memoryFolder(), 'tangolog-redis-'));
    const socket = join(folder, 'socket');
    const files = ['--unixsocket', socket, '--dir', folder, '--save', ''];
    const appendOnly = ['--appendonly', isOnDisk ? 'yes' : 'no', '--appendfsync', fsync];
    const command = [program, '--port', '0', ...files, ...appendOnly];
    const ready = { address: { path: socket }, probe: 'PING\r\n', readyReply: '+PONG' };
    return { ...(await startServer({ name: 'redis', folder, command, ...ready })), socket };
  },
};
