/**
 * The outbox's mailbox path skips the waits and checks of the slow path, and nothing else. `CASE=` selects
 * tests by name. The matching mutants are in mailbox-path-mutants.ts.
 */

import * as assert from 'uvu/assert';
import { Counter } from '../../../actors/thread-counters.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { isSliceOver } from '../../../runtime/log/tick-slices.ts';
import { FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { DataQuota } from '../../../runtime/objects/limits/data-quota.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { Pending } from '../../../shared-memory/thread-table-layout.ts';
import type { Tango } from '../../tango.ts';
import { blind } from '../support/blind-writes.ts';
import { expireSession, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { attachScripted } from '../support/scripted-tango.ts';

const LOG_BYTES = 2 ** 22;
const CALLS = 50;

// A position that is filled, because a busy machine has delayed its writer, would change the counts.
const logs = new OpenedLogs({ logBytes: LOG_BYTES, holeFillMs: 60_000 });
const test = logs.suite('the mailbox path');

/** The number of batches that have taken the slow path, in any client of this thread. */
let slowBatches = 0;
const { tryAccept } = DataQuota.prototype;
test.before(() => {
  DataQuota.prototype.tryAccept = function (bytes) {
    slowBatches++;
    return tryAccept.call(this, bytes);
  };
});
test.after(() => {
  DataQuota.prototype.tryAccept = tryAccept;
});

/** Returns the owner, on the direct link, and a writer whose next change takes the mailbox path. */
async function setUp(options?: OpenOptions) {
  const owner = await logs.openWithThreads({ link: 'direct', ...options });
  // The owner's close() ends the writer, whose own close() rejects in some tests.
  const writer = await attachScripted(owner.handle, 'mailbox');
  const counter = await writer.counter('counter');
  const map = await writer.map<string, unknown>('map');
  assert.ok(viewsOf(writer).fastPath.maySend());
  slowBatches = 0;
  return { owner, writer, counter, map };
}

const received = (tango: Tango): number => viewsOf(tango).client.counters.get(Counter.RECEIVED);

test('each kind of call skips the slow path, and gets replies from the sequencer and a unit', async () => {
  const { owner, writer, counter, map } = await setUp();
  const add = (): void => void map.setSync('sum', Number(map.get('sum') ?? 0) + 1);
  const calls = [
    () => counter.addSync(1),
    () => counter.add(1),
    () => blind(counter).writeSync(1),
    () => blind(counter).write(1),
    () => writer.transactSync(add),
    () => writer.transact(add),
  ];
  for (const call of calls) {
    const before = received(writer);
    for (let i = 0; i < CALLS; i++) await call();
    assert.ok(received(writer) - before >= 2 * CALLS, `${call} sends messages`);
  }
  assert.is(slowBatches, 0);
  assert.is((await owner.counter('counter')).value, 4 * CALLS);
  assert.is((await owner.map('map')).get('sum'), 2 * CALLS);
});

test('a store keeps the slow path, which claims the space in its file', async () => {
  const counter = await (await logs.openOnDisk('later', { link: 'mailbox' })).counter('counter');
  counter.addSync(1);
  slowBatches = 0;
  for (let i = 0; i < CALLS; i++) counter.addSync(1);
  assert.ok(slowBatches >= CALLS);
});

test('changes are rejected at the data limit, whatever their size', async () => {
  const { writer, map } = await setUp({ entryBytesMax: 2 ** 18, logBytes: 4 * LOG_BYTES });
  const dataBytesMax = 0.45 * 4 * LOG_BYTES;
  await map.set('above 64 KiB', new Uint8Array(100_000));
  assert.is(slowBatches, 1, 'the cached check does not cover a long entry');
  assert.is(await codeOf(() => map.set('large', new Uint8Array(2 * LOG_BYTES))), 'ERR_LOG_FULL');
  const value = new Uint8Array(20_000);
  const set = (): void => void map.setSync(`${map.size}`, value);
  for (const add of [set, () => writer.transactSync(set)]) {
    const fill = (): void => {
      while (map.size * value.length < 1.1 * dataBytesMax) add();
    };
    assert.is(await codeOf(fill), 'ERR_LOG_FULL');
  }
});

test('a change is rejected if its session was lost, even if the path has reopened', async () => {
  const { writer, counter } = await setUp();
  const session = viewsOf(writer).sessions.own;
  await (await writer.namespace('nodes')).create('/e', 1, { ephemeral: true });
  expireSession(writer);
  const early = counter.add(1);
  // The application learns of the loss, which reopens the path for its later changes.
  assert.ok(session.isOver(session.term));
  session.nodesReported();
  assert.is(await codeOf(() => early), 'ERR_SESSION_EXPIRED');
  assert.is(counter.addSync(10), 10);
});

test('a thread that is behind a trim catches up before it appends', async () => {
  const { owner, writer, counter } = await setUp({ compaction: false });
  // Without hasEffect(), the counter does not play the log before it sends a change.
  Object.assign(counter, { hasEffect: undefined });
  (await owner.counter('counter')).addSync(10);
  await owner.forget(await owner.checkpoint());
  const { playback, client } = viewsOf(writer);
  let isBehind = true;
  const before = (): void => {
    isBehind = playback.position < client.memory.sequencer.trimMark();
  };
  writer.aroundAppend(FIRST_OBJECT_ID, { before });
  assert.is(counter.addSync(1), 11);
  assert.not(isBehind);
});

test('a change waits for the entry that is in flight, and a read sees that entry', async () => {
  const { writer, counter } = await setUp();
  const { outbox } = viewsOf(writer);
  let inFlight: unknown[] = [];
  writer.aroundAppend(FIRST_OBJECT_ID, {
    before: () => {
      inFlight = [outbox.isIdle, [...outbox.batches()].length];
    },
  });
  await blind(counter).write(1);
  assert.equal(inFlight, [false, 1]);
  void blind(counter).write(10);
  await undefined;
  assert.is(counter.value, 11);
  assert.is(slowBatches, 0);
});

test('a result that waits for the next time slice is not overtaken', async () => {
  const { writer, counter, map } = await setUp();
  const earlierCalls = [
    () => writer.transact(() => counter.addSync(1)),
    () => map.update('sum', (sum = 0) => Number(sum) + 1),
  ];
  for (const earlier of earlierCalls) {
    for (let i = 0; i < CALLS; i++) {
      await counter.add(1);
      while (!isSliceOver());
      const order: number[] = [];
      const calls = [earlier(), map.set('last', i)];
      await Promise.all(calls.map((call, index) => call.then(() => order.push(index))));
      assert.equal(order, [0, 1]);
    }
  }
});

test('a failed append is looked up in the log, which is held for that', async () => {
  const { writer, counter } = await setUp();
  const lost = (position: number) => new TangoError('ERR_TIMEOUT', 'no reply', { position });
  let held = Number.NaN;
  writer.loseAppendReply(FIRST_OBJECT_ID, (position) => {
    held = writer.lowestHold - position;
    return lost(position);
  });
  blind(counter).writeSync(1);
  assert.ok(held <= 0, 'the entry is held');
  writer.failAppend(FIRST_OBJECT_ID, lost(0));
  assert.is(await codeOf(() => blind(counter).writeSync(10)), 'ERR_TIMEOUT');
  assert.is(counter.addSync(100), 101);
  assert.is(slowBatches, 0);
  await until('the holds are released', () => writer.lowestHold === Number.POSITIVE_INFINITY);
});

test('a closing owner sees that a blocking transaction is pending', async () => {
  const { writer, counter } = await setUp();
  const { client, host } = viewsOf(writer);
  const isPending = (): boolean =>
    (client.memory.threads.pending(host.thread) & Pending.CHANGES) !== 0;
  const seen: boolean[] = [];
  writer.aroundAppend(FIRST_OBJECT_ID, { after: () => seen.push(isPending()) });
  writer.transactSync(() => counter.addSync(1));
  assert.equal([...seen, isPending()], [true, false]);
  writer.transactSync(() => counter.value);
  assert.not(isPending(), 'a transaction without changes has ended');
});

test('a transaction that conflicts in its first attempt runs again', async () => {
  const { owner, writer, counter } = await setUp();
  const foreign = await owner.counter('counter');
  for (const transact of [writer.transactSync, writer.transact]) {
    const [before, seen] = [counter.value, [] as number[]];
    await transact.call(writer, () => {
      if (seen.push(counter.value - before) === 1) foreign.addSync(10);
      counter.addSync(1);
    });
    assert.equal([...seen, counter.value - before], [0, 10, 11]);
  }
});

test('close() stores the changes in flight, and later changes are rejected', async () => {
  const { owner, writer, counter } = await setUp();
  const calls = [writer.transact(() => counter.addSync(1)), counter.add(10)];
  const closed = writer.close();
  assert.is(await codeOf(() => counter.add(100)), 'ERR_CLOSED');
  assert.is(await codeOf(() => writer.transactSync(() => counter.addSync(100))), 'ERR_CLOSED');
  await closed;
  assert.equal(await Promise.all(calls), [1, 11]);
  assert.is((await owner.counter('counter')).value, 11);
});

for (const method of ['transact', 'transactSync'] as const) {
  test(`${method}() commits, even after a conflict, if its function calls close()`, async () => {
    for (const added of [0, 10]) {
      const { owner, writer, counter } = await setUp();
      const foreign = await owner.counter('counter');
      let closed: Promise<void> | undefined;
      const committed = writer[method](() => {
        if (closed === undefined && added > 0) foreign.addSync(added);
        const sum = counter.addSync(1);
        closed = writer.close();
        return sum;
      });
      const [result] = await Promise.all([committed, closed]);
      assert.equal([result, foreign.value], [added + 1, added + 1]);
    }
  });
}

test('close() rejects if it was called by a transaction that cannot be stored', async () => {
  const { writer, counter } = await setUp();
  writer.failAppend(FIRST_OBJECT_ID, new TangoError('ERR_TIMEOUT', 'no reply'));
  const transact = () =>
    writer.transact(() => {
      counter.addSync(1);
      writer.close().catch(() => {});
    });
  assert.is(await codeOf(transact), 'ERR_TIMEOUT');
  assert.is(await codeOf(() => writer.close()), 'ERR_TIMEOUT');
});

test.run();
