/** Checks that a store is installed, and starts the thread, server or folder that its clients connect to. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UsageError } from '../../common/text/option-values.ts';
import type { Point } from '../sweep/trial.ts';
import type { ObjectLocation } from '../workloads/clients/object-client.ts';
import { type Durability, wordOf } from '../workloads/knobs.ts';
import { TrialFolder } from '../workloads/trial-log.ts';
import { LEVEL } from './level-access.ts';
import { memoryFolder } from './memory-folder.ts';
import { MapOwner } from './owner-access.ts';
import { isPeerInstalled } from './peer-packages.ts';
import { findRedis, RedisServer } from './redis-server.ts';
import { findZooKeeper, startZooKeeper } from './zookeeper-server.ts';

export type Store = ObjectLocation['store'];
type Peer = Exclude<Store, 'tangolog'>;

/** A running store. A location is what a client thread needs to connect to it. Disposal stops the store. */
export interface StoreLocations extends AsyncDisposable {
  /** Returns the location for one more client. */
  next(): ObjectLocation;
}

const PACKAGES: Record<string, string> = { lmdb: 'lmdb', sqlite: 'better-sqlite3', level: LEVEL };
/** How many changes a Redis client's copy may lag behind the stream: over a second's worth of writes. */
const CHANGES_BEHIND_MAX = 2 ** 20;

/** Finding a server is memoized, because it runs `java` or `redis-server` to check the installation. */
const zooKeeper = memoize(findZooKeeper);
const redis = memoize(findRedis);

/** Throws a UsageError with installation instructions if the store is not installed. */
export function checkInstalled(store: Store): void {
  const name = PACKAGES[store];
  if (name !== undefined && !isPeerInstalled(name)) {
    throw new UsageError(`${store} is not installed: run npm ci --prefix bench/peers`);
  }
  if (store === 'redis') requireFound(store, redis());
  const how = ': install Java, then run npm ci --prefix bench/peers and bench/peers/zookeeper.sh';
  if (store === 'zookeeper') requireFound(store, zooKeeper(), how);
}

/** Starts a peer. The point must have passed the workload's `check`. */
export async function openLocations(store: Peer, point: Point): Promise<StoreLocations> {
  const durability =
    'durability' in point.knobs ? wordOf<Durability>(point, 'durability') : 'memory';
  const isSynced = durability === 'disk';
  const parent = durability === 'memory' ? memoryFolder() : tmpdir();
  switch (store) {
    case 'postMessage': {
      const owner = new MapOwner('object' in point.knobs ? wordOf(point, 'object') : 'records');
      return locationsOf(owner, () => ({ store, port: owner.port() }));
    }
    case 'zookeeper': {
      const server = await startZooKeeper(requireFound(store, zooKeeper()).jars, parent, isSynced);
      return locationsOf(server, () => ({ store, serverPort: server.port }));
    }
    case 'redis': {
      const { program } = requireFound(store, redis());
      const fsync = isSynced ? 'always' : 'everysec';
      const server = await RedisServer.start(program, durability !== 'memory', fsync);
      const retainedChanges = Number(point.knobs.keys ?? 0) + CHANGES_BEHIND_MAX;
      return locationsOf(server, () => ({ store, socket: server.socket, retainedChanges }));
    }
    default: {
      const folder = new TrialFolder(parent);
      const path = join(folder.path, 'pairs');
      const folderCleanup = { [Symbol.asyncDispose]: async () => folder[Symbol.dispose]() };
      return locationsOf(folderCleanup, () => ({ store, path, isOnDisk: isSynced }));
    }
  }
}

function locationsOf(resource: AsyncDisposable, next: StoreLocations['next']): StoreLocations {
  return { next, [Symbol.asyncDispose]: async () => await resource[Symbol.asyncDispose]() };
}

function memoize<T>(find: () => T): () => T {
  let found: T | undefined;
  return () => (found ??= find());
}

function requireFound<T extends object>(
  store: Store,
  found: T | { readonly missing: string },
  how = '',
): T {
  if ('missing' in found)
    throw new UsageError(`${store} cannot be started: ${found.missing}${how}`);
  return found;
}
