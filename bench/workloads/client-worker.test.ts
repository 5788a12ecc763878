/** Reads V8's trace of a client, to check that the measurement runs the code that the warm-up optimized. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { ClientRequest, LoadAnswer } from './client-worker.ts';
import { TrialFolder } from './trial-log.ts';

const worker = suite('client worker');

/** Without concurrent compilation, V8 optimizes after a number of calls, however long they take. */
const V8_FLAGS = ['--trace-opt', '--trace-deopt', '--no-concurrent-recompilation'];
const WARM_UP_CALLS = 200_000;
const WORKLOAD = `export function client() {
  const counts = { calls: 0 };
  return { counts, callSync: () => counts.calls++ };
}`;

async function traceClient(path: string): Promise<void> {
  const trace = openSync(path, 'w');
  const child = fork(new URL('./client-worker.js', import.meta.url), ['client'], {
    execArgv: V8_FLAGS,
    serialization: 'advanced',
    stdio: ['ignore', trace, 'inherit', 'ipc'],
  });
  closeSync(trace);
  const exited = once(child, 'exit');
  const ask = async (request: ClientRequest): Promise<LoadAnswer> => {
    child.send(request);
    const [reply] = await Promise.race([once(child, 'message'), exited]);
    assert.ok('answer' in Object(reply), `the client failed: ${reply?.error ?? reply}`);
    return reply.answer;
  };
  try {
    const url = `data:text/javascript,${encodeURIComponent(WORKLOAD)}`;
    const plan = { ms: 50, intervalMs: 100 };
    await ask({ open: { url, plan, knobs: {} as never, index: 0, data: 0, log: undefined } });
    const load = { ms: plan.ms, window: 1 };
    for (let calls = 0; calls < WARM_UP_CALLS;) {
      calls += (await ask({ load: { ...load, samples: 1, includesUntimed: true } })).counts.calls;
    }
    await ask({ load });
  } finally {
    if (child.connected) child.disconnect();
    await exited;
  }
}

worker('reads the same optimized clock in the warm-up and in the measurement', async () => {
  await using folder = new TrialFolder(tmpdir());
  const path = join(folder.path, 'trace');
  await traceClient(path);
  const trace = readFileSync(path, 'utf8');
  assert.match(trace, /completed (compiling|optimizing).*<JSFunction now /);
  assert.equal(trace.match(/wrong call target.*<JSFunction (now|runBlockingUnpaced) /g), null);
});

worker.run();
