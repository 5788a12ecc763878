import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { EtcdFailure, leaseExpiredFailure } from './etcd-failure.ts';

const failures = suite('etcd failure');

failures('an expired lease is not reported as a missing response', () => {
  const { code, message } = leaseExpiredFailure(true).toTangoError();
  assert.is(code, 'ERR_TIMEOUT');
  assert.match(message, /^the lease of this process in etcd expired.*may have been made/);
  assert.is(leaseExpiredFailure(false).toTangoError().code, 'ERR_SESSION_EXPIRED');
  const silence = new EtcdFailure('unknown', 'no response').toTangoError();
  assert.match(silence.message, /^etcd did not respond in time/);
});

failures.run();
