/**
 * If a process has no gateway for longer than its session timeout, none of its threads may still consider a
 * lock held.
 */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { unblock } from '../../../shared-memory/testing/block.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../tango.ts';
import type { LateGatewayData } from './late-gateway-worker.ts';

const lateGateway = suite('late gateway');

const test = ETCD_VERSION === undefined ? lateGateway.skip : lateGateway;

inLongRun(test)('every thread learns that its process has lost a lock', async () => {
  const etcd = await EtcdCluster.start();
  const options = {
    logBytes: 4 * 2 ** 20,
    actorThreads: 1,
    sessionTimeoutMs: 2000,
    etcd: { endpoints: etcd.endpoints, prefix: 'p' },
  };
  const [taken, served] = [new SharedArrayBuffer(4), new SharedArrayBuffer(4)];
  const file = new URL(`./late-gateway-worker${extname(import.meta.url)}`, import.meta.url);
  const workerData: LateGatewayData = { options, taken, served };
  const owner = new Worker(file, { workerData });
  const message = (): Promise<unknown> => new Promise((done) => owner.once('message', done));
  const tango = await open(options);
  await within(10_000, 'the death of the gateway', message());
  await within(20_000, 'the lock', (await tango.lock('l')).acquire());
  // Write a backlog, so that the next gateway needs some time to catch up.
  const map = await tango.map<number, string>('m');
  await Promise.all(Array.from({ length: 2000 }, (_, i) => map.set(i, 'x'.repeat(500))));
  const isHeld = message();
  unblock(taken);
  assert.is(await within(20_000, 'what the other thread believes', isHeld), false);
  await owner.terminate();
  await tango.close();
  await etcd.stop();
});

lateGateway.run();
