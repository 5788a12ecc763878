/** The etcd cluster of local-etcd.ts, for tests. */
import { cpSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { suite, type Test } from 'uvu';
import { type Define, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { ETCD_VERSION, type EtcdCluster } from '../local-etcd.ts';

export { ETCD_VERSION, EtcdCluster, type Member } from '../local-etcd.ts';

/** Defines a test that is skipped if etcd is neither on the PATH nor in TANGOLOG_ETCD. */
export function withEtcd<Suite extends Define>(tests: Suite): Suite {
  return onlyIf(ETCD_VERSION !== undefined, tests);
}

/** Returns a suite whose tests all need etcd. */
export function etcdSuite(title: string): Test<Record<string, unknown>> {
  return withEtcd(suite(title));
}

/** Saves the data of a single-member cluster for restoreCluster(). */
export async function saveCluster({ members: [member], folder }: EtcdCluster): Promise<void> {
  await member.kill();
  cpSync(join(folder, 'm0'), join(folder, 'saved'), { recursive: true });
  await member.start();
}

/** Restores the saved data, like an etcdctl snapshot restore. Calls `meanwhile` while the member is down. */
export async function restoreCluster<T>(cluster: EtcdCluster, meanwhile: () => T): Promise<T> {
  const {
    members: [member],
    folder,
  } = cluster;
  await member.kill();
  const result = meanwhile();
  rmSync(join(folder, 'm0'), { recursive: true });
  renameSync(join(folder, 'saved'), join(folder, 'm0'));
  await member.start();
  return result;
}
