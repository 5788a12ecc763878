/**
 * When etcd is restored to an earlier state, processes that have seen later entries must stop using the
 * log.
 */
import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { copyLog } from '../etcd/etcd-log.ts';
import { appendText, type Opened, opened } from './cluster-contract.ts';
import { EtcdCluster, etcdSuite, restoreCluster, saveCluster } from './etcd-cluster.ts';
import { openIn, SHAPE } from './etcd-logs.ts';
import { FaultyProxy } from './faulty-proxy.ts';

const WAIT_MS = 60_000;
/** Long enough that no session expires during a test. */
const LONG_MS = 60_000;
const restored = etcdSuite('an etcd that was restored');

let cluster: EtcdCluster;
let prefixes = 0;
let prefix = '';
const all: Opened[] = [];

async function open(endpoints = cluster.endpoints): Promise<Opened> {
  const one = await opened({ open: () => openIn({ endpoints, prefix }, LONG_MS) });
  all.push(one);
  return one;
}

function textsOf({ seen }: Opened): string[] {
  return seen.batches.map(({ text }) => text.trim());
}

async function endOf({ log, seen }: Opened): Promise<string> {
  await until('its log has closed', () => seen.end !== undefined);
  assert.equal(seen.violations, []);
  assert.is(await codeOf(log.sync()), 'ERR_CLOSED');
  const { code, message } = seen.end as TangoError;
  assert.match(message, /restored.*Open the log again/);
  return code;
}

function test(name: string, body: () => Promise<void>): void {
  restored(name, () => within(WAIT_MS, name, body()));
}

restored.before(async () => {
  cluster = await EtcdCluster.start();
});
restored.before.each(() => {
  prefix = `restored${++prefixes}`;
});
restored.after.each(async () => {
  await Promise.all(all.splice(0).map(({ log }) => log.close()));
});
restored.after(() => cluster.stop());

test('closes processes that have seen lost entries, and rejects their writes', async () => {
  const one = await open();
  await appendText(one.log, 'before');
  await saveCluster(cluster);
  const other = await open();
  await appendText(other.log, 'lost');
  await one.log.sync();
  const under = await restoreCluster(cluster, () => [
    codeOf(appendText(one.log, 'during')),
    codeOf(one.log.trim(6)),
    codeOf(appendText(other.log, 'during')),
  ]);
  for (const code of await Promise.all(under))
    assert.match(code, /^ERR_(CLUSTER|TIMEOUT|CLOSED|SESSION_EXPIRED)$/);
  assert.equal([await endOf(one), await endOf(other)], ['ERR_CLUSTER', 'ERR_CLUSTER']);
  const next = await open();
  await appendText(next.log, 'after');
  assert.equal([textsOf(next), next.seen.base], [['before', 'after'], 0]);
});

for (const count of [1, 3]) {
  inLongRun(test)(
    `a disconnected process detects the restore after ${count} new batches`,
    async () => {
      await saveCluster(cluster);
      const link = await FaultyProxy.to(cluster.endpoints[0]);
      // Both writes take the same steps, so that even etcd's revisions match.
      const write = async (text: string, count: number): Promise<Opened> => {
        const writer = await open();
        for (let i = 0; i < count; i++) await appendText(writer.log, text);
        return writer;
      };
      await write('lost', 1);
      const one = await open([link.url]);
      assert.equal(textsOf(one), ['lost']);
      link.cut();
      await restoreCluster(cluster, () => {});
      const writer = await write('kept', count);
      link.restore();
      assert.is(await endOf(one), 'ERR_CLUSTER');
      assert.is(writer.seen.end, undefined);
      await link.close();
    },
  );
}

test('processes continue if nothing that they have seen is lost', async () => {
  const one = await open();
  await appendText(one.log, 'before');
  await saveCluster(cluster);
  await restoreCluster(cluster, () => {});
  await appendText(one.log, 'after');
  assert.equal([textsOf(one), one.seen.end, one.seen.lapses], [['before', 'after'], undefined, 0]);
});

inLongRun(test)('a copy interrupted by a restore is not treated as complete', async () => {
  const endpoints = { endpoints: cluster.endpoints, prefix };
  const copied = copyLog(endpoints, 'name', async (copy) => {
    await copy.append(1, Buffer.from('a'));
    await saveCluster(cluster);
    await copy.append(1, Buffer.from('b'));
    await restoreCluster(cluster, () => {});
    await copy.complete(SHAPE, 0, async () => {});
  });
  assert.is(await codeOf(copied), 'ERR_CLUSTER');
  assert.is(await (await open()).log.sync(), 0);
});

restored.run();
