/** Tests incremental backups of a log in etcd, whose processes have no store to identify it. */
import * as assert from 'uvu/assert';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { fullCopiesIn, otherLogWarnings, restored, steps } from '../backups/backup-fixture.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const test = etcdSuite('incremental backups of a log in etcd');
const logs = new OpenedLogs();
let cluster: EtcdCluster;

test.before(async () => {
  cluster = await EtcdCluster.start();
});
test.after.each(() => logs.close());
test.after(() => cluster.stop());

function openAt(prefix: string): Promise<Tango> {
  return logs.openWithThreads({ etcd: { endpoints: cluster.endpoints, prefix } });
}

test('its processes continue one folder, which an empty replacement leaves alone', async () => {
  const [backup, first] = [temporaryDirectory(), await openAt('shop')];
  const warnings = await otherLogWarnings(async () => {
    await steps(first, backup, 1);
    const second = await openAt('shop');
    for (const n of [2, 3, 4]) await steps(n % 2 === 0 ? second : first, backup, n);
    await first.vacuum();
    await steps(first, backup, 5);
    await steps(await openAt('shop'), backup, 6);
  });
  assert.equal([warnings, fullCopiesIn(backup), await restored(backup)], [0, 2, 6]);
  const replacement = await openAt('other');
  for (let n = 0; n < 50; n++) await (await replacement.map('map')).set('n', n);
  await replacement.vacuum();
  assert.is(await otherLogWarnings(() => steps(replacement, backup, 7)), 1);
  assert.match(String(await restored(backup)), /several logs/);
});

test.run();
