/** Tests requests that etcd executes but whose replies arrive late or never. */
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { EtcdClient } from '../etcd/etcd-client.ts';
import { EtcdFailure } from '../etcd/etcd-failure.ts';
import { joinCluster } from '../etcd/etcd-log.ts';
import { COMPACT, LEASE_GRANT, STATUS } from '../etcd/etcd-messages.ts';
import { checkEtcdOptions } from '../etcd/etcd-options.ts';
import { type CallOptions, GrpcConnection } from '../etcd/grpc-connection.ts';
import { Membership } from '../etcd/membership.ts';
import { type Opened, opened, testContract } from './cluster-contract.ts';
import { EtcdAdmin } from './etcd-admin.ts';
import { EtcdCluster, etcdSuite } from './etcd-cluster.ts';
import { openIn, SHAPE } from './etcd-logs.ts';

/** Long enough that no lease expires during these tests. */
const SESSION_MS = 20_000;
const { call } = GrpcConnection.prototype;
const late = etcdSuite('late etcd replies');

let cluster: EtcdCluster;
let admin: EtcdAdmin;
let prefix = '';
let prefixes = 0;
/** Called after etcd has executed `request`. If it throws, the reply is lost. */
let answered: (path: string, request: Buffer, options: CallOptions) => Promise<void> | void;

function losesFirstAnswers(): typeof answered {
  // All attempts of a call share one buffer.
  const asked = new WeakSet<Buffer>();
  return (_path, request) => {
    if (asked.has(request)) return;
    asked.add(request);
    throw lost();
  };
}

function lost(): EtcdFailure {
  return new EtcdFailure('unknown', 'the answer is lost');
}

/** Opens a process. `live` is the key that shows other processes that it is alive. */
async function openOne(): Promise<Opened & { readonly live: string }> {
  const etcd = { endpoints: cluster.endpoints, prefix, timeoutMs: 1000 };
  const one = await opened({ open: () => openIn(etcd, SESSION_MS) });
  return { ...one, live: `${prefix}/log/live/${one.log.process}` };
}

late.before(async () => {
  GrpcConnection.prototype.call = async function (path, request, options) {
    const answer = await call.call(this, path, request, options);
    await answered(path, request, options);
    return answer;
  };
  cluster = await EtcdCluster.start();
  admin = new EtcdAdmin({ endpoints: cluster.endpoints });
});
late.before.each(() => {
  prefix = `late${++prefixes}`;
  answered = losesFirstAnswers();
});
late.after(async () => {
  GrpcConnection.prototype.call = call;
  admin.close();
  await cluster.stop();
});
// The short run tests the contract only without lost replies, in etcd-log.test.ts.
if (IS_LONG) {
  testContract(late, () => ({ open: () => openIn({ endpoints: cluster.endpoints, prefix }) }));
}

late('a slow etcd gets enough time to reply before a retry', async () => {
  const slowMs = 600;
  const given: number[] = [];
  answered = async (_path, _request, { timeoutMs }) => {
    given.push(timeoutMs);
    await new Promise((resolve) => setTimeout(resolve, slowMs));
  };
  const client = new EtcdClient(checkEtcdOptions({ endpoints: cluster.endpoints, prefix }));
  for (let i = 0; i < 2; i++) await client.call(STATUS, {});
  client.close();
  assert.ok(given[1] > slowMs, `${given}`);
});

late('a user who may not compact gets one warning and can still trim', async () => {
  const { log, seen } = await openOne();
  const warnings: string[] = [];
  const hear = (warning: Error & { code?: string }): void =>
    void warnings.push(`${warning.code}: ${warning.message}`);
  process.on('warning', hear);
  answered = (path) => {
    if (path === COMPACT.path) throw EtcdFailure.fromStatus(7, 'etcdserver: permission denied');
  };
  for (let i = 1; i <= 3; i++) {
    await log.append(1, Buffer.from('x'), {});
    await log.trim(i);
  }
  await new Promise(setImmediate);
  process.off('warning', hear);
  assert.is(seen.base, 3);
  assert.is(warnings.length, 1);
  assert.match(
    warnings[0],
    /^TANGO_COMPACTION_REFUSED: .*the root role.*--auto-compaction-retention/,
  );
  await log.close();
});

late('a process whose session expired rejoins with a single new lease', async () => {
  const { log, seen, live } = await openOne();
  const claims = new Set<Buffer>();
  let leases = 0;
  answered = (path, request) => {
    if (path === LEASE_GRANT.path) leases++;
    // Lose the reply to every attempt of the first claim.
    if (request.includes(live) && claims.add(request).size === 1) throw lost();
  };
  await admin.deleteAll(`${prefix}/log/live/`);
  await until('it has claimed its number', () => claims.size > 0);
  const appends = (): Promise<boolean> =>
    log.append(1, Buffer.from('x'), {}).then(
      () => true,
      () => false,
    );
  await until('the process has rejoined', appends);
  assert.equal([seen.lapses, leases], [1, 1]);
  await log.close();
});

late('a process that closes while it rejoins does not stay registered', async () => {
  const { log, live } = await openOne();
  let closed: Promise<void> | undefined;
  answered = (_path, request) => {
    if (!request.includes(live)) return;
    closed ??= log.close();
    return closed;
  };
  await admin.deleteAll(`${prefix}/log/live/`);
  await until('it has started to rejoin', () => closed !== undefined);
  await closed;
  answered = () => {};
  assert.equal(await admin.keys(`${prefix}/log/live/`), []);
});

late('a process does not rejoin a log that was deleted meanwhile', async () => {
  const given = { endpoints: cluster.endpoints, prefix };
  const etcd = checkEtcdOptions(given);
  const { process } = await joinCluster({ etcd: given, sessionTimeoutMs: SESSION_MS }, SHAPE);
  const client = new EtcdClient(etcd);
  const membership = await Membership.resume(client, SESSION_MS, process);
  const events: string[] = [];
  membership.start({
    aliveUntil: () => {},
    waitForLastChanges: () => {
      events.push('ending');
      return Promise.reject(new TangoError('ERR_CLUSTER', 'the log was deleted from etcd'));
    },
    leaseExpired: () => events.push('lapsed'),
  });
  membership.reportExpired(await membership.liveRevision(1000));
  await until('its session has ended', () => events.length > 0);
  await membership.leave(new Error('closed'));
  assert.equal([events, await admin.keys(`${prefix}/log/live/`)], [['ending'], []]);
  client.close();
});

late.run();
