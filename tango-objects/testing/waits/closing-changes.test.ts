/** Tests when close() rejects because an earlier change is not stored, and how it treats pools. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { extname } from 'node:path';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { codeAndOutcomeOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { Pending } from '../../../shared-memory/thread-table-layout.ts';
import { blockWrites } from '../support/blocked-writes.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { MIB, outcomeOf, SlowStore, shortenDrain } from './slow-store.ts';
import { VALUE, WAITS } from './wait-rows.ts';

const module = new URL(`./wait-tasks${extname(import.meta.filename)}`, import.meta.url);

const logs = new OpenedLogs();
const test = logs.suite('close() and pending changes');

/** Returns a store in which each append times out at once. */
async function timingOut(isAttached: boolean): Promise<SlowStore> {
  const store = await new SlowStore(logs).open(isAttached);
  await store.allocate(4 * MIB);
  await store.stopDisk();
  WAITS['grant window'].begin?.(store);
  const { client } = store.views;
  Reflect.set(client, 'times', { ...client.times, operationMs: 20, requestMs: 5 });
  return store;
}

/** Closes a client that has been given no other task, and returns the code and outcome of its error. */
async function failureOfClose(
  store: SlowStore,
  closer: 'writer' | 'owner',
  failed: Promise<string>,
) {
  const closed = codeAndOutcomeOf(() => store[closer].close());
  const code = await failed;
  store.release();
  const failure = await closed;
  await store.discard();
  return [code, failure];
}

for (const [kind, change] of Object.entries({
  change: ({ map }: SlowStore) => map.set('key', 1),
  transaction: ({ map }: SlowStore) => map.update('key', () => 1),
  append: ({ writer }: SlowStore) => writer.log.append(new Uint8Array(1)),
  appendMany: ({ writer }: SlowStore) => writer.log.appendMany([new Uint8Array(1)]),
}))
  test(`rejects if an earlier ${kind} times out`, async () => {
    const store = await timingOut(false);
    const codes = await failureOfClose(store, 'writer', outcomeOf(change(store)));
    deepEqual(codes, ['ERR_TIMEOUT', 'ERR_TIMEOUT unknown']);
  });

for (const closer of ['writer', 'owner'] as const)
  test(`rejects in the ${closer} if the change of an attached thread times out`, async () => {
    const store = await timingOut(true);
    const codes = await failureOfClose(store, closer, outcomeOf(store.map.set('key', 1)));
    deepEqual(codes, ['ERR_TIMEOUT', 'ERR_TIMEOUT unknown']);
  });

test('rejects if the sync of an earlier change fails', async () => {
  const store = await new SlowStore(logs, { durability: 'commit' }).open();
  const release = await blockWrites(store.owner);
  const failed = outcomeOf(store.map.set('key', 1));
  const codes = failureOfClose(store, 'writer', failed);
  release(WriteLockState.SYNC_FAILED);
  deepEqual(await codes, ['ERR_DISK_FAILED', 'ERR_DISK_FAILED unknown']);
});

for (const isAttached of [false, true])
  test(`rejects if a change fails while a pool closes: isAttached=${isAttached}`, async () => {
    const store = await timingOut(isAttached);
    const pool = store.owner.pool({ module, minThreads: 0 });
    const failed = outcomeOf(store.map.set('key', 1));
    const closeWithLog = pool.closeWithLog.bind(pool);
    const { client, host } = store.views;
    pool.closeWithLog = async (ms) => {
      await failed;
      if (isAttached) client.memory.threads.markExited(host.thread, client.incarnation);
      await closeWithLog(ms);
    };
    deepEqual(await failureOfClose(store, 'owner', failed), ['ERR_TIMEOUT', 'ERR_TIMEOUT unknown']);
  });

for (const sawClose of [false, true])
  test(`rejects for a thread that exits only if it has seen the close: ${sawClose}`, async () => {
    const store = await new SlowStore(logs).open();
    const { client, host } = await store.otherThread();
    client.pending.setCalls(true);
    const closed = outcomeOf(store.owner.close());
    if (sawClose) client.pending.sawClose();
    // A thread that has exited does not leave the log.
    client.pending.leave = () => {};
    client.memory.threads.markExited(host.thread, client.incarnation);
    equal(await closed, sawClose ? 'ERR_CLOSED' : 'none');
    await store.discard();
  });

