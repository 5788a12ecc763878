/** Opens processes that share a log in a test's etcd cluster. */
import type { ClusterLog } from '../cluster-log.ts';
import { joinCluster, openClusterLog } from '../etcd/etcd-log.ts';
import type { EtcdOptions } from '../etcd/etcd-options.ts';

export const SHAPE = { entryBytesMax: 65_536, logBytes: 2 ** 28, backpointers: 4, chains: 1 };

export async function openIn(etcd: EtcdOptions, sessionTimeoutMs = 3000): Promise<ClusterLog> {
  const options = { etcd, sessionTimeoutMs };
  const { process } = await joinCluster(options, SHAPE);
  return openClusterLog(options, process);
}
