/** Tests errors at open and later errors from etcd. Each has a code and a reason, and writes nothing. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import type { AddressInfo } from 'node:net';
import { extname } from 'node:path';
import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { errorOf, temporaryDirectory, thrownBy } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open } from '../../open.ts';
import { EtcdClient } from '../etcd/etcd-client.ts';
import { Status } from '../etcd/etcd-failure.ts';
import { type Joined, joinCluster } from '../etcd/etcd-log.ts';
import { STATUS } from '../etcd/etcd-messages.ts';
import { checkEtcdOptions, type EtcdOptions } from '../etcd/etcd-options.ts';
import { FORMAT } from '../etcd/log-keys.ts';
import { checkVersion } from '../etcd/prefix.ts';
import { Authority, HAS_OPENSSL } from './certificates.ts';
import { appendText, opened } from './cluster-contract.ts';
import { EtcdAdmin } from './etcd-admin.ts';
import { ETCD_VERSION, EtcdCluster } from './etcd-cluster.ts';
import { openIn, SHAPE } from './etcd-logs.ts';
import { FakeMember, replyTo } from './fake-member.ts';

const WAIT_MS = 30_000;
const rejections = suite('etcd rejections');

let cluster: EtcdCluster;
let admin: EtcdAdmin;
let folder: string;

function test(name: string, body: () => Promise<void>, isPossible = true): void {
  onlyIf(ETCD_VERSION !== undefined && isPossible, rejections)(name, () =>
    within(WAIT_MS, name, body()),
  );
}

rejections.before(async () => {
  folder = temporaryDirectory();
  if (ETCD_VERSION === undefined) return;
  cluster = await EtcdCluster.start();
  admin = new EtcdAdmin({ endpoints: cluster.endpoints });
});

rejections.after(async () => {
  admin?.close();
  await cluster?.stop();
});

const RIGHT: EtcdOptions = { endpoints: ['localhost:2379'], prefix: 'a' };
const WRONG: Readonly<Record<string, object>> = {
  'no endpoints': { endpoints: [] },
  'endpoints that are not an array': { endpoints: 'localhost:2379' },
  'an endpoint without a port': { endpoints: ['localhost'] },
  'an endpoint with a path': { endpoints: ['http://localhost:2379/v3'] },
  'an endpoint of another protocol': { endpoints: ['ftp://localhost:2379'] },
  'a password in a URL': { endpoints: ['https://me:secret@localhost:2379'] },
  'a password in an address': { endpoints: ['localhost:1', 'me:secret/@localhost:2379'] },
  'a password in a query': { endpoints: ['http://localhost:2379?password=secret'] },
  'a password in a single string': { endpoints: 'me:secret@localhost:2379' },
  'certificates over plain HTTP': { endpoints: ['http://localhost:1'], ca: 'x' },
  'no prefix': { prefix: undefined },
  'an empty prefix': { prefix: '' },
  'a prefix that ends in a slash': { prefix: 'a/' },
  'a prefix that is too long': { prefix: 'a'.repeat(513) },
  'half a character': { prefix: '\ud800' },
  'a user without a password': { user: 'me' },
  'a password without a user': { password: 'secret' },
  'a certificate without its key': { cert: 'x' },
  'a file that does not exist': { ca: '/no/such/file' },
  'an invalid certificate': { ca: '-----BEGIN CERTIFICATE-----\nx\n-----END CERTIFICATE-----' },
  'no time': { timeoutMs: 0 },
  'an unknown option': { endpoint: 'localhost:2379' },
};

for (const [name, options] of Object.entries(WRONG)) {
  rejections(`rejects ${name} before anything is sent`, () => {
    try {
      checkEtcdOptions({ ...RIGHT, ...options });
    } catch (error) {
      const { code, message } = error as TangoError;
      assert.is(code, 'ERR_INVALID_ARGUMENT');
      assert.match(message, /etcd/);
      assert.not.match(message, /secret/);
      return;
    }
    assert.unreachable('expected a rejection');
  });
}

rejections('no error shows the password in a text that replaces the options', async () => {
  const url = `https://me:${'secret'.repeat(20)}@localhost:2379` as never;
  const texts = [url, 'me:secret@localhost:2379', '{"user":"me","password":"secret"}'] as never[];
  for (const options of [
    ...texts,
    ...texts.map((etcd) => ({ etcd })),
    { etcd: { ...RIGHT, timeoutMs: url } },
  ]) {
    const error = await errorOf(open(options));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.not.match(inspect(error), /secret/);
  }
});

rejections('a password selects TLS, unless the endpoint says http://', () => {
  const endpoints = ['a:1', 'http://b:1', 'https://c:1'];
  const schemes = (login: object): string[] =>
    checkEtcdOptions({ endpoints, prefix: 'a', ...login }).endpoints.map(({ url }) => url);
  assert.equal(schemes({}), ['http://a:1', 'http://b:1', 'https://c:1']);
  assert.equal(schemes({ user: 'me', password: '' }), ['https://a:1', 'http://b:1', 'https://c:1']);
});

test('says what to write if etcd lacks the TLS that a password needs', async () => {
  const endpoints = cluster.endpoints.map((endpoint) => endpoint.replace('http://', ''));
  const login = { user: 'me', password: 'secret', timeoutMs: 1000 };
  const error = await errorOf(join({ endpoints, prefix: 'a', ...login }));
  assert.is(error.code, 'ERR_CLUSTER');
  assert.is(error.message.split('write the endpoint as http://host:port').length, 2);
});

async function listening(server: http.Server): Promise<string> {
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', () => resolve()));
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function join(etcd: EtcdOptions, given: Partial<typeof SHAPE> = SHAPE): Promise<Joined> {
  return joinCluster({ etcd, sessionTimeoutMs: 3000 }, { ...SHAPE, ...given }, given);
}

rejections('reports that no server is reachable', async () => {
  const error = await errorOf(join({ endpoints: ['127.0.0.1:1'], prefix: 'a', timeoutMs: 200 }));
  assert.is(error.code, 'ERR_CLUSTER');
  assert.match(error.message, /cannot be reached.*ECONNREFUSED.*127\.0\.0\.1:1/);
});

rejections('reports that an endpoint is not etcd', async () => {
  const server = http.createServer((_, answer) => answer.end('hello'));
  const endpoint = await listening(server);
  const error = await errorOf(join({ endpoints: [endpoint], prefix: 'a', timeoutMs: 1000 }));
  assert.ok(['ERR_CLUSTER', 'ERR_TIMEOUT'].includes(error.code));
  assert.match(error.message, endpoint);
  assert.instance(error.cause, Error);
  server.close();
});

rejections('rejects an etcd that is too old', async () => {
  for (const [version, code] of [
    ['3.3.27', 'ERR_UNSUPPORTED'],
    ['2.9.0', 'ERR_UNSUPPORTED'],
    // These versions pass the check, and the next request fails.
    ['3.4.0', 'ERR_CLUSTER'],
    ['4.0.0', 'ERR_CLUSTER'],
  ]) {
    const member = await FakeMember.start((path) =>
      path === STATUS.path ? replyTo(STATUS, { version }) : { status: Status.UNIMPLEMENTED },
    );
    const error = await errorOf(join({ endpoints: [member.url], prefix: 'a' }));
    assert.is(error.code, code);
    if (code === 'ERR_UNSUPPORTED') {
      assert.match(error.message, `3.4 or newer: version=${version}`);
    }
    member.stop();
  }
});

rejections('knows which etcd versions may serve stale reads', async () => {
  const old = { '3.4.41': true, '3.4.42': false, '3.5.27': true, '3.5.28': false, '3.6.8': true };
  for (const [version, isOld] of Object.entries({ ...old, '3.6.9': false, '3.7.0': false })) {
    const member = await FakeMember.start(() => replyTo(STATUS, { version }));
    const client = new EtcdClient(checkEtcdOptions({ endpoints: [member.url], prefix: 'a' }));
    await checkVersion(client);
    assert.is(client.mayReadStale, isOld, version);
    client.close();
    member.stop();
  }
});

test('rejects a prefix that holds other data, and writes nothing', async () => {
  const contents = {
    'other/key': 'x',
    'odd/meta': 'hello',
    'later/meta': `{"format":${FORMAT + 1}}`,
  };
  for (const [key, value] of Object.entries(contents)) {
    await admin.put(key, value);
    const [prefix] = key.split('/');
    const error = await errorOf(join({ endpoints: cluster.endpoints, prefix }));
    assert.is(error.code, prefix === 'later' ? 'ERR_UNSUPPORTED' : 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, `prefix=${prefix}`);
    assert.equal(await admin.keys(`${prefix}/`), [key]);
  }
});

test("rejects mismatched sizes, and uses the log's sizes if none are given", async () => {
  const etcd = { endpoints: cluster.endpoints, prefix: 'shape' };
  const { shape } = await join(etcd, { backpointers: 8 });
  assert.equal(shape, { ...SHAPE, backpointers: 8 });
  const error = await errorOf(join(etcd, SHAPE));
  assert.is(error.code, 'ERR_INVALID_ARGUMENT');
  assert.match(
    error.message,
    /backpointers must match the log in etcd, which has 8: backpointers=4/,
  );
  assert.equal((await join(etcd, {})).shape, shape);
});

test('a deleted log closes with an error', async () => {
  const { log, seen } = await opened({
    open: () => openIn({ endpoints: cluster.endpoints, prefix: 'gone' }),
  });
  await appendText(log, 'a');
  await admin.deleteAll('gone/');
  await until('it has closed', () => seen.end !== undefined);
  assert.is((seen.end as TangoError).code, 'ERR_CLUSTER');
  assert.is((await errorOf(log.sync())).code, 'ERR_CLOSED');
  assert.equal(seen.violations, []);
});

test('an open log does not keep the process alive', async () => {
  const extension = extname(import.meta.url);
  const modules = ['./etcd-logs', './cluster-contract'].map((name) =>
    JSON.stringify(new URL(name + extension, import.meta.url).href),
  );
  const program = `
    const [{ openIn }, { opened, appendText }] = [await import(${modules[0]}), await import(${modules[1]})];
    const { log } = await opened({ open: () => openIn(${JSON.stringify({
      endpoints: cluster.endpoints,
      prefix: 'exit',
    })}) });
    console.log(await appendText(log, 'a'));
  `;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let said = '';
  child.stdout.on('data', (text) => {
    said += text;
  });
  const [code] = await once(child, 'exit');
  assert.equal([code, said], [0, '0\n']);
});

async function fill(operator: EtcdAdmin): Promise<never> {
  for (;;) await operator.put('other', 'x'.repeat(2 ** 20));
}

test('appends fail at the etcd quota and resume once space is freed', async () => {
  const small = await EtcdCluster.start({ flags: ['--quota-backend-bytes', `${16 * 2 ** 20}`] });
  const operator = new EtcdAdmin({ endpoints: small.endpoints });
  const { log, seen } = await opened({
    open: () => openIn({ endpoints: small.endpoints, prefix: 'small' }),
  });
  await appendText(log, 'before');
  // Another client fills etcd here. The log's own history could do the same.
  assert.match(String(await thrownBy(fill(operator))), /database space exceeded/);
  const why = /compact it, defragment it, then disarm the alarm/;
  for (const call of [() => appendText(log, 'refused'), () => log.trim(6)]) {
    const { code, message } = await errorOf(call());
    assert.is(code, 'ERR_DISK_FULL');
    assert.match(message, why);
  }
  assert.is(await log.sync(), 6);
  await operator.freeSpace();
  assert.is(await appendText(log, 'after'), 6);
  await log.trim(6);
  assert.equal([seen.base, seen.lapses, seen.violations], [6, 0, []]);
  await log.close();
  operator.close();
  await small.stop();
});

inLongRun(test)('append results match the log when etcd reaches its quota', async () => {
  const small = await EtcdCluster.start({ flags: ['--quota-backend-bytes', `${16 * 2 ** 20}`] });
  const operator = new EtcdAdmin({ endpoints: small.endpoints });
  const { log, seen } = await opened({
    open: () => openIn({ endpoints: small.endpoints, prefix: 'small' }),
  });
  const appended = new Set<string>();
  // Append concurrently, because etcd checks its quota both before and after it applies a change.
  const fills = Array.from({ length: 16 }, async (_, lane) => {
    for (let i = 0; ; i++) {
      const text = `${lane}:${i}`.padEnd(2 ** 17);
      await appendText(log, text);
      appended.add(text);
    }
  });
  const ends = await Promise.allSettled(fills);
  for (const end of ends) assert.is(end.status === 'rejected' && end.reason.code, 'ERR_DISK_FULL');
  await operator.freeSpace();
  await log.sync();
  const inLog = seen.batches.map(({ text }) => text);
  assert.equal(
    inLog.filter((text) => !appended.has(text)).map((text) => text.trim()),
    [],
  );
  assert.is(inLog.length, appended.size);
  await log.close();
  operator.close();
  await small.stop();
});

test('a connected process logs in and continues when authentication is enabled', async () => {
  const unguarded = await EtcdCluster.start({ flags: ['--bcrypt-cost', '4'] });
  const endpoints = unguarded.endpoints.map((one) => one.replace(/^(http:\/\/)?/, 'http://'));
  const etcd = { endpoints, prefix: 'mine', user: 'me', password: 'secret' };
  const { log, seen } = await opened({ open: () => openIn(etcd) });
  await appendText(log, 'a');
  const operator = new EtcdAdmin({ endpoints });
  await operator.enableUsers('me', 'secret', 'mine');
  operator.close();
  await appendText(log, 'b');
  await log.trim(1);
  assert.equal([await log.sync(), seen.base, seen.lapses, seen.violations], [2, 1, 0, []]);
  await log.close();
  await unguarded.stop();
});

inLongRun(test)(
  'accepts a valid certificate and user, and explains why others are rejected',
  async () => {
    const [ours, others] = ['ours', 'others'].map((name) => new Authority(folder, name));
    const [server, client, stranger] = [
      ours.sign('server'),
      ours.sign('client'),
      others.sign('stranger'),
    ];
    const secure = await EtcdCluster.start({
      scheme: 'https',
      flags: [
        ...['--cert-file', server.cert, '--key-file', server.key],
        ...['--client-cert-auth', '--trusted-ca-file', ours.ca],
        ...['--bcrypt-cost', '4'],
      ],
    });
    const { endpoints } = secure;
    const tls = { endpoints, ca: ours.ca, ...client };
    const operator = new EtcdAdmin(tls);
    await operator.enableUsers('me', 'secret', 'mine');
    operator.close();
    const right = { ...tls, prefix: 'mine', user: 'me', password: 'secret' };
    const wrong: [Partial<EtcdOptions>, RegExp][] = [
      [{ ca: undefined }, /certificate/],
      [{ ca: others.ca }, /certificate/],
      [{ cert: undefined, key: undefined }, /certificate/],
      [stranger, /certificate|unknown ca/],
      [ours.sign('expired', 0), /certificate/],
      [{ password: 'guess' }, /invalid user ID or password/],
      // The certificate's common name is not a user.
      [{ user: undefined, password: undefined }, /permission denied|user name not found/],
      [{ prefix: 'theirs' }, /permission denied/],
    ];
    for (const [options, why] of wrong) {
      const error = await errorOf(join({ ...right, ...options }));
      assert.is(error.code, 'ERR_CLUSTER', error.message);
      assert.match(error.message, why);
    }
    const pem = { cert: readFileSync(client.cert, 'utf8'), key: readFileSync(client.key, 'utf8') };
    const { log, seen } = await opened({ open: () => openIn({ ...right, ...pem }) });
    await appendText(log, 'a');
    const root = new EtcdAdmin({ ...tls, user: 'root', password: 'secret' });
    await root.revokeTokens('me', 'secret');
    root.close();
    const link = seen.batches.length;
    await appendText(log, 'b');
    assert.is(seen.batches.length, link + 1);
    assert.is(seen.lapses, 0);
    await log.close();
    await secure.stop();
  },
  HAS_OPENSSL,
);

rejections.run();
