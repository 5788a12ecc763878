/** Tests pools: tasks, their errors, and limits. */

import { extname } from 'node:path';
import { Piscina } from 'piscina';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { IS_LONG, inLongRun } from '../../../shared-memory/testing/amounts.ts';
import {
  codeAndOutcomeOf,
  codeOf,
  errorOf,
  thrownBy,
} from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { PoolOptions } from '../../pool/pool-options.ts';
import type { TangoPool } from '../../pool/tango-pool.ts';
import type { Tango } from '../../tango.ts';
import { LINKS, OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 20_000;
const MIB = 1024 * 1024;
const MODULE = new URL(`./pool-tasks${extname(import.meta.filename)}`, import.meta.url);
type Tasks = typeof import('./pool-tasks.ts');

const TASKS = IS_LONG ? 1000 : 200;
const pools = suite('pool');
const logs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct' });

async function openPool(
  options: Partial<PoolOptions> = {},
): Promise<{ tango: Tango; pool: TangoPool<Tasks> }> {
  const tango = await logs.open();
  return { tango, pool: tango.pool<Tasks>({ module: MODULE, maxThreads: 2, ...options }) };
}

function soon<T>(what: string, promise: Promise<T>): Promise<T> {
  return within(DEADLINE_MS, what, promise);
}

/**
 * Starts one task per name, each of which runs until release() is called. Resolves once they are all
 * running.
 */
async function holding(tango: Tango, pool: TangoPool<Tasks>, names: readonly string[]) {
  const began = await tango.counter('began');
  const before = began.value;
  const held = names.map((name) => pool.run('hold', name));
  await until('the tasks run', () => began.value === before + names.length);
  const release = async (): Promise<void> => {
    for (const name of names) await (await tango.register<string>(name)).set('go');
  };
  return { held, release };
}

/** A pool that is shared by the tests that do not damage it. */
let shared: TangoPool<Tasks>;
let sharedTango: Tango;
const sharedLogs = new OpenedLogs({ logBytes: 4 * MIB, attachMax: 8, link: 'direct' });

pools.before(async () => {
  sharedTango = await sharedLogs.open();
  shared = sharedTango.pool<Tasks>({ module: MODULE, maxThreads: 1 });
});

pools.after(() => sharedLogs.close());

pools.after.each(() => soon('the logs are closed', logs.close()));

pools('runs a task with the log of its thread, and resolves to its result', async () => {
  const { tango, pool } = await openPool({ maxThreads: 1 });
  const accounts = await tango.map<string, number>('accounts');
  await accounts.set('a', 100);
  const left: number = await pool.run('transfer', { from: 'a', to: 'b', amount: 30 });
  assert.is(left, 70);
  assert.equal([accounts.get('a'), accounts.get('b')], [70, 30]);
  assert.is(await pool.run('bytesOf', new ArrayBuffer(5)), 5);
  await pool.close();
  await until('its threads are detached', () => tango.stats().attached === 1);
});

pools('copies inputs and results as postMessage does', async () => {
  const value = {
    map: new Map<unknown, unknown>([['k', new Date(5)]]),
    big: 2n ** 70n,
    bytes: new Uint8Array([1, 2, 3]),
    nothing: undefined,
    nan: Number.NaN,
    set: new Set([/x/g]),
  };
  assert.equal(await shared.run('same', value), value);
  assert.is(await shared.run('same', undefined), undefined);
  assert.is(await shared.run('same', null), null);
  const moved = new ArrayBuffer(1000);
  assert.is(await shared.run('bytesOf', moved, { transferList: [moved] }), 1000);
  assert.is(moved.byteLength, 0, 'it was moved');
});

pools('rejects an input or result that cannot be cloned, without losing the thread', async () => {
  const [thread] = await shared.run('objectsOpen');
  const error = await errorOf(shared.run('notCloneable'));
  assert.is(error.code, 'ERR_INVALID_ARGUMENT');
  assert.match(error.message, 'task=notCloneable');
  const input = await errorOf(shared.run('same', () => {}));
  assert.is(input.code, 'ERR_INVALID_ARGUMENT');
  assert.match(input.message, 'input');
  const moved = [7] as unknown as ArrayBuffer[];
  assert.is(
    await codeOf(() => shared.run('same', 1, { transferList: moved })),
    'ERR_INVALID_ARGUMENT',
  );
  assert.is((await shared.run('objectsOpen'))[0], thread);
  assert.is(shared.stats().exits, 0);
});

pools('rejects an unknown task, and suggests the nearest name', async () => {
  // @ts-expect-error no function of that name is exported
  const misspelt = await errorOf(shared.run('tranfser', { from: 'a', to: 'b', amount: 1 }));
  assert.is(misspelt.code, 'ERR_INVALID_ARGUMENT');
  assert.match(misspelt.message, /task="tranfser" \(did you mean transfer\?\)/);
  // @ts-expect-error exported, but not a function
  assert.is(await codeOf(() => shared.run('LIMIT')), 'ERR_INVALID_ARGUMENT');
  // @ts-expect-error inherited by every object
  assert.is(await codeOf(() => shared.run('hasOwnProperty')), 'ERR_INVALID_ARGUMENT');
  // These calls are never run. They check that the compiler rejects them.
  const rejected = [
    // @ts-expect-error its first parameter is not a Tango
    () => shared.run('plus', 1),
    // @ts-expect-error a field is missing
    () => shared.run('transfer', { from: 'a', to: 'b' }),
    // @ts-expect-error the input is missing
    () => shared.run('add'),
    // @ts-expect-error the result is a number
    async (): Promise<string> => shared.run('add', 1),
  ];
  assert.is(rejected.length, 4);
});

inLongRun(pools)('rejects tasks if the module does not load', async () => {
  const tango = await logs.open();
  const nowhere = tango.pool({ module: new URL('./no-such-module.js', import.meta.url) });
  const missing = await errorOf(nowhere.run('anything'));
  assert.is(missing.code, 'ERR_INVALID_ARGUMENT');
  assert.match(missing.message, /module="file:.*no-such-module/);
  await nowhere.close();
  const broken = tango.pool({ module: 'data:text/javascript,throw new RangeError("at once")' });
  const error = await errorOf(broken.run('anything', 1));
  assert.is(error.code, 'ERR_INVALID_ARGUMENT');
  assert.instance(error.cause, RangeError);
  const code = 'data:text/javascript,process.exit(5)';
  const deadly = tango.pool({ module: code, maxThreads: 1 });
  for (let i = 0; i < 2; i++) assert.is(await codeOf(() => deadly.run('x')), 'ERR_ACTOR_EXITED');
});

pools('leaves a task that throws out of its times', async () => {
  const before = shared.stats();
  await thrownBy(shared.run('fail', 'range'));
  const { failed, runMs, waitMs } = shared.stats();
  assert.equal([failed, runMs, waitMs], [before.failed + 1, before.runMs, before.waitMs]);
});

pools('rejects with the error that a task throws', async () => {
  const error = await errorOf(shared.run('fail', 'tango'));
  const { code, message, position, object, key } = error;
  const fields = { code, message, position, object, key };
  const expected = { position: 7, object: 'accounts', key: ['k', 1n] };
  assert.equal(fields, { code: 'ERR_LOCKED', message: 'as was asked for', ...expected });
  assert.is((error.cause as Error).name, 'QuotaError');
  assert.is((error.cause as { code?: string }).code, 'E_QUOTA');
  assert.match(error.stack ?? '', /pool-tasks/);
  assert.is((await errorOf(shared.run('fail', 'type mismatch'))).code, 'ERR_TYPE_MISMATCH');
  const range = (await thrownBy(shared.run('fail', 'range'))) as RangeError;
  assert.instance(range, RangeError);
  assert.equal([range.message, range.cause], ['out of range', 'the cause']);
  const own = (await thrownBy(shared.run('fail', 'own class'))) as Error & { limit: number };
  assert.instance(own, Error);
  assert.equal([own.name, own.message, own.limit], ['QuotaError', 'too much', 3]);
  assert.match(own.stack ?? '', /pool-tasks/);
  const several = (await thrownBy(shared.run('fail', 'several'))) as AggregateError;
  assert.instance(several, AggregateError);
  assert.equal(
    several.errors.map((one: Error) => one.name),
    ['TypeError', 'QuotaError'],
  );
  const odd = (await thrownBy(shared.run('fail', 'a function inside'))) as Error & {
    call: unknown;
  };
  assert.equal([odd.message, odd.call], ['odd', 'a function']);
  assert.is(await thrownBy(shared.run('fail', 'text')), 'just text');
  assert.is(await thrownBy(shared.run('fail', 'nothing')), undefined);
  assert.is(shared.stats().exits, 0);
});

pools('keeps the objects of a thread open from task to task', async () => {
  const { pool } = await openPool({ maxThreads: 1 });
  const thread = await pool.run('add', 1);
  assert.is(await pool.run('add', 1), thread);
  assert.equal(await pool.run('objectsOpen'), [thread, 1]);
  assert.is(await codeOf(() => pool.run('close')), 'ERR_UNSUPPORTED');
  assert.is(await pool.run('add', 1), thread, 'its log is still open');
});

pools("an idle thread's event loop keeps running", async () => {
  const counter = await sharedTango.counter('sum');
  const before = counter.value;
  await shared.run('addLater', 5);
  await until('the scheduled change is made', () => counter.value === before + 5);
});

inLongRun(pools)(`${TASKS} short tasks over two threads`, async () => {
  const { tango, pool } = await openPool();
  const amounts = Array.from({ length: TASKS }, (_, i) => i);
  const threads = await soon('tasks', Promise.all(amounts.map((n) => pool.run('add', n))));
  assert.is((await tango.counter('sum')).value, (TASKS * (TASKS - 1)) / 2);
  assert.is(new Set(threads).size, 2);
  const { completed, failed, runMs, waitMs, running, waiting, threads: there } = pool.stats();
  assert.equal([completed, failed, running, waiting, there], [TASKS, 0, 0, 0, 2]);
  for (const { count, mean, p50, p90, p99, max } of [runMs, waitMs]) {
    assert.is(count, TASKS);
    assert.ok(0 < p50 && p50 <= p90 && p90 <= p99 && p99 <= max, `${p50} ${p90} ${p99} ${max}`);
    assert.ok(0 < mean && mean <= max, `${mean}`);
  }
});

pools(
  'rejects a task when the queue is full, and onceBelow() resolves when it has space',
  async () => {
    const { tango, pool } = await openPool({ maxQueue: 2 });
    const signal = new AbortController().signal;
    const { held, release } = await holding(tango, pool, ['one', 'two']);
    const waiting = [pool.run('same', 3), pool.run('same', 4, { signal })];
    const full = await errorOf(pool.run('same', 5, { signal }));
    assert.is(full.code, 'ERR_QUEUE_FULL');
    assert.match(full.message, /maxQueue=2/);
    assert.equal([pool.stats().running, pool.stats().waiting], [2, 2]);
    let hasResolved = false;
    const belowLimit = pool.onceBelow(2).then(() => {
      hasResolved = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    assert.not(hasResolved, 'nothing has changed yet');
    await release();
    await soon('space in the queue', belowLimit);
    assert.ok(pool.stats().waiting < 2);
    assert.equal(await Promise.all([...held, ...waiting]), ['one', 'two', 3, 4]);
    await pool.drained();
    assert.equal([pool.stats().running, pool.stats().waiting], [0, 0]);
  },
);

inLongRun(pools)('a producer that awaits onceBelow() is never rejected', async () => {
  const { pool } = await openPool({ maxQueue: 4, maxThreads: 1 });
  const results: Promise<unknown>[] = [];
  for (let i = 0; i < 100; i++) {
    await pool.onceBelow(4);
    results.push(pool.run('same', i));
  }
  assert.equal(await Promise.all(results), [...results.keys()]);
});

inLongRun(pools)('with maxQueue 0, runs a task only if a thread is free', async () => {
  const { tango, pool } = await openPool({ maxQueue: 0, maxThreads: 1 });
  const { held, release } = await holding(tango, pool, ['one']);
  assert.is(await codeAndOutcomeOf(() => pool.run('add', 5)), 'ERR_QUEUE_FULL not-applied');
  await release();
  await Promise.all(held);
  await pool.close();
  assert.is((await tango.counter('sum')).value, 0, 'the rejected task did not run');
});

pools('starts tasks in call order, with and without signals', async () => {
  const { release } = await holding(sharedTango, shared, ['one']);
  const signal = new AbortController().signal;
  const order: number[] = [];
  const tasks = Array.from({ length: 20 }, async (_, i) => {
    await shared.run('same', i, i % 3 === 0 ? { signal } : {});
    order.push(i);
  });
  await release();
  await Promise.all(tasks);
  assert.equal(order, [...tasks.keys()]);
});

pools('many tasks may share a signal', async () => {
  const sum = await sharedTango.counter('sum');
  const before = sum.value;
  const warnings: string[] = [];
  const onWarning = ({ name }: Error): void => void warnings.push(name);
  process.on('warning', onWarning);
  const { held, release } = await holding(sharedTango, shared, ['two']);
  const controller = new AbortController();
  const { signal } = controller;
  const tasks = Array.from({ length: 50 }, () => codeOf(() => shared.run('add', 1, { signal })));
  controller.abort();
  assert.equal(await Promise.all(tasks), new Array(50).fill('ERR_ABORTED'));
  await release();
  assert.equal(await Promise.all(held), ['two']);
  assert.is(sum.value, before);
  process.off('warning', onWarning);
  assert.equal(warnings, []);
});

pools('validates its options', async () => {
  const tango = await logs.open({ attachMax: 4 });
  const code = (options: object) =>
    codeOf(() => tango.pool({ module: MODULE, ...options } as PoolOptions));
  for (const wrong of [
    { module: './tasks.js' },
    { module: undefined },
    { maxThreads: 0 },
    { minThreads: 3, maxThreads: 2 },
    { maxQueue: -1 },
    { idleTimeoutMs: 0.5 },
    { resourceLimits: { maxOldGenerationSizeMb: 'much' } },
    { execArgv: ['--max-old-space-size=100'] },
    { execArgv: '--no-warnings' },
    { env: 'A=b' },
    { env: null },
    { execArgv: '' },
    { maxThread: 2 },
  ]) {
    assert.is(await code(wrong), 'ERR_INVALID_ARGUMENT', JSON.stringify(wrong));
  }
  assert.is(await code({ maxThreads: 4 }), 'ERR_TOO_MANY_THREADS');
  const pool = tango.pool<Tasks>({ module: MODULE, maxThreads: 2 });
  assert.is(
    await code({ maxThreads: 2 }),
    'ERR_TOO_MANY_THREADS',
    'a pool has reserved two threads',
  );
  for (const wrong of [{ transferList: 7 }, { signal: 7 }, { timeout: 7 }]) {
    assert.is(await codeOf(() => pool.run('same', 1, wrong as object)), 'ERR_INVALID_ARGUMENT');
  }
  assert.is(await codeOf(() => pool.onceBelow(0)), 'ERR_INVALID_ARGUMENT');
  assert.is(await codeOf(() => pool.close({ timeoutMs: Number.NaN })), 'ERR_INVALID_ARGUMENT');
  assert.is(await pool.run('same', 1), 1, 'the pool is still open');
  await pool.close();
  await until('its threads are detached', () => tango.stats().attached === 1);
  await tango.pool({ module: MODULE, maxThreads: 3 }).close({ timeoutMs: -2.5 });
  await tango.close();
  assert.is(await code({ maxThreads: 1 }), 'ERR_CLOSED');
});

pools('passes execArgv and env to its threads', async () => {
  const env = { A: 'b' };
  const { pool } = await openPool({ maxThreads: 1, execArgv: ['--conditions=test'], env });
  env.A = 'c';
  assert.equal(await pool.run('surroundings'), [['--conditions=test'], 'b']);
});

inLongRun(pools)('works in any attached thread', async () => {
  const { tango, pool } = await openPool({ maxThreads: 1 });
  assert.is(await soon('a pool of a pool', pool.run('nested', MODULE.href)), 9);
  const attached = await logs.attach(tango);
  const other = attached.pool<Tasks>({ module: MODULE, maxThreads: 1 });
  await other.run('add', 4);
  assert.is((await tango.counter('sum')).value, 4);
});

for (const link of LINKS) {
  inLongRun(pools)(
    `a task's unawaited changes are in the log when run() settles: ${link}`,
    async () => {
      const logs = new OpenedLogs({ logBytes: 4 * MIB, link });
      try {
        const tango = await logs.open();
        const map = await tango.map<string, string>('unawaited');
        for (const how of ['return', 'throw'] as const) {
          const pool = tango.pool<Tasks>({ module: MODULE, maxThreads: 1 });
          const task = pool.run('changeUnawaited', { key: how, how });
          assert.is(
            await task.catch((error: Error) => error.name),
            how === 'throw' ? 'RangeError' : how,
          );
          await pool.close();
          assert.is(map.get(how), 'x'.repeat(100));
          const stream = tango.log.stream(7);
          await stream.sync();
          const payloads: string[] = [];
          stream.playSync(({ payload }) => payloads.push(Buffer.from(payload).toString()));
          assert.is(payloads.at(-1), how);
        }
        const pool = tango.pool<Tasks>({ module: MODULE, maxThreads: 1 });
        const error = await errorOf(pool.run('changeUnawaited', { key: 'c', how: 'fail' }));
        assert.is(error.code, 'ERR_ACTOR_EXITED', 'the task has not caught it');
        assert.is((error.cause as TangoError).code, 'ERR_ENTRY_TOO_LARGE');
        assert.instance(error.cause, TangoError);
      } finally {
        await logs.close();
      }
    },
  );
}

pools('transfers an input or a result that is wrapped in move()', async () => {
  const { pool } = await openPool({ maxThreads: 1 });
  for (const kind of ['view', 'buffer', 'custom', 'tinypool', 'pooled', 'shared']) {
    const result = (await pool.run('moved', kind)) as Uint8Array;
    assert.equal([...new Uint8Array(result)], [1, 2], kind);
    if (kind !== 'pooled' && kind !== 'shared') assert.is(await pool.run('lengthOf'), 0, kind);
  }
  assert.is(await codeOf(() => pool.run('moved', 'invalid')), 'ERR_INVALID_ARGUMENT');
  const bytes = new Uint8Array(3);
  assert.equal([await pool.run('lengthOf', Piscina.move(bytes) as never), bytes.length], [3, 0]);
  const invalid = Piscina.move({} as never) as never;
  assert.is(await codeOf(() => pool.run('lengthOf', invalid)), 'ERR_INVALID_ARGUMENT');
  assert.is(pool.stats().exits, 0);
});

pools('sends an input as it was during the call, also if the task has to wait', async () => {
  const { pool } = await openPool({ maxThreads: 1, maxQueue: 3 });
  const batch = [0];
  const results = [1, 2, 3].map((n) => pool.run('same', batch.fill(n)));
  const [moved, rejected] = [Uint8Array.of(7), Uint8Array.of(8)];
  results.push(pool.run('same', moved, { transferList: [moved.buffer] }));
  const full = codeOf(pool.run('same', rejected, { transferList: [rejected.buffer] }));
  batch.length = 0;
  assert.equal([moved.length, rejected.length, await full], [0, 1, 'ERR_QUEUE_FULL']);
  assert.equal(await Promise.all(results), [[1], [2], [3], Uint8Array.of(7)]);
});

pools.run();
