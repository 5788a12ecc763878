/** etcd watches can silently skip events. A follower must detect the gap and read the missing events. */
import * as assert from 'uvu/assert';
import { until } from '../../../shared-memory/testing/within.ts';
import { readMark } from '../etcd/catch-up.ts';
import { EtcdClient } from '../etcd/etcd-client.ts';
import { WATCH_KEYS } from '../etcd/etcd-messages.ts';
import { checkEtcdOptions } from '../etcd/etcd-options.ts';
import { EtcdWatcher } from '../etcd/etcd-watcher.ts';
import { decode, encode } from '../etcd/protobuf.ts';
import { appendText, opened } from './cluster-contract.ts';
import { EtcdCluster, etcdSuite } from './etcd-cluster.ts';
import { openIn } from './etcd-logs.ts';
import { Recorder } from './recorder.ts';

const follower = etcdSuite('follower');

/** A client whose watches drop the events at chosen revisions. */
class LossyClient extends EtcdClient {
  misses = (_revision: number): boolean => false;

  override open: EtcdClient['open'] = (method, request, listener) => {
    const message = (bytes: Buffer): void => {
      const watched = decode(WATCH_KEYS.response, bytes);
      const events = watched.events.filter(({ kv }) => !this.misses(kv!.modRevision));
      listener.message(encode(WATCH_KEYS.response, { ...watched, events }));
    };
    return EtcdClient.prototype.open.call(this, method, request, { ...listener, message });
  };
}

async function missesSome(misses: (revision: number) => boolean): Promise<void> {
  const cluster = await EtcdCluster.start();
  const etcd = { endpoints: cluster.endpoints, prefix: 'log' };
  const { log, seen } = await opened({ open: () => openIn(etcd) });
  const client = new LossyClient(checkEtcdOptions(etcd));
  const lossy = new EtcdWatcher(client);
  const recorder = new Recorder();
  lossy.start(recorder);
  await appendText(log, 'first');
  await lossy.reach(await readMark(client, {}), 10_000);
  client.misses = misses;
  for (let i = 0; i < 20; i++) {
    await appendText(log, `${i}`);
    if (i % 7 === 6) await log.trim(await log.sync());
  }
  await lossy.reach(await readMark(client, {}), 10_000);
  assert.equal(recorder.violations, []);
  assert.equal(...Recorder.common(recorder, seen));
  assert.equal([lossy.position, recorder.base], [await log.sync(), seen.base]);
  lossy.stop(new Error('stopped'));
  client.close();
  await log.close();
  await cluster.stop();
}

async function waitsForListener(): Promise<void> {
  const cluster = await EtcdCluster.start();
  const etcd = { endpoints: cluster.endpoints, prefix: 'log' };
  const { log } = await opened({ open: () => openIn(etcd) });
  for (let i = 0; i < 5; i++) await appendText(log, 'x');
  const client = new EtcdClient(checkEtcdOptions(etcd));
  const reading = new EtcdWatcher(client);
  const resolvers: (() => void)[] = [];
  const recorder = Object.assign(new Recorder(), {
    ready: () => new Promise<void>((resolve) => resolvers.push(resolve)),
  });
  reading.start(recorder);
  for (let i = 1; i <= 5; i++) {
    await until('it waits', () => resolvers.length === i);
    assert.is(recorder.batches.length, i);
    resolvers[i - 1]();
  }
  await reading.reach(await readMark(client, {}), 10_000);
  reading.stop(new Error('stopped'));
  client.close();
  await log.close();
  await cluster.stop();
}

follower('detects that a watch has missed batches and trims', () =>
  missesSome((one) => one % 5 === 0),
);
follower('reads no more of a long log than its listener takes', waitsForListener);
follower('detects that a watch has stopped delivering events', () => missesSome(() => true));

follower.run();
