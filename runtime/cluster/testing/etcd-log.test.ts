import * as assert from 'uvu/assert';
import { until } from '../../../shared-memory/testing/within.ts';
import { appendText, opened, testContract } from './cluster-contract.ts';
import { EtcdAdmin } from './etcd-admin.ts';
import { EtcdCluster, etcdSuite } from './etcd-cluster.ts';
import { openIn, SHAPE } from './etcd-logs.ts';

const etcdLog = etcdSuite('log in etcd');

let cluster: EtcdCluster;
let logs = 0;

etcdLog.before(async () => {
  cluster = await EtcdCluster.start();
});
etcdLog.after(() => cluster.stop());
testContract(etcdLog, () => {
  const prefix = `log${++logs}`;
  return { open: () => openIn({ endpoints: cluster.endpoints, prefix }) };
});

etcdLog('publishing a status does not revive an expired session', async () => {
  const etcd = { endpoints: cluster.endpoints, prefix: 'said' };
  const admin = new EtcdAdmin(etcd);
  const [one, other] = [
    await opened({ open: () => openIn(etcd) }),
    await opened({ open: () => openIn(etcd) }),
  ];
  const { process } = one.log;
  await one.log.publish('before');
  for (let i = 1; i <= 5; i++) {
    await until('it is alive', () => one.seen.lapses === i - 1 && other.seen.alive.has(process));
    const deleted = admin.deleteAll('said/log/live/');
    const code = await one.log.publish(`${i}`).then(
      () => 'said',
      (error) => error.code,
    );
    assert.ok(['said', 'ERR_SESSION_EXPIRED'].includes(code), code);
    await deleted;
    await until('it rejoins', () => one.seen.lapses === i && one.seen.alive.has(process));
    // An append succeeds only in the current session, so this waits for the new session.
    await appendText(one.log, 'x');
  }
  assert.equal([one.seen.lapses, ...one.seen.violations, ...other.seen.violations], [5]);
  admin.close();
  await Promise.all([one.log.close(), other.log.close()]);
});

etcdLog('a log may start above position 0, as a migrated log does', async () => {
  const admin = new EtcdAdmin({ endpoints: cluster.endpoints });
  await admin.put('moved/meta', JSON.stringify({ format: 1, ...SHAPE }));
  await admin.put('moved/log/base', '{"revision":0,"position":100,"batches":0}');
  admin.close();
  const { log, seen } = await opened({
    open: () => openIn({ endpoints: cluster.endpoints, prefix: 'moved' }),
  });
  assert.equal([await log.sync(), seen.base, seen.passes], [100, 100, 1]);
  assert.is(await appendText(log, 'abc'), 100);
  await log.trim(103);
  assert.equal([seen.base, seen.violations], [103, []]);
  await log.close();
});

etcdLog.run();
