/** Up to eight Express servers share one limiter and one session store, and browsers rotate among them. */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../../index.ts';
import { amount, someOf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { PLACES } from './places.ts';

const SERVER = new URL(`./load-worker${extname(import.meta.url)}`, import.meta.url);
const THREADS = amount('THREADS', { short: 2, long: 8 });
const VISITS = amount('VISITS', { short: 4, long: 8 });
const BROWSERS = 3 * THREADS;
/** All requests come from one address, so every thread increments the same key. */
const REQUESTS = BROWSERS * VISITS * 2;

const load = suite('adapters under load');

for (const place of someOf(PLACES, 1)) {
  load(`no request is counted twice or lost: ${THREADS} threads, ${place.name}`, async () => {
    using prepared = place.prepare();
    await using tango = await open(prepared.options);
    const workerData = { handle: tango.handle, limit: REQUESTS + 1 };
    const workers = Array.from({ length: THREADS }, () => new Worker(SERVER, { workerData }));
    try {
      const started = Promise.all(workers.map((worker) => once(worker, 'message')));
      const urls: string[] = (await within(60_000, 'the servers', started)).flat();
      const browsers = Array.from({ length: BROWSERS }, (_, i) => browse(urls, i));
      const hits = (await Promise.all(browsers)).flat().sort((a, b) => a - b);
      assert.equal(
        hits,
        Array.from({ length: REQUESTS }, (_, i) => i + 1),
      );
      assert.is((await tango.map('sessions')).size, BROWSERS);

      const last = await within(
        60_000,
        'the last answers',
        Promise.all(urls.map((url) => fetch(url))),
      );
      assert.equal(last.map(({ status }) => status).sort(), [200, ...Array(THREADS - 1).fill(429)]);
      assert.equal([...(await tango.map('hits')).values()], [REQUESTS + THREADS]);
    } finally {
      await Promise.all(workers.map((worker) => worker.terminate()));
    }
  });
}

load.run();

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
