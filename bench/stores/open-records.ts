/** Opens the table of records in any store, for the calling thread. */
import type { Tango } from '../../index.ts';
import type { ObjectLocation } from '../workloads/clients/object-client.ts';
import { openLmdbRecords, openSqliteRecords } from './file-access.ts';
import { openLevelRecords } from './level-access.ts';
import { openOwnerRecords } from './owner-access.ts';
import type { RecordCalls } from './record-calls.ts';
import { openRedisRecords } from './redis-access.ts';
import { openTangoRecords } from './tango-access.ts';
import { openZooKeeperRecords } from './zookeeper-access.ts';

/** tangolog needs no location, because the caller passes the open log. */
export type RecordsLocation =
  | Exclude<ObjectLocation, { store: 'tangolog' }>
  | { store: 'tangolog' };

export async function openRecords(at: RecordsLocation, tango: Tango): Promise<RecordCalls> {
  if (at.store === 'tangolog') return openTangoRecords(tango);
  if (at.store === 'level') return openLevelRecords(at);
  if (at.store === 'postMessage') return openOwnerRecords(at);
  if (at.store === 'redis') return openRedisRecords(at);
  if (at.store === 'zookeeper') return openZooKeeperRecords(at);
  return (at.store === 'lmdb' ? openLmdbRecords : openSqliteRecords)(at);
}
