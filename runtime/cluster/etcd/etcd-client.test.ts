import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { FakeMember, type Reply, replyTo } from '../testing/fake-member.ts';
import { EtcdClient } from './etcd-client.ts';
import type { EtcdFailure } from './etcd-failure.ts';
import { AUTHENTICATE, STATUS, TXN } from './etcd-messages.ts';
import { checkEtcdOptions, type EtcdOptions } from './etcd-options.ts';

const OK = replyTo(STATUS, { version: '3.4.0' });
const etcdClient = suite('etcd client');

let members: FakeMember[] = [];
let client: EtcdClient;

etcdClient.after.each(() => {
  client.close();
  for (const member of members) member.stop();
});

/** Starts one fake member per reply function and creates a client for them, in that order. */
async function open(
  replies: readonly ((path: string, token?: string) => Reply)[],
  options: Partial<EtcdOptions> = {},
): Promise<void> {
  members = await Promise.all(replies.map((reply) => FakeMember.start(reply)));
  const endpoints = members.map(({ url }) => url);
  client = new EtcdClient(checkEtcdOptions({ endpoints, prefix: 'a', timeoutMs: 500, ...options }));
}

async function failureOf(call: Promise<unknown>): Promise<EtcdFailure> {
  return call.then(
    () => assert.unreachable('expected a failure') as never,
    (failure) => failure,
  );
}

for (const [status, text] of [
  [9, 'etcdserver: rpc not supported for learner'],
  [14, 'etcdserver: rpc not supported for learner'],
  [14, 'etcdserver: no leader'],
  [14, 'etcdserver: request timed out'],
  [2, 'etcdserver: too many requests'],
] as const) {
  etcdClient(`switches to another member after ${status} ${text}`, async () => {
    await open([() => ({ status, text }), () => OK]);
    for (let i = 0; i < 3; i++) await client.call(STATUS, {});
    assert.equal(
      members.map(({ paths }) => paths.length),
      [1, 3],
    );
  });
}

for (const [status, text, outcome, code] of [
  [2, 'etcdserver: too many requests', 'refused', 'ERR_CLUSTER'],
  [15, 'etcdserver: corrupt cluster', 'refused', 'ERR_CLUSTER'],
  [8, 'grpc: received message larger than max (7 vs. 6)', 'refused', 'ERR_ENTRY_TOO_LARGE'],
  [12, 'unknown service etcdserverpb.KV', 'refused', 'ERR_CLUSTER'],
  [14, 'etcdserver: request timed out, possibly due to connection lost', 'unknown', 'ERR_TIMEOUT'],
  [14, 'etcdserver: server stopped', 'unknown', 'ERR_TIMEOUT'],
  [3, 'an unknown error message', 'unknown', 'ERR_TIMEOUT'],
] as const) {
  etcdClient(`after ${status} ${text} the outcome is ${outcome}`, async () => {
    await open([() => ({ status, text })]);
    const failure = await failureOf(client.call(STATUS, {}));
    assert.is(failure.outcome, outcome);
    assert.is(failure.toTangoError().code, code);
  });
}

etcdClient('the outcome stays unknown when a retry is rejected', async () => {
  const timeout = { status: 14, text: 'etcdserver: request timed out' };
  const rejection = { status: 7, text: 'etcdserver: permission denied' };
  await open([() => timeout, () => rejection]);
  assert.is((await failureOf(client.call(STATUS, {}))).outcome, 'unknown');
});

/** Returns a reply function that requires authentication once `areEnabled()` returns true. */
function withUsers(areEnabled: () => boolean): (path: string, token?: string) => Reply {
  return (path, token) => {
    if (path === AUTHENTICATE.path) {
      if (areEnabled()) return replyTo(AUTHENTICATE, { token: 'known' });
      return { status: 9, text: 'etcdserver: authentication is not enabled' };
    }
    if (token === 'known' || !areEnabled()) return OK;
    return { status: 3, text: 'etcdserver: user name is empty' };
  };
}

etcdClient('logs in when authentication is enabled while it is connected', async () => {
  let areEnabled = false;
  await open([withUsers(() => areEnabled)], { user: 'me', password: 'secret' });
  await client.call(STATUS, {});
  areEnabled = true;
  await client.call(STATUS, {});
});

etcdClient('fails immediately if etcd requires a user and none is configured', async () => {
  await open([withUsers(() => true)]);
  const failure = await failureOf(client.call(STATUS, {}));
  assert.equal([failure.outcome, members[0].paths.length], ['refused', 1]);
  assert.match(failure.message, /user name is empty/);
});

etcdClient('sends and receives many large messages concurrently', async () => {
  const value = Buffer.alloc(2 ** 20, 'x');
  const found = { key: 'a', createRevision: 1, modRevision: 1, version: 1, lease: 0, value };
  const answer = { responses: [{ range: { header: undefined, kvs: [found], more: false } }] };
  await open([() => replyTo(TXN, answer)], { timeoutMs: 600_000 });
  const calls = Array.from({ length: 30 }, () =>
    client.call(TXN, { success: [{ put: { key: 'a', value } }] }),
  );
  for (const { responses } of await Promise.all(calls)) {
    assert.ok(value.equals(responses[0].range!.kvs[0].value));
  }
  assert.is(members[0].paths.length, calls.length, 'none had to be sent twice');
});

etcdClient.run();
