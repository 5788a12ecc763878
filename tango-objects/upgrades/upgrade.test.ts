/** Tests `tango.upgrade()` in memory. upgrade-places.test.ts covers the other locations, and kills. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { UPGRADES_NAME } from '../../runtime/objects/base/object-type.ts';
import { codeOf, errorOf } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { TangoLock } from '../lock/tango-lock.ts';
import { TangoRegister } from '../register/tango-register.ts';
import type { UpgradeStep } from '../tango.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { numbered } from '../testing/support/numbered-steps.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';

const test = withCaseFilter(suite('upgrade'));
const logs = new OpenedLogs({ compaction: false });
test.after.each(() => logs.close());

const nothing: UpgradeStep = () => {};

/** Returns a step that appends `value` to the list 'runs', without awaiting the change. */
function pushing(value: number): UpgradeStep {
  return async (tango) => void (await tango.list('runs')).push(value);
}

test('concurrent callers run each step once, in order, and all wait for the last', async () => {
  const tango = await logs.open();
  const clients = [tango, tango, await logs.attach(tango), await logs.attach(tango)];
  const seen = clients.map(async (client) => {
    await client.upgrade(numbered([1, 2, 3].map(pushing)));
    return [...(await client.list('runs'))];
  });
  for (const runs of await Promise.all(seen)) assert.equal(runs, [1, 2, 3]);
  await tango.forget(await tango.checkpoint());
  await (await logs.attach(tango)).upgrade(numbered([1, 2, 3, 4].map(pushing)));
  assert.equal([...(await tango.list('runs'))], [1, 2, 3, 4]);
});

test('writes nothing if no step is left', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  for (const steps of [[], [nothing]]) {
    if (steps.length > 0) await tango.upgrade(numbered(steps));
    const tail = await tango.sync();
    await other.upgrade(numbered(steps));
    assert.is(await tango.sync(), tail);
  }
});

test('a step that throws runs again, and earlier steps do not', async () => {
  const tango = await logs.open();
  const error = new Error('the step failed');
  const failed = tango.upgrade({
    step1: pushing(1),
    step2: () => Promise.reject(error),
    step3: pushing(3),
  });
  assert.is(await failed.catch((thrown) => thrown), error);
  await tango.upgrade(numbered([1, 2, 3].map(pushing)));
  assert.equal([...(await tango.list('runs'))], [1, 2, 3]);
});

test('a step that is interrupted by close() runs again in a waiting caller', async () => {
  const tango = await logs.open();
  const other = await logs.attach(tango);
  let waiting: Promise<void> | undefined;
  const closing: UpgradeStep = (own) => {
    waiting = tango.upgrade({ step1: pushing(1) });
    return own.close();
  };
  assert.is(await codeOf(() => other.upgrade({ step1: closing })), 'ERR_CLOSED');
  await within(10_000, 'the waiting caller', Promise.resolve(waiting));
  assert.equal([...(await tango.list('runs'))], [1]);
});

test('rejects an aborted or invalid signal before it writes anything', async () => {
  const tango = await logs.open();
  const codeWith = (options: object) => codeOf(() => tango.upgrade({ step1: pushing(1) }, options));
  assert.is(await codeWith({ signal: AbortSignal.abort() }), 'ERR_ABORTED');
  for (const options of [{ signal: 5 }, { singal: undefined }])
    assert.is(await codeWith(options), 'ERR_INVALID_ARGUMENT');
  assert.is(await tango.sync(), 0);
});

test('an abort reaches the running step, which does not count, however it ends', async () => {
  const tango = await logs.open();
  for (const end of [() => {}, (signal: AbortSignal) => signal.throwIfAborted()]) {
    const stop = new AbortController();
    let hasSeenAbort = false;
    const aborting: UpgradeStep = (_, { signal }) => {
      stop.abort('enough');
      hasSeenAbort = signal.aborted;
      end(signal);
    };
    const { code, cause, outcome } = await tango
      .upgrade({ step1: pushing(1), step2: aborting, step3: pushing(3) }, { signal: stop.signal })
      .catch((error) => error);
    assert.equal([code, cause, outcome, hasSeenAbort], ['ERR_ABORTED', 'enough', 'unknown', true]);
  }
  await tango.upgrade(numbered([1, 2, 3].map(pushing)));
  assert.equal([...(await tango.list('runs'))], [1, 2, 3]);
});

test('an abort ends the wait for another caller, and leaves the lock free', async () => {
  const tango = await logs.open();
  const [other, stop] = [await logs.attach(tango), new AbortController()];
  const lock = await tango.hiddenObject(TangoLock, UPGRADES_NAME);
  const abortingOther: UpgradeStep = async () => {
    const waiting = codeOf(other.upgrade({ step1: pushing(1) }, { signal: stop.signal }));
    await until('the other caller waits', () => lock.waiting > 0);
    stop.abort();
    assert.is(await within(10_000, 'the abort', waiting), 'ERR_ABORTED');
  };
  await tango.upgrade({ step1: abortingOther });
  await within(10_000, 'the next upgrade', other.upgrade(numbered([1, 2].map(pushing))));
  assert.equal([...(await tango.list('runs'))], [2]);
});