test('resolves after a change has failed before it, and if a change is rejected on its merits', async () => {
  const store = await timingOut(false);
  equal(await outcomeOf(store.map.set('key', 1)), 'ERR_TIMEOUT');
  store.release();
  await store.writer.close();
  const { map, writer } = await new SlowStore(logs, { logBytes: 4 * MIB }).open();
  const outcomes = [
    map.set('key', 'x'.repeat(1.9 * MIB)),
    writer.transact(() => ok(false)),
    map.update('key', () => 'x'.repeat(1.9 * MIB)),
  ].map(outcomeOf);
  await writer.close();
  deepEqual(await Promise.all(outcomes), ['ERR_LOG_FULL', 'ERR_ASSERTION', 'ERR_LOG_FULL']);
});

test('after a migration, a change fails at once, and the close does not report it', async () => {
  const store = await new SlowStore(logs).open();
  const { map, owner, views } = store;
  views.client.memory.sequencer.lockPermanently();
  equal(await outcomeOf(map.set('key', 1)), 'ERR_CLOSED');
  const outcomes = await Promise.all([map.set('key', 2), owner.close()].map(outcomeOf));
  await store.discard();
  deepEqual(outcomes, ['ERR_CLOSED', 'none']);
});

test('runs a queued transaction that reads a value from the log', async () => {
  const store = await new SlowStore(logs).open();
  const values = await store.writer.map<string, string>('values', { values: 'log' });
  await values.set('key', 'a');
  await store.stopDisk();
  const changes = [
    WAITS['file growth'].change!(store, 'key'),
    values.update('key', (a) => `${a}b`),
  ];
  await Promise.all([store.closeAndRelease(), ...changes]);
  await store.reopen();
  equal((await store.writer.map('values', { values: 'log' })).get('key'), 'ab');
});

test('gives up if the thread of a pending change is blocked', async () => {
  const store = await new SlowStore(logs).open();
  const { client } = await store.otherThread();
  client.pending.setCalls(true);
  equal(await codeAndOutcomeOf(() => store.owner.close()), 'ERR_TIMEOUT unknown');
  await store.discard();
});

test('of a log in memory does not wait for the changes, which it discards', async () => {
  const tango = await logs.openWithThreads();
  for (const one of [tango, await logs.attach(tango)]) viewsOf(one).client.pending.setCalls(true);
  shortenDrain(tango);
  await tango.close();
});

for (const isBlocking of [false, true])
  test(`stores the change of a task that runs out of time: isBlocking=${isBlocking}`, async () => {
    const store = await new SlowStore(logs).open();
    const { threads } = store.views.client.memory;
    const pool = store.owner.pool({ module, maxThreads: 1 });
    await pool.run('openMap');
    await store.stopDisk();
    const outcome = outcomeOf(pool.run('setForEver', isBlocking));
    const thread = store.views.host.thread + 1;
    await until('the change waits', () => threads.pending(thread) === Pending.CHANGES);
    const closeWithLog = pool.closeWithLog.bind(pool);
    pool.closeWithLog = () => closeWithLog(0);
    const closed = store.owner.close();
    await until(
      'the thread is stopped',
      () => threads.isStopped(thread) || !threads.tenant(thread),
    );
    const sawClose = () => (threads.pending(thread) & Pending.SAW_CLOSE) !== 0;
    await until('a call has failed', () => isBlocking || sawClose() || !threads.tenant(thread));
    store.release();
    await closed;
    equal(await outcome, 'ERR_CLOSED');
    await store.reopen();
    deepEqual([...store.map.keys()], ['other', '0']);
  });

test('of an attached thread stores its change in a log in memory', async () => {
  const tango = await logs.open();
  const [writer, other] = [await logs.attach(tango), viewsOf(await logs.attach(tango))];
  const map = await writer.map('map');
  other.priority.onConflict(4, 0);
  const isOver = shortenDrain(writer);
  const ended = Promise.all([map.set('key', VALUE), writer.close()]);
  await until('the drain', isOver);
  other.priority.end();
  await ended;
  equal((await tango.map('map')).get('key'), VALUE);
});

test.run();
