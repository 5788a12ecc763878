/** The etcd cluster of local-etcd.ts, for tests. */
import { suite, type Test } from 'uvu';
import { type Define, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { ETCD_VERSION } from '../local-etcd.ts';

export { ETCD_VERSION, EtcdCluster, type Member } from '../local-etcd.ts';

/** Defines a test that is skipped if etcd is neither on the PATH nor in TANGOLOG_ETCD. */
export function withEtcd<Suite extends Define>(tests: Suite): Suite {
  return onlyIf(ETCD_VERSION !== undefined, tests);
}

/** Returns a suite whose tests all need etcd. */
export function etcdSuite(title: string): Test<Record<string, unknown>> {
  return withEtcd(suite(title));
}
