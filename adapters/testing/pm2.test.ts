/**
 * Runs `pm2 reload` under load, with the server of the service guide and with examples/service.ts. It runs
 * only if the variable PM2 is the path of a PM2 binary. Each test starts and kills its own PM2 daemon.
 */

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import { open, type Tango } from '../../index.ts';
import { amount } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until } from '../../shared-memory/testing/within.ts';
import { programsOf } from '../../tools/docs/programs.ts';
import { findRoot } from '../../tools/tidy/source-tree.ts';
import { post } from './http-client.ts';

const { PM2 } = process.env;
const ROOT = findRoot(import.meta.dirname);
const GUIDE = readFileSync(join(ROOT, 'docs/guides/services.md'), 'utf8');
const RELOADS = amount('RELOADS', { short: 3, long: 3 });
const CLIENTS = 16;
const POINTS_PER_USER = 10;

/** Sends a request, and resolves to the body. Rejects unless the status is 2xx. */
type Send = (path: string, authorization?: string) => Promise<string>;

interface Service {
  /** Returns the script and, after `--`, its arguments. The store is `data` in `folder`. */
  install(folder: string, port: number): string[];
  visit(send: Send): Promise<void>;
  /** Checks the store after all processes have exited. */
  check(tango: Tango): Promise<void>;
}

function guideService(): Service {
  const counts: number[] = [];
  return {
    install(folder) {
      const { text } = programsOf(GUIDE).find(({ name }) => name === 'server.mjs')!;
      writeFileSync(join(folder, 'server.mjs'), text);
      mkdirSync(join(folder, 'node_modules'));
      symlinkSync(ROOT, join(folder, 'node_modules', 'tangolog'));
      return ['server.mjs'];
    },
    visit: async (send) => void counts.push(Number((await send('/')).slice('hits: '.length))),
    async check(tango) {
      assert.equal(new Set(counts).size, counts.length);
      assert.equal((await tango.counter('hits')).value, counts.length);
    },
  };
}

function exampleService(): Service {
  let users = 0;
  return {
    install: (_folder, port) => [
      join(ROOT, 'dist/examples/service.js'),
      '--',
      'data',
      String(port),
    ],
    async visit(send) {
      const token = await send(`/users?name=u${users++}`);
      for (let score = 1; score <= POINTS_PER_USER; score++) {
        assert.equal(await send('/points?add=1', token), String(score));
      }
    },
    async check(tango) {
      // The limiter's counts expire after a minute, so the oldest may be gone.
      assert.deepEqual(new Set((await tango.map('hits')).values()), new Set([POINTS_PER_USER]));
      const { waiting, running, failed } = (await tango.jobs('mail')).stats();
      assert.deepEqual({ running, failed }, { running: 0, failed: 0 });
      assert.equal((await tango.map('inboxes')).size + waiting, users);
    },
  };
}

const reloads = suite('pm2 reload');
const optionalTest = PM2 === undefined ? reloads.skip : reloads;

for (const [name, create] of Object.entries({ guide: guideService, example: exampleService })) {
  for (const instances of [1, 4]) {
    optionalTest(`no request fails or is counted twice: ${name}, -i ${instances}`, () =>
      reloadUnderLoad(create(), instances),
    );
  }
}

reloads.run();

async function reloadUnderLoad(service: Service, instances: number): Promise<void> {
  const folder = temporaryDirectory();
  const port = await freePort();
  const env = {
    ...process.env,
    PM2_HOME: join(folder, 'pm2'),
    // These two variables stop PM2 from asking its vendor's server for updates.
    PM2_DISCRETE_MODE: 'true',
    PM2_DISABLE_VERSION_CHECK: 'true',
    HOST: '127.0.0.1',
    PORT: String(port),
  };
  const pm2 = (...args: string[]) =>
    promisify(execFile)(PM2!, args, { cwd: folder, env, timeout: 300_000 });
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  try {
    const [script, ...args] = service.install(folder, port);
    const timeouts = /^pm2 start server\.mjs -i 4 (.*)$/m.exec(GUIDE)![1].split(' ');
    const logs = ['--merge-logs', '--error', 'errors.log'];
    await pm2('start', script, '-i', String(instances), ...timeouts, ...logs, ...args);
    await until('the service listens', () => accepts(port));
    const summary = await underLoad(service, port, async () => {
      for (let i = 0; i < RELOADS; i++) await pm2('reload', 'all');
    });
    await pm2('stop', 'all');
    console.log(`instances=${instances} reloads=${RELOADS} ${summary}`);
    assert.equal(read('errors.log'), '');
    // Every process exited by itself, and PM2 had to kill none.
    const exits = read('pm2/pm2.log').match(/(?<=exited with code \[)\d+/g);
    assert.deepEqual(exits, Array(instances * (RELOADS + 1)).fill('0'), read('pm2/pm2.log'));
    assert.doesNotMatch(read('pm2/pm2.log'), /SIGKILL/);
    await using tango = await open({ directory: join(folder, 'data') });
    await service.check(tango);
  } finally {
    await pm2('kill');
  }
}

/** Runs `action` while clients send requests, and throws if any fails. Resolves to a summary. */
async function underLoad(service: Service, port: number, action: () => Promise<void>) {
  const failures: string[] = [];
  let [isOver, requests, longestMs] = [false, 0, 0];
  const clients = Array.from({ length: CLIENTS }, async (_, i) => {
    // Three clients in four keep their connections alive.
    const agent = i % 4 !== 0 && new Agent({ keepAlive: true });
    const send: Send = async (path, authorization = '') => {
      const startMs = performance.now();
      const { status, body } = await post(port, agent, path, { authorization });
      assert.match(String(status), /^2/, `${path}: ${status} ${body}`);
      longestMs = Math.max(longestMs, performance.now() - startMs);
      requests++;
      return body;
    };
    while (!isOver) await service.visit(send).catch((error) => failures.push(String(error)));
    if (agent) agent.destroy();
  });
  await action().finally(() => (isOver = true));
  await Promise.all(clients);
  const summary = `requests=${requests} failed=${failures.length} longestMs=${Math.round(longestMs)}`;
  assert.deepEqual([...new Set(failures)], [], `${summary} ${[...new Set(failures)]}`);
  return summary;
}

/** Connects without sending a request, which the service would count. */
function accepts(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  return once(socket, 'connect')
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}

async function freePort(): Promise<number> {
  await using server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}
