/** Tests the dashboard server on a local log: its contents, its access rules and its shutdown. */

import { createHash } from 'node:crypto';
import { get, type IncomingMessage, request } from 'node:http';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { errorOf } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { Tango } from '../tango.ts';
import { openLight } from '../testing/in-thread-log.ts';
import type { Dashboard, DashboardOptions } from './dashboard.ts';
import type { DashboardStats } from './dashboard-stats.ts';

const DEADLINE_MS = 10_000;
const SMALL = { logBytes: 1024 * 1024, entryBytesMax: 4096, attachMax: 4 };

const dashboards = suite('dashboard');
let tango: Tango;
let dashboard: Dashboard;

dashboards.before.each(async () => {
  tango = await openLight(Tango, SMALL);
  dashboard = await tango.dashboard();
});
dashboards.after.each(() => within(DEADLINE_MS, 'a close', tango.close()));

interface RequestOptions {
  readonly path?: string;
  readonly method?: string;
  readonly host?: string;
}

async function send({
  path = '/',
  method = 'GET',
  host,
}: RequestOptions): Promise<IncomingMessage> {
  const headers = host === undefined ? {} : { host };
  const url = new URL(path, dashboard.url);
  const answer = new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { method, headers, agent: false }, resolve).on('error', reject).end();
  });
  return within(DEADLINE_MS, 'an answer', answer);
}

async function textOf(response: IncomingMessage): Promise<string> {
  let text = '';
  for await (const part of response.setEncoding('utf8')) text += part;
  return text;
}

/** Returns the first event of an endless stream. */
async function firstEvent(path: string): Promise<unknown> {
  const response = await send({ path });
  assert.is(response.headers['content-type'], 'text/event-stream');
  let text = '';
  for await (const part of response.setEncoding('utf8')) {
    text += part;
    if (text.endsWith('\n\n')) break;
  }
  return JSON.parse(text.replace(/^data: /, ''));
}

const failed = (options: unknown) => errorOf(tango.dashboard(options as DashboardOptions));

dashboards('times one append in 64', async () => {
  for (let i = 0; i < 2 * 64; i++) await tango.log.append(new Uint8Array(8));
  const { totals } = (await firstEvent('/figures')) as DashboardStats;
  assert.is(totals.timedAppends, 2);
  assert.ok(totals.timedAppendNs > 0);
});

dashboards('shows the contents of the log', async () => {
  for (let i = 0; i < 10; i++) await tango.log.append(new Uint8Array(8));
  const stats = (await firstEvent('/figures')) as DashboardStats;
  assert.is(stats.tail, 10);
  assert.equal(stats.tape.last, new Array(10).fill('entry'));
  assert.equal(stats.ranges[0].extents, [{ chain: [0, 1], start: 0 }]);
  assert.is(stats.totals.appends, 10);
  const self = stats.threads.filter(({ isThis }) => isThis);
  assert.equal(self[0].roles, ['owner']);
  const panels = (await firstEvent('/events')) as Record<string, string>;
  assert.match(panels.state, /epoch 1 · tail 10/);
});

dashboards('its content security policy allows only its own script and style', async () => {
  const response = await send({});
  const policy = String(response.headers['content-security-policy']);
  assert.match(policy, /^default-src 'none';/);
  assert.not.match(policy, /unsafe|\*|http/);
  const text = await textOf(response);
  const parts = [...text.matchAll(/<(script|style)>(.*?)<\/\1>/gs)];
  assert.is(parts.length, 2);
  for (const [, name, body] of parts) {
    const hash = createHash('sha256').update(body).digest('base64');
    assert.ok(policy.includes(`${name}-src 'sha256-${hash}'`), name);
  }
  assert.not.match(text, /<[^>]* (?:style|on\w+|src|href)=/);
  assert.is(response.headers['access-control-allow-origin'], undefined);
});

const REJECTED: Readonly<Record<string, readonly [RequestOptions, status: number]>> = {
  'another path': [{ path: '/figures/' }, 404],
  'a path with a query': [{ path: '/?a' }, 404],
  'another method': [{ method: 'POST' }, 405],
  'another host': [{ host: 'example.com' }, 403],
  'a host that merely starts with a loopback address': [{ host: '127.0.0.1.example.com' }, 403],
  'a host that merely ends with localhost': [{ host: 'example-localhost' }, 403],
};

for (const [what, [requestOptions, status]] of Object.entries(REJECTED)) {
  dashboards(`rejects ${what}`, async () => {
    const response = await send(requestOptions);
    assert.is(response.statusCode, status);
    assert.is((await textOf(response)).split('\n').length, 2);
  });
}

dashboards('accepts every loopback host name', async () => {
  for (const host of ['localhost', 'localhost:1', '127.0.0.1:8080', '[::1]:80', 'a.localhost']) {
    const response = await send({ host });
    assert.is(response.statusCode, 200, host);
    response.resume();
  }
});

dashboards('rejects a port that is in use, and invalid options', async () => {
  const taken = await failed({ port: Number(new URL(dashboard.url).port) });
  assert.is(taken.code, 'ERR_INVALID_ARGUMENT');
  assert.match(taken.message, /^the port is in use or not permitted.*EADDRINUSE/);
  for (const options of [{ port: 65_536 }, { port: '80' }, { host: '0.0.0.0' }, null]) {
    assert.is((await failed(options)).code, 'ERR_INVALID_ARGUMENT');
  }
});

dashboards('closes with the log, and ends its event streams', async () => {
  const response = await send({ path: '/figures' });
  const ended = textOf(response).catch((error: NodeJS.ErrnoException) => error.code);
  await tango.close();
  await within(DEADLINE_MS, 'the end of the events', ended);
  const refused = new Promise((resolve) => get(dashboard.url).on('error', resolve));
  const error = (await within(DEADLINE_MS, 'a connection error', refused)) as NodeJS.ErrnoException;
  assert.is(error.code, 'ECONNREFUSED');
  assert.is((await failed({})).code, 'ERR_CLOSED');
});

dashboards('rejects if the log is closed during startup', async () => {
  const opening = failed({});
  await tango.close();
  assert.is((await within(DEADLINE_MS, 'a rejection', opening)).code, 'ERR_CLOSED');
});

dashboards('neither the server nor a viewer keeps the process alive', async () => {
  const held = () => process.getActiveResourcesInfo().filter((one) => /TCP/.test(one)).length;
  const response = await send({ path: '/events' });
  // The only active handle is the test's end of the connection.
  assert.is(held(), 1);
  response.destroy();
});

dashboards.run();
