/** Tests that a pool survives and reports any value that its threads throw. */
import { once } from 'node:events';
import { extname } from 'node:path';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { someOf } from '../../../shared-memory/testing/amounts.ts';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { type Kind, kinds } from './thrown-tasks.ts';

const DEADLINE_MS = 60_000;
const module = new URL(`./thrown-tasks${extname(import.meta.filename)}`, import.meta.url);
const logs = new OpenedLogs({ logBytes: 2 ** 22, link: 'direct' });
const test = logs.suite('values that pool threads throw');

async function openPool() {
  return (await logs.open()).pool<typeof import('./thrown-tasks.ts')>({ module, maxThreads: 1 });
}

test('a task may throw any value without losing its thread', async () => {
  const pool = await openPool();
  for (const kind of kinds()) {
    const run = pool.run('reject', kind).then(
      () => 'resolved',
      (error) => (error instanceof Error ? error.message : 'lost'),
    );
    assert.match(await within(DEADLINE_MS, kind, run), kind === 'suppressed' ? /^$/ : /lost/, kind);
  }
  assert.is(pool.stats().exits, 0);
});

test('both errors of a SuppressedError arrive, at any depth', async () => {
  let error: unknown = await (await openPool())
    .run('reject', 'suppressed')
    .catch((thrown) => thrown);
  assert.instance(error, SuppressedError);
  for (; error instanceof SuppressedError; error = error.suppressed)
    assert.is(String(error.error), 'RangeError: rollback');
  assert.ok(error instanceof TangoError && error.code === 'ERR_NO_NODE');
});

const ALWAYS: Kind[] = ['event', 'null', 'linked list'];
for (const kind of new Set([...ALWAYS, ...someOf(kinds(), 1)])) {
  test(`an uncaught value ends only its own thread: ${kind}`, async () => {
    const pool = await openPool();
    const { code, outcome, message } = await errorOf(pool.run('crash', kind));
    assert.equal([code, outcome], ['ERR_ACTOR_EXITED', 'unknown']);
    if (kind === 'timeout') assert.match(message, 'TimeoutError: lost');
    await pool.run('crashLater', [kind, kind]);
    const warned = once(process, 'warning');
    const channel = new BroadcastChannel(kind);
    channel.postMessage('now');
    const [warning] = await within(DEADLINE_MS, 'the warning', warned).finally(() =>
      channel.close(),
    );
    assert.equal([warning.code, pool.stats().exits], ['TANGO_POOL_THREAD_EXITED', 2]);
  });
}

test.run();
