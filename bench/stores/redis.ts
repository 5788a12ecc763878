/**
 * The adapter for Redis. For objects, it serves as a shared log: a Redis stream holds the changes, and
 * every client applies them to its own copy of the data.
 *
 *   write   appends a change to the stream
 *   read    gets the stream's last position, waits until the copy has reached it, and reads the copy
 *
 * Each trial starts a private server, which listens on a Unix socket in a temporary folder and opens no port.
 * The environment variable TANGOLOG_REDIS names the program. The default is redis-server on the PATH.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startServer } from './managed-server.ts';
import { memoryFolder } from './memory-folder.ts';
import { isPeerInstalled, loadPeer } from './peer-packages.ts';
import {
  type Calls,
  coalesce,
  type Fields,
  type Key,
  type KeyedRecord,
  type Kind,
  type RedisLocation,
  type Store,
  storeOf,
} from './store.ts';

interface Entry {
  readonly id: string;
  readonly message: Readonly<Record<string, string>>;
}

/** The part of the Redis client that the benchmarks use. */
interface Client {
  connect(): Promise<unknown>;
  xAdd(stream: string, id: string, message: Entry['message'], options: object): Promise<string>;
  xRead(
    from: { readonly key: string; readonly id: string },
    options: object,
  ): Promise<readonly { readonly messages: readonly Entry[] }[] | null>;
  xRevRange(stream: string, end: string, start: string, options: object): Promise<readonly Entry[]>;
  hGetAll(key: Key): Promise<Fields>;
  hSet(key: Key, fields: unknown): Promise<number>;
  sendCommand(command: readonly Key[]): Promise<string[]>;
  close(): Promise<void>;
  /** Closes the connection and rejects all pending commands. */
  destroy(): void;
}

const STREAM = 'changes';
/** Makes Redis number the entries 0-1, 0-2 and so on. These numbers serve as positions. */
const NEXT_ID = '0-*';
const READ_ENTRIES_MAX = 1000;
/** Special changes. Any other change is the key's new value in decimal. */
const REMOVE = '-';
const ADD_ONE = '+';
/** The first Redis version that can number stream entries without gaps. */
const VERSION_MIN = 7;
const VERSION_CHECK_MS_MAX = 10_000;

/**
 * Returns the server program. If the server or one of the npm packages in `clients` is unavailable,
 * `missing` describes the problem for an error message.
 */
export function findRedis(
  clients: readonly string[] = ['redis'],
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

/** Resolves when the server is ready. `fsync` is Redis's `appendfsync`, and applies only on disk. */
export async function startRedis(program: string, isOnDisk: boolean, fsync = 'always') {
  const folder = mkdtempSync(join(isOnDisk ? tmpdir() : memoryFolder(), 'tangolog-redis-'));
  const socket = join(folder, 'socket');
  const files = ['--unixsocket', socket, '--dir', folder, '--save', ''];
  const appendOnly = ['--appendonly', isOnDisk ? 'yes' : 'no', '--appendfsync', fsync];
  const command = [program, '--port', '0', ...files, ...appendOnly];
  const ready = { address: { path: socket }, probe: 'PING\r\n', readyReply: '+PONG' };
  return { ...(await startServer({ name: 'redis', folder, command, ...ready })), socket };
}

export async function openRedis(
  { socket, retainedChanges }: RedisLocation,
  kind: Kind,
): Promise<Store> {
  const client = await connectTo(socket);
  if (kind === 'records') return storeOf(() => client.close(), { awaited: recordCalls(client) });
  // Use a second connection, because a connection that blocks on the next change cannot send other commands.
  const streamClient = await connectTo(socket);
  const copy = new Copy();
  let isClosing = false;
  copy.follow(streamClient).catch((error) => {
    if (!isClosing) throw error;
  });
  const close = () => {
    isClosing = true;
    streamClient.destroy();
    return client.close();
  };
  return storeOf(close, { awaited: streamCalls(client, copy, retainedChanges) });
}

/** Each record is a hash, and a sorted set orders the keys. The client pipelines the commands of a tick. */
function recordCalls(client: Client): Partial<Calls> {
  const readKeyed = async (key: string): Promise<KeyedRecord> => [key, await client.hGetAll(key)];
  return {
    get: (key) => client.hGetAll(key),
    async scan(key, count) {
      const command = ['ZRANGE', 'keys', `[${key}`, '+', 'BYLEX', 'LIMIT', '0', String(count)];
      return Promise.all((await client.sendCommand(command)).map(readKeyed));
    },
    // Write the hash BEFORE the key, so that a scan finds only complete records.
    put: (key, fields) =>
      Promise.all([client.hSet(key, fields), client.sendCommand(['ZADD', 'keys', '0', key])]),
    setField: (key, field, value) => client.hSet(key, { [field]: value }),
  };
}

/** Creates a client that does not reconnect, because a benchmark's server is never restarted. */
async function connectTo(path: string): Promise<Client> {
  const { createClient } = loadPeer('redis') as { createClient(options: object): Client };
  const commandOptions = { timeout: undefined };
  const client = createClient({ socket: { path, reconnectStrategy: false }, commandOptions });
  await client.connect();
  return client;
}

function streamCalls(client: Client, copy: Copy, retainedChanges: number): Partial<Calls> {
  const options = {
    TRIM: { strategy: 'MAXLEN', strategyModifier: '~', threshold: retainedChanges },
  };
  const add = (key: Key, change: string): Promise<unknown> =>
    client.xAdd(STREAM, NEXT_ID, { [key]: change }, options);
  const catchUp = coalesce(async () => {
    const [last] = await client.xRevRange(STREAM, '+', '-', { COUNT: 1 });
    if (last !== undefined) await copy.waitForPosition(positionOf(last));
  });
  return {
    get: async (key) => {
      await catchUp();
      return copy.pairs.get(key);
    },
    put: (key, value) => add(key, String(value)),
    remove: (key) => add(key, REMOVE),
    increment: (key) => add(key, ADD_ONE),
  };
}

/** A client's in-memory state: the result of all changes up to a position. */
class Copy {
  readonly pairs = new Map<Key, number>();
  #position = 0;
  /** The waiting reads, sorted by the position that each needs: the stream's last one when it was called. */
  #waiting: { readonly position: number; readonly resolve: () => void }[] = [];

  async waitForPosition(position: number): Promise<void> {
    if (position <= this.#position) return;
    await new Promise<void>((resolve) => this.#waiting.push({ position, resolve }));
  }

  /** Applies changes as they arrive. Rejects when the connection is closed. */
  async follow(client: Client): Promise<never> {
    for (;;) {
      const from = { key: STREAM, id: `0-${this.#position}` };
      const [found] = (await client.xRead(from, { BLOCK: 0, COUNT: READ_ENTRIES_MAX })) ?? [];
      for (const entry of found?.messages ?? []) this.#apply(entry);
      while (this.#waiting.length > 0 && this.#waiting[0].position <= this.#position) {
        this.#waiting.shift()?.resolve();
      }
    }
  }

  #apply(entry: Entry): void {
    const position = positionOf(entry);
    if (position !== this.#position + 1) {
      throw new Error(`the stream dropped changes that a client had not read: id=${entry.id}`);
    }
    this.#position = position;
    for (const [name, change] of Object.entries(entry.message)) {
      const key = Number(name);
      if (change === REMOVE) this.pairs.delete(key);
      else
        this.pairs.set(key, change === ADD_ONE ? (this.pairs.get(key) ?? 0) + 1 : Number(change));
    }
  }
}

function positionOf({ id }: Entry): number {
  return Number(id.slice(id.indexOf('-') + 1));
}
