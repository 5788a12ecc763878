/** The etcd cluster of local-etcd.ts, for tests. */
import { suite, type Test } from 'uvu';
import { onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { ETCD_VERSION } from '../local-etcd.ts';

export { ETCD_VERSION, EtcdCluster, type Member } from '../local-etcd.ts';

/** Returns a suite whose tests are skipped if etcd is neither on the PATH nor in TANGOLOG_ETCD. */
export function etcdSuite(title: string): Test<Record<string, unknown>> {
  return onlyIf(ETCD_VERSION !== undefined, suite(title));
}
