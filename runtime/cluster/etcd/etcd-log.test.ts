import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { within } from '../../../shared-memory/testing/within.ts';
import { SharedRead } from './etcd-log.ts';

const etcdLog = suite('etcd log');

etcdLog('callers that arrive during a read share the next read', async () => {
  const resolvers: ((value: number) => void)[] = [];
  const shared = new SharedRead(() => new Promise<number>((done) => resolvers.push(done)), 60_000);
  const all = [shared.read(), shared.read(), shared.read()];
  assert.is(resolvers.length, 1);
  resolvers[0](1);
  assert.is(await all[0], 1);
  assert.is(resolvers.length, 2);
  resolvers[1](2);
  assert.equal(await Promise.all(all), [1, 2, 2]);
});

etcdLog("a read in progress does not extend a later caller's timeout", async () => {
  const shared = new SharedRead(() => new Promise(() => {}), 10);
  void shared.read();
  const outcome = shared.read().catch((error) => error.outcome);
  assert.is(await within(10_000, 'a late answer', outcome), 'unknown');
});

etcdLog.run();
