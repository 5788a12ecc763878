/** Compares the `outcome` of errors with the state that the failed calls leave behind. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import {
  codeAndOutcomeOf,
  errorOf,
  temporaryDirectory,
} from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const BYTES = new Uint8Array(4000);

const test = withCaseFilter(suite('outcomes of errors'));
const logs = new OpenedLogs({ logBytes: 2 ** 21, entryBytesMax: 4096, compaction: false });

test.after.each(() => logs.close());

class Broken extends TangoObject<number> {
  static readonly typeName = 'broken';

  addSync(): void {
    this.changeSync(1);
  }

  read(): void {
    this.ready();
  }

  protected apply(): void {
    throw new Error('a bug');
  }

  protected checkpoint(): number {
    return 0;
  }

  protected restore(): void {}
}

test('a call that is rejected at once is not applied', async () => {
  const tango = await logs.open();
  const [counter, names] = [await tango.counter('counter'), await tango.namespace('names')];
  const { log } = tango;
  const signal = AbortSignal.abort();
  const tail = log.tailSync();
  const calls: [string, () => unknown][] = [
    ['ERR_ABORTED', () => log.append(BYTES, { signal })],
    ['ERR_ABORTED', () => log.appendMany([BYTES], { signal })],
    ['ERR_TYPE_MISMATCH', () => tango.map('counter')],
    ['ERR_UNSUPPORTED', () => log.trim(tail - 1)],
    ['ERR_NO_NODE', () => tango.transact(() => names.setSync('/missing', counter.addSync()))],
  ];
  for (const [code, call] of calls) assert.is(await codeAndOutcomeOf(call), `${code} not-applied`);
  assert.is(log.tailSync(), tail);
  await tango.close();
  for (const call of [() => counter.add(), () => counter.addSync(), () => log.append(BYTES)])
    assert.is(await codeAndOutcomeOf(call), 'ERR_CLOSED not-applied');
});

test('an append that is aborted in flight is unknown, and reaches the log', async () => {
  const { log } = await logs.open({ link: 'mailbox' });
  const stop = new AbortController();
  const options = { signal: stop.signal };
  const calls = [log.append(BYTES, options), log.appendMany([BYTES], options)];
  stop.abort();
  const outcomes = await Promise.all(calls.map((call) => codeAndOutcomeOf(() => call)));
  assert.equal(outcomes, ['ERR_ABORTED unknown', 'ERR_ABORTED unknown']);
  await until('both entries have positions', () => log.tailSync() === 2);
});

test('a call in flight when the log ends is unknown', async () => {
  const tango = await logs.attach(await logs.open({ link: 'mailbox' }));
  const counter = await tango.counter('counter');
  const calls = [tango.transact(() => counter.addSync()), tango.log.append(BYTES)];
  tango.ownerClosed();
  const outcomes = await Promise.all(calls.map((call) => codeAndOutcomeOf(() => call)));
  assert.equal(outcomes, ['ERR_CLOSED unknown', 'ERR_CLOSED unknown']);
});

for (const link of ['direct', 'mailbox'] as const) {
  test(`appendMany() on a full log is unknown only after progress: ${link}`, async () => {
    const { log } = await logs.open({ link });
    const partial = await errorOf(() => log.appendMany(new Array(1000).fill(BYTES)));
    assert.equal([partial.code, partial.outcome], ['ERR_LOG_FULL', 'unknown']);
    assert.is(await codeAndOutcomeOf(() => log.appendMany([BYTES])), 'ERR_LOG_FULL not-applied');
    assert.is(log.tailSync(), partial.index);
  });
}

test('the failure of a view is unknown only for a call that has appended', async () => {
  const tango = await logs.open();
  const broken = await tango.object(Broken, 'broken');
  const tail = tango.log.tailSync();
  assert.is(await codeAndOutcomeOf(() => broken.addSync()), 'ERR_CORRUPT unknown');
  assert.is(await codeAndOutcomeOf(() => broken.read()), 'ERR_CORRUPT not-applied');
  assert.is(tango.log.tailSync(), tail + 1);
});

test('a request for a lock is not applied only if it was withdrawn', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('lock');
  await lock.acquire();
  const stop = new AbortController();
  const aborted = codeAndOutcomeOf(() => lock.acquire({ signal: stop.signal }));
  const closed = codeAndOutcomeOf(() => lock.acquire());
  await until('both requests wait', () => lock.waiting === 2);
  stop.abort();
  assert.equal([await aborted, lock.waiting], ['ERR_ABORTED not-applied', 1]);
  await tango.close();
  assert.is(await closed, 'ERR_CLOSED unknown');
});

test('an upgrade is unknown once a step has begun', async () => {
  const tango = await logs.open();
  const step = (own: Tango) => own.rename('missing', 'other');
  assert.is(await codeAndOutcomeOf(() => tango.upgrade({ step1: step })), 'ERR_NO_OBJECT unknown');
  assert.is(await codeAndOutcomeOf(() => tango.upgrade({})), 'ERR_OLD_VERSION not-applied');
});

test('an upgrade rejects with the very error that its step has thrown', async () => {
  const thrown = new TangoError('ERR_CONFLICT', 'from a step');
  assert.is(
    await errorOf((await logs.open()).upgrade({ step1: () => Promise.reject(thrown) })),
    thrown,
  );
  assert.is(TangoError.from(structuredClone(thrown)).outcome, 'unknown');
});

test('a transaction function that has returned a promise may still make changes', async () => {
  const tango = await logs.open();
  const counter = await tango.counter('counter');
  const addLater = async (): Promise<number> => counter.add(await 1);
  const outcomeOf = (body: () => unknown) => codeAndOutcomeOf(() => tango.transact(body));
  assert.is(await outcomeOf(addLater), 'ERR_ASYNC_TRANSACTION not-applied');
  assert.is(await outcomeOf(() => addLater()), 'ERR_ASYNC_TRANSACTION unknown');
  assert.is(counter.value, 1);
});

test('work() is unknown, because it may have run jobs', async () => {
  const tango = await logs.open();
  const jobs = await tango.jobs('jobs');
  const worked = codeAndOutcomeOf(() => jobs.work(() => {}));
  await jobs.result(await jobs.add(1, { keepMs: 3_600_000 }));
  await tango.drop('jobs');
  assert.is(await worked, 'ERR_DROPPED unknown');
  assert.is(await codeAndOutcomeOf(() => jobs.add(2)), 'ERR_DROPPED not-applied');
});

test('opening an object is unknown once it has created the object', async () => {
  const tango = await logs.open();
  let instances = 0;
  // The first instance is only a trial, before the name is registered.
  class FailsLate extends Broken {
    readonly isFirst = ++instances === 1 || assert.unreachable();
  }
  assert.is(
    await codeAndOutcomeOf(() => tango.object(FailsLate, 'a')),
    'ERR_INVALID_ARGUMENT unknown',
  );
  assert.is(
    await codeAndOutcomeOf(() => tango.object(FailsLate, 'b')),
    'ERR_INVALID_ARGUMENT not-applied',
  );
  assert.equal([await tango.drop('a'), await tango.drop('b')], [true, false]);
});

test('a pool task is unknown once it has started', async () => {
  const module = join(temporaryDirectory(), 'tasks.mjs');
  writeFileSync(
    module,
    `export async function add(tango, fails) {
      await (await tango.counter('counter')).add();
      return fails ? tango.rename('missing', 'other') : () => {};
    }`,
  );
  const tango = await logs.open();
  const pool = tango.pool({ module, maxThreads: 1 });
  assert.is(await codeAndOutcomeOf(() => pool.run('add', true)), 'ERR_NO_OBJECT unknown');
  assert.is(await codeAndOutcomeOf(() => pool.run('add', false)), 'ERR_INVALID_ARGUMENT unknown');
  for (const call of [() => pool.run('missing'), () => pool.run('add', () => {})])
    assert.is(await codeAndOutcomeOf(call), 'ERR_INVALID_ARGUMENT not-applied');
  assert.is((await tango.counter('counter')).value, 2);
});

test.run();
