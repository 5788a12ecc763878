/** Up to eight Express servers share one limiter and one session store, and browsers rotate among them. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../../index.ts';
import { amount, someOf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { PLACES, SHARED } from './places.ts';

const SERVER = new URL(`./load-worker${extname(import.meta.url)}`, import.meta.url);
const THREADS = amount('THREADS', { short: 2, long: 8 });
const VISITS = amount('VISITS', { short: 4, long: 8 });
const PROCESSES = amount('PROCESSES', { short: 2, long: 4 });

const load = suite('adapters under load');

for (const place of someOf(PLACES, 1)) {
  const servers = place === SHARED ? PROCESSES : THREADS;
  const browserCount = 3 * servers;
  // All requests come from one address, so every server increments the same key.
  const requests = browserCount * VISITS * 2;

  load(`no request is counted twice or lost: ${servers} servers, ${place.name}`, async () => {
    const options = place.options();
    await using tango = await open(options);
    const limit = requests + 1;
    const workers = Array.from({ length: servers }, () =>
      place === SHARED
        ? fork(SERVER, [JSON.stringify({ options, limit })], { execArgv: [] })
        : new Worker(SERVER, { workerData: { handle: tango.handle, limit } }),
    );
    try {
      const started = Promise.all(workers.map((worker) => once(worker, 'message')));
      const urls: string[] = (await within(60_000, 'the servers', started)).map(([url]) => url);
      const browsers = Array.from({ length: browserCount }, (_, i) => browse(urls, i));
      const hits = (await Promise.all(browsers)).flat().sort((a, b) => a - b);
      assert.equal(
        hits,
        Array.from({ length: requests }, (_, i) => i + 1),
      );
      assert.is((await tango.map('sessions')).size, browserCount);

      const last = await within(
        60_000,
        'the last answers',
        Promise.all(urls.map((url) => fetch(url))),
      );
      assert.equal(last.map(({ status }) => status).sort(), [200, ...Array(servers - 1).fill(429)]);
      assert.equal([...(await tango.map('hits')).values()], [requests + servers]);
    } finally {
      await Promise.all(workers.map(stop));
    }
  });
}

load.run();

async function stop(server: Worker | ChildProcess): Promise<void> {
  if (server instanceof Worker) await server.terminate();
  else if (server.kill('SIGKILL')) await within(60_000, 'the exit', once(server, 'exit'));
}

/** In each visit one thread saves the session while another touches it. Resolves to the limiter's counts. */
async function browse(urls: readonly string[], first: number): Promise<number[]> {
  const hits: number[] = [];
  let cookie = '';
  const ask = async (thread: number, path: string): Promise<number> => {
    const response = await fetch(urls[thread % urls.length] + path, { headers: { cookie } });
    const text = await response.text();
    assert.is(response.status, 200, text);
    cookie = response.headers.get('set-cookie')?.split(';')[0] ?? cookie;
    const { hit, visits } = JSON.parse(text);
    hits.push(hit);
    return visits;
  };
  for (let visit = 1; visit <= VISITS; visit++) {
    const both = Promise.all([ask(first + visit, '/count'), ask(first + visit + 1, '/look')]);
    assert.is((await within(60_000, 'two answers', both))[0], visit);
  }
  return hits;
}
