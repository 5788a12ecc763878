/** Connects the calling thread to any store. */
import type { Tango } from '../../index.ts';
import type { BlockingStore, Kind, Location, Store } from './store.ts';

/**
 * Opens an object of the given kind. Loads only the adapter that it needs, so that the other stores do not
 * count towards a client's memory.
 *
 * @param tango The log to use if the store is tangolog. By default, the store attaches to the location's log.
 */
export async function openStore(at: Location, kind: Kind, tango?: Tango): Promise<Store> {
  switch (at.store) {
    case 'tangolog':
      return (await import('./tangolog.ts')).openTangolog(tango ?? at, kind);
    case 'lmdb':
      return (await import('./lmdb.ts')).openLmdb(at, kind);
    case 'sqlite':
      return (await import('./sqlite.ts')).openSqlite(at, kind);
    case 'level':
      return (await import('./level.ts')).openLevel(at, kind);
    case 'postMessage':
      return (await import('./map-thread.ts')).openMapThread(at);
    case 'redis':
      return (await import('./redis.ts')).openRedis(at, kind);
    case 'zookeeper':
      return (await import('./zookeeper.ts')).openZooKeeper(at, kind);
  }
}

export type NumberMap = BlockingStore<number | undefined>;

/** Opens a map of numbers in one of the BLOCKING_STORES. */
export async function openNumberMap(at: Location, tango?: Tango): Promise<NumberMap> {
  return (await openStore(at, 'map', tango)) as NumberMap;
}
