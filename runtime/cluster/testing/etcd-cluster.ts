/** The etcd cluster of local-etcd.ts, for tests. Importing it prints a notice if etcd is not installed. */
import { ETCD_VERSION } from '../local-etcd.ts';

export { ETCD_VERSION, EtcdCluster, type Member } from '../local-etcd.ts';

if (ETCD_VERSION === undefined) {
  console.log(
    'etcd was not found on the PATH or in TANGOLOG_ETCD. Tests that need etcd are skipped.',
  );
}
