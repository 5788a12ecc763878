/**
 * The adapters for Redis. For objects, it serves as a shared log: a Redis stream holds the changes, and
 * every client applies them to its own copy of the data.
 *
 *   write   appends a change to the stream
 *   read    gets the stream's last position, waits until the copy has reached it, and reads the copy
 */

import { coalesce } from './coalesce.ts';
import { type KeyedCalls, type ObjectAccess, type ObjectKind, objectOf } from './keyed-calls.ts';
import { loadPeer } from './peer-packages.ts';
import type { Fields, KeyedRecord, RecordCalls } from './record-calls.ts';
import { REDIS_CLIENT } from './redis-server.ts';

export interface RedisLocation {
  readonly store: 'redis';
  /** The path of the server's Unix socket. */
  readonly socket: string;
  /** The minimum number of changes that the stream retains. A copy that lags further behind may fail. */
  readonly retainedChanges: number;
}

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
  hGetAll(key: string): Promise<Fields>;
  hSet(key: string, fields: Fields): Promise<number>;
  sendCommand(command: readonly string[]): Promise<string[]>;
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

export async function openRedisAccess(
  location: RedisLocation,
  kind: ObjectKind,
): Promise<ObjectAccess> {
  // Use two connections, because a connection that blocks on the next change cannot send other commands.
  const commandClient = connectionTo(location.socket);
  const streamClient = connectionTo(location.socket);
  await Promise.all([commandClient.connect(), streamClient.connect()]);
  const copy = new Copy();
  let isClosing = false;
  copy.follow(streamClient).catch((error) => {
    if (!isClosing) throw error;
  });
  return {
    awaited: objectOf(kind, callsOf(commandClient, copy, location.retainedChanges)),
    async [Symbol.asyncDispose]() {
      isClosing = true;
      streamClient.destroy();
      await commandClient.close();
    },
  };
}

/** Each record is a hash, and a sorted set orders the keys. The client pipelines the commands of a tick. */
export async function openRedisRecords({ socket }: RedisLocation): Promise<RecordCalls> {
  const client = connectionTo(socket);
  await client.connect();
  const readKeyed = async (key: string): Promise<KeyedRecord> => [key, await client.hGetAll(key)];
  return {
    read: (key) => client.hGetAll(key),
    async scan(key, count) {
      const command = ['ZRANGE', 'keys', `[${key}`, '+', 'BYLEX', 'LIMIT', '0', String(count)];
      return Promise.all((await client.sendCommand(command)).map(readKeyed));
    },
    // Write the hash BEFORE the key, so that a scan finds only complete records.
    insert: (key, fields) =>
      Promise.all([client.hSet(key, fields), client.sendCommand(['ZADD', 'keys', '0', key])]),
    update: (key, field, value) => client.hSet(key, { [field]: value }),
    [Symbol.asyncDispose]: () => client.close(),
  };
}

/** Creates a client that does not reconnect, because a benchmark's server is never restarted. */
function connectionTo(path: string): Client {
  const { createClient } = loadPeer(REDIS_CLIENT) as { createClient(options: object): Client };
  const commandOptions = { timeout: undefined };
  return createClient({ socket: { path, reconnectStrategy: false }, commandOptions });
}

function callsOf(client: Client, copy: Copy, retainedChanges: number): KeyedCalls {
  const options = {
    TRIM: { strategy: 'MAXLEN', strategyModifier: '~', threshold: retainedChanges },
  };
  const add = (key: number, change: string): Promise<unknown> =>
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
    addOne: (key) => add(key, ADD_ONE),
  };
}

/** A client's in-memory state: the result of all changes up to a position. */
class Copy {
  readonly pairs = new Map<number, number>();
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
