/** Tests against an etcd whose request limits are lower than the defaults. */
import * as assert from 'uvu/assert';
import { EtcdAdmin } from '../../../runtime/cluster/testing/etcd-admin.ts';
import { EtcdCluster, etcdSuite } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../tango.ts';

const WAIT_MS = 60_000;
const SIZES = { logBytes: 4 * 2 ** 20, actorThreads: 1 };
/** A request can hold one 64 KiB entry, but not two. */
const FLAGS = [
  ...['--max-request-bytes', '100000'],
  ...['--max-txn-ops', '4'],
  ...['--max-concurrent-streams', '2'],
];
const limited = etcdSuite('etcd with lowered limits');

inLongRun(limited)('splits migrations, batches, reads and trims to fit the limits', () =>
  within(WAIT_MS, 'a log in a limited etcd', useLimited()),
);

async function useLimited(): Promise<void> {
  const cluster = await EtcdCluster.start({ flags: FLAGS });
  const etcd = { endpoints: cluster.endpoints, prefix: 'p' };
  const local = await open(SIZES);
  const before = await local.map<number, string>('m');
  for (let i = 0; i < 20; i++) await before.set(i, 'before'.padEnd(30_000));
  const one = await local.migrate({ etcd });
  const map = await one.map<number, string>('m');
  for (let round = 0; round < 10; round++) {
    const text = `${round}`.padEnd(30_000);
    await Promise.all(Array.from({ length: 20 }, (_, i) => map.set(i, text)));
  }
  const other = await open({ ...SIZES, etcd });
  const same = await other.map<number, string>('m');
  await other.sync();
  assert.equal([...same], [...map]);
  assert.is(same.get(19)?.trim(), '9');
  // 6.6 MB were written to a log of 4 MiB, so it must have been trimmed.
  const admin = new EtcdAdmin(etcd);
  assert.ok((await admin.keys('p/log/')).length < 100, 'what was trimmed is gone');
  admin.close();
  const large = await open({ ...SIZES, entryBytesMax: 2 ** 18, etcd: { ...etcd, prefix: 'q' } });
  const values = await large.map('m');
  assert.is(await codeOf(() => values.set('a', 'x'.repeat(150_000))), 'ERR_ENTRY_TOO_LARGE');
  await values.set('a', 'x');
  await Promise.all([one, other, large].map((tango) => tango.close()));
  await cluster.stop();
}

limited.run();
