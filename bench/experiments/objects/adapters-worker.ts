/** Runs an Express server and simulated browsers in one thread, and profiles that thread. */
import { once } from 'node:events';
import type { Profiler } from 'node:inspector';
import { Session } from 'node:inspector/promises';
import { createRequire } from 'node:module';
import { type AddressInfo, connect } from 'node:net';
import { threadId, workerData } from 'node:worker_threads';
import { store as limitStore } from '../../../adapters/express-rate-limit.ts';
import { store as sessionStore } from '../../../adapters/express-session.ts';
import { attach, type Tango } from '../../../index.ts';
import { serveRequests } from '../../harness/threads.ts';

/** The middleware that the server uses. */
export type Middleware = 'both' | 'sessions' | 'rate limit';
/**
 * The number of profile samples in each category. `adapter` is all of tangolog's code, `package` is
 * express-session and express-rate-limit, and `collector` is the garbage collector.
 */
export type Samples = Record<'adapter' | 'package' | 'collector' | 'other', number>;

/** Browsers per thread. Each has one request in flight. */
const BROWSERS = 16;
const HOUR_MS = 3_600_000;
const ROOT = new URL('../../../', import.meta.url).href;

// These are development dependencies. adapters.bench.ts checks that they are installed.
const require = createRequire(import.meta.url);
const express: typeof import('express') = require('express');
const { rateLimit }: typeof import('express-rate-limit') = require('express-rate-limit');
const session: typeof import('express-session') = require('express-session');

/** Starts the server and resolves to its port. */
async function serve(tango: Tango, use: Middleware): Promise<number> {
  const app = express().set('trust proxy', 1);
  if (use !== 'sessions')
    app.use(rateLimit({ limit: 1e9, store: limitStore(await tango.map('hits')) }));
  if (use !== 'rate limit') {
    const store = sessionStore(await tango.map('sessions'));
    const cookie = { maxAge: HOUR_MS };
    app.use(session({ secret: 'secret', resave: false, saveUninitialized: true, cookie, store }));
  }
  let visits = 0;
  app.get('/', (request, response) => {
    Object.assign(request.session ?? {}, { visit: ++visits });
    response.send('hello!');
  });
  const server = app.listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

async function browse(port: number, browser: number, requests: number): Promise<void> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1');
  const head = `GET / HTTP/1.1\r\nhost: localhost\r\nx-forwarded-for: 10.0.${threadId % 256}.${browser}`;
  for (let i = 0, cookie = ''; i < requests; i++) {
    socket.write(`${head}\r\ncookie: ${cookie}\r\n\r\n`);
    for (let answer = ''; !answer.endsWith('!');) {
      answer += (await once(socket, 'data'))[0];
      if (!answer.startsWith('HTTP/1.1 200')) throw new Error(`a request failed: ${answer}`);
      cookie ||= /Set-Cookie: ([^;]*)/.exec(answer)?.[1] ?? '';
    }
  }
  socket.destroy();
}

/**
 * Returns the category of a profile node, or undefined if the node inherits its caller's category. Time in
 * Express and in the HTTP stack counts as `other`, even if a middleware called it.
 */
function categoryOf({
  callFrame: { url, functionName },
}: Profiler.ProfileNode): keyof Samples | undefined {
  if (functionName === '(garbage collector)') return 'collector';
  if (/node_modules\/express-(?:rate-limit|session)\//.test(url)) return 'package';
  if (url === import.meta.url || /^node:(?:_http|net)|node_modules\/(?:express|router)\//.test(url))
    return 'other';
  return url.startsWith(ROOT) ? 'adapter' : undefined;
}

function samplesOf({ nodes }: Profiler.Profile): Samples {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const samples = { adapter: 0, package: 0, collector: 0, other: 0 };
  const add = (node: Profiler.ProfileNode, caller: keyof Samples): void => {
    const category = categoryOf(node) ?? caller;
    samples[category] += node.hitCount ?? 0;
    for (const id of node.children ?? []) add(byId.get(id)!, category);
  };
  add(nodes[0], 'other');
  return samples;
}

// A request is a number of HTTP requests to make, and its answer is their profile.
void serveRequests<number, Samples>(async () => {
  const tango = await attach(workerData.handle);
  const port = await serve(tango, workerData.use);
  const profiler = new Session();
  profiler.connect();
  await profiler.post('Profiler.enable');
  const run = async (requests: number): Promise<Samples> => {
    await profiler.post('Profiler.start');
    await Promise.all(
      Array.from({ length: BROWSERS }, (_, i) => browse(port, i, requests / BROWSERS)),
    );
    return samplesOf((await profiler.post('Profiler.stop')).profile);
  };
  return { run, [Symbol.asyncDispose]: () => tango.close() };
});