test('rejects a program that knows fewer steps than have begun', async () => {
  const tango = await logs.open();
  await tango.upgrade({ step1: nothing });
  assert.is(await codeOf(() => tango.upgrade({})), 'ERR_OLD_VERSION');
  await tango.upgrade({ step1: nothing, step2: () => Promise.reject(new Error()) }).catch(() => {});
  assert.is(await codeOf(() => tango.upgrade({ step1: nothing })), 'ERR_OLD_VERSION');
  await tango.upgrade({ step1: nothing, step2: nothing });
});

test('a runner whose session has expired cannot complete its step', async () => {
  const tango = await logs.open();
  const counter = await tango.counter('changes');
  const stalling: UpgradeStep = async (_tango, { signal }) => {
    // End the session, as another thread does when it detects a stall.
    const { client, host } = viewsOf(tango);
    const { views } = client.memory;
    assert.ok(views.endSession(host.thread, views.beats(host.thread)));
    await until('the signal is aborted', () => signal.aborted);
    // The step swallows the error that reports the expiry, so later changes are accepted again.
    await counter.add(1).catch(() => {});
  };
  const { code, message } = await errorOf(tango.upgrade({ step1: stalling }));
  assert.is(code, 'ERR_SESSION_EXPIRED');
  assert.match(message, 'during an upgrade');
  await tango.upgrade({ step1: pushing(1) });
  assert.equal([...(await tango.list('runs'))], [1]);
});

test('rejects invalid steps, and calls from a step or a transaction', async () => {
  const tango = await logs.open();
  const tail = await tango.sync();
  for (const steps of [
    undefined,
    nothing,
    { a: nothing, b: 1 },
    { a: nothing, 1: nothing },
    new Map(),
    assert,
  ]) {
    assert.is(await codeOf(() => tango.upgrade(steps as never)), 'ERR_INVALID_ARGUMENT');
  }
  assert.is(await codeOf(() => tango.transact(() => void tango.upgrade({}))), 'ERR_UNSUPPORTED');
  assert.is(await tango.sync(), tail);
  const nested: UpgradeStep = async (own) => {
    await own.sync();
    await own.upgrade({ step1: nothing });
  };
  const outcome = codeOf(() => tango.upgrade({ step1: nested }));
  assert.is(await within(10_000, 'the nested call', outcome), 'ERR_UNSUPPORTED');
});

test('rejects an array, and shows the new form', async () => {
  const tango = await logs.open();
  const error = await errorOf(tango.upgrade([nothing, () => {}] as never));
  assert.is(error.code, 'ERR_INVALID_ARGUMENT');
  assert.match(error.message, 'write upgrade({ nothing, step2: … })');
  assert.match((await errorOf(tango.upgrade([] as never))).message, 'write upgrade({})');
});

test('rejects steps that contradict the recorded names, before any step runs', async () => {
  const tango = await logs.open();
  const [a, b, c] = [1, 2, 3].map(pushing);
  await tango.upgrade({ a, c });
  await tango.upgrade({ a, c, failing: () => Promise.reject(new Error()) }).catch(() => {});
  for (const steps of [{ a, b, c }, { c, a }, { c }, { a, renamed: c }, { a, c, b, failing: b }]) {
    const error = await errorOf(tango.upgrade(steps as never));
    assert.is(error.code, 'ERR_INVALID_ARGUMENT');
    assert.match(error.message, 'start with a, c, failing,');
  }
  await tango.upgrade({ a, c, failing: nothing, b });
  assert.equal([...(await tango.list('runs'))], [1, 3, 2]);
});

test('the first call adopts the count of an earlier format', async () => {
  const [a, b, c] = [1, 2, 3].map(pushing);
  for (const completed of [2, 1]) {
    const { directory } = logs;
    const writer = await logs.openWithThreads({ directory });
    await (await writer.hiddenObject(TangoRegister, UPGRADES_NAME)).set({ begun: 2, completed });
    if (completed === 2)
      await (await logs.openWithThreads({ directory, readOnly: true })).upgrade({ b, a });
    const other = await logs.attach(writer);
    assert.is(await codeOf(() => writer.upgrade({ b })), 'ERR_OLD_VERSION');
    // The writer adopts the count just before the other client does.
    const { transactions } = viewsOf(other);
    const inBackground = transactions.inBackground.bind(transactions);
    transactions.inBackground = (body, ended) =>
      void writer.upgrade({ a, b }).then(() => inBackground(body, ended), ended);
    assert.is(await codeOf(() => other.upgrade({ c, b })), 'ERR_INVALID_ARGUMENT');
    assert.is(await codeOf(() => writer.upgrade({ b, a, c })), 'ERR_INVALID_ARGUMENT');
    assert.equal([...(await writer.list('runs'))], completed === 2 ? [] : [2]);
    await logs.close();
  }
});

test('lists, feeds and metrics do not show the progress or the lock', async () => {
  const tango = await logs.open();
  await tango.upgrade({ step1: pushing(1) });
  assert.equal(
    Array.from(await tango.objects(), ({ object }) => object),
    ['runs'],
  );
  const changed: string[] = [];
  for await (const { updates } of tango.changes({ from: 0, to: await tango.sync() })) {
    changed.push(...updates.map(({ object }) => object));
  }
  assert.equal(changed, ['runs']);
  assert.not.match(tango.metrics(), 'upgrades');
});

test.run();
