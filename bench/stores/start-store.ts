/** Checks that a trial's store is installed, and starts the thread, server or folder that its clients use. */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UsageError } from '../../common/text/option-values.ts';
import type { OpenOptions } from '../../index.ts';
import type { Context, Settings, StandardKnobs } from '../define-workload.ts';
import { TrialFolder } from '../workloads/trial-log.ts';
import { startMapThread } from './map-thread.ts';
import { memoryFolder } from './memory-folder.ts';
import { isPeerInstalled } from './peer-packages.ts';
import { findRedis, startRedis } from './redis.ts';
import type { Kind, Location, StoreName } from './store.ts';
import { findZooKeeper, startZooKeeper } from './zookeeper.ts';

interface StoreKnobs extends Partial<Pick<StandardKnobs, 'link' | 'durability'>> {
  readonly store: StoreName;
  readonly object?: Kind;
  readonly keys?: number;
}

const PACKAGES: Record<string, string> = {
  lmdb: 'lmdb',
  sqlite: 'better-sqlite3',
  level: 'classic-level',
};
/** The stores that have a server, which is busy in addition to the clients. */
const SERVERS: readonly StoreName[] = ['postMessage', 'redis', 'zookeeper'];
/** How many changes a Redis client's copy may lag behind the stream: over a second's worth of writes. */
const CHANGES_BEHIND_MAX = 2 ** 20;

const ZOOKEEPER_REMEDY =
  '; install Java, then run npm ci --prefix bench/peers and bench/peers/zookeeper.sh';
const zooKeeper = finderOf('zookeeper', findZooKeeper, ZOOKEEPER_REMEDY);
const redis = finderOf('redis', findRedis);

/** Throws a UsageError with installation instructions if the store is not installed. */
export function storeSettings(
  store: StoreName,
  logOptions: () => OpenOptions = () => ({}),
): Settings {
  if (store in PACKAGES && !isPeerInstalled(PACKAGES[store]))
    throw new UsageError(`${store} is not installed: run npm ci --prefix bench/peers`);
  if (store === 'redis') redis();
  if (store === 'zookeeper') zooKeeper();
  const otherThreads = Number(SERVERS.includes(store));
  return { log: store === 'tangolog' && logOptions(), attach: false, otherThreads };
}

/** Starts the store, and resolves to a function that returns the location for one more client. */
export async function startStore({
  knobs,
  tango,
  use,
}: Context<StoreKnobs>): Promise<() => Location> {
  const { store, link = 'direct', durability = 'memory', object = 'records', keys = 0 } = knobs;
  const isSynced = durability === 'disk';
  const parent = durability === 'memory' ? memoryFolder() : tmpdir();
  switch (store) {
    case 'tangolog': {
      const { handle } = tango;
      return () => ({ store, handle, link });
    }
    case 'postMessage':
      return use(startMapThread(object)).next;
    case 'zookeeper': {
      const { port } = use(await startZooKeeper(zooKeeper().jars, parent, isSynced));
      return () => ({ store, serverPort: port });
    }
    case 'redis': {
      const fsync = isSynced ? 'always' : 'everysec';
      const { socket } = use(await startRedis(redis().program, durability !== 'memory', fsync));
      return () => ({ store, socket, retainedChanges: keys + CHANGES_BEHIND_MAX });
    }
    default: {
      const path = join(use(new TrialFolder(parent)).path, 'pairs');
      return () => ({ store, path, isSynced });
    }
  }
}

/**
 * Returns a function that finds a server or throws a UsageError. It searches only once, because `find` runs
 * a program to check the installation.
 */
function finderOf<T extends object>(store: StoreName, find: () => T, remedy = '') {
  let found: T | undefined;
  return () => {
    found ??= find();
    if ('missing' in found)
      throw new UsageError(`${store} cannot be started: ${found.missing}${remedy}`);
    return found as Exclude<T, { missing: string }>;
  };
}
