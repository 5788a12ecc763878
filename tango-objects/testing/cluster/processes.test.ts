/**
 * Two processes with two threads each share a log in a three-member etcd cluster, while members and
 * processes are killed or paused. Every acknowledged append must be present exactly once, and the
 * transactions must be strictly serializable. For a longer run:
 *
 *     CLUSTER_FAULTS=100 node dist/tango-objects/testing/cluster/processes.test.js
 */

import type { Worker } from 'node:worker_threads';
import { Random } from '../../../actors/simulation/random.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { freeze, unfreeze } from '../../../shared-memory/testing/freeze.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { ProcessLoad } from '../processes/process-load.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const FAULTS = amount('CLUSTER_FAULTS', { short: 0, long: 8 });
const PROCESSES = 2;
/** The total number of acknowledged transactions between two faults. */
const TRANSACTIONS_BETWEEN_FAULTS = 30;

const logs = new OpenedLogs();
const processes = etcdSuite('processes that share a log in etcd');
const random = new Random(SEED);
let etcd: EtcdCluster | undefined;

processes.after(async () => {
  await logs.close();
  await etcd?.stop();
});

/** Waits until more transactions have been acknowledged. */
function work(load: ProcessLoad): Promise<void> {
  const acknowledged = (): number => load.notes().filter(({ outcome }) => outcome === 'ok').length;
  const wanted = acknowledged() + TRANSACTIONS_BETWEEN_FAULTS;
  return until(`${TRANSACTIONS_BETWEEN_FAULTS} transactions`, () => acknowledged() >= wanted);
}

(FAULTS > 0 ? processes : processes.skip)(
  `transactions are strictly serializable and none is lost: SEED=${SEED}`,
  async () => {
    etcd = await EtcdCluster.start({ members: 3 });
    const { members, endpoints } = etcd;
    const options = {
      logBytes: 4 * 2 ** 20,
      sessionTimeoutMs: 3000,
      actorThreads: 1,
      etcd: { endpoints, prefix: 'processes' },
    };
    const load = new ProcessLoad(logs, SEED);
    for (let index = 0; index < PROCESSES; index++) await load.startProcess(index, options);
    for (let fault = 0; fault < FAULTS; fault++) {
      await work(load);
      // The members are chosen in rotation, so the leader is among them.
      const [member, next] = [members[fault % 3], members[(fault + 1) % 3]];
      const kind = random.below(8);
      if (kind === 0) await load.startProcess(random.below(PROCESSES), options);
      else if (kind === 1) {
        await freeze(member.pid);
        await work(load);
        unfreeze(member.pid);
      } else if (kind === 2) {
        await Promise.all([member.kill(), next.kill()]);
        await Promise.all([member.start(), next.start()]);
      } else {
        await member.kill();
        await work(load);
        await member.start();
      }
    }
    await work(load);
    for (const peer of load.peers) {
      await peer.run(({ saved }) =>
        Promise.all(Object.values(saved).map((one) => (one as Worker).terminate())),
      );
      await peer.closeLog();
    }
    const tango = await logs.openWithThreads(options);
    await tango.sync();
    await load.check(tango);
  },
);

processes.run();
