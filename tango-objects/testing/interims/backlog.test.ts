/** Tests the stall of writers with `cacheBytes` (protocol.md#backlog). The clock of the delays is fake. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { mock } from 'node:test';
import { setImmediate, setTimeout as sleep } from 'node:timers/promises';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { SEED, someOf } from '../../../shared-memory/testing/amounts.ts';
import { unblock } from '../../../shared-memory/testing/block.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import { blockWrites } from '../support/blocked-writes.ts';
import { cacheBytes } from '../support/file-tables.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { stalledCheckpoint } from '../support/stalled-checkpoints.ts';
import type * as support from './interim-store.ts';
import {
  apply,
  checkpointsDuring,
  deltasOf,
  fillBacklog,
  InterimStore,
  itemsOf,
  STEPS,
  type Step,
  settled,
  stalledInterim,
  unsavedOf,
} from './interim-store.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite(`the backlog of a store with cacheBytes, SEED=${SEED}`);
const SUPPORT = import.meta.url.replace('backlog.test', 'interim-store');
const BLOCK = new URL('../../../shared-memory/testing/block.js', import.meta.url).href;
/** No turn of a stalled checkpoint expires during a test. */
const SHARED = { processes: true, sessionTimeoutMs: 3_600_000 };
const ITEM = { group: 1, text: 'late' };

const soon = <T>(result: Promise<T>): Promise<T> => within(20_000, 'the result', result);

/** A client whose clock moves only by `clock.step` at each read, until the client is disposed of. */
async function writerOf(tango: Tango) {
  const [map, small] = [await itemsOf(tango), await tango.map<number, string>('small')];
  const { context } = viewsOf(tango).client;
  const [clock, { now }] = [{ ms: context.now(), step: 0 }, context];
  context.now = () => (clock.ms += clock.step);
  return { tango, map, small, clock, [Symbol.dispose]: () => void (context.now = now) };
}

type Writer = Awaited<ReturnType<typeof writerOf>>;

/** Returns a store in the middle of an interim checkpoint, which `resume` finishes. */
async function duringInterim(options: OpenOptions = {}) {
  const store = await InterimStore.filled(logs, options);
  const resumeOnce = await stalledInterim(store.tango, store.plan(800), 'part');
  let resumed: Promise<void> | undefined;
  const resume = () => (resumed ??= resumeOnce());
  return { store, resume, [Symbol.asyncDispose]: resume };
}

/** Returns whether `result` is pending although all changes are durable. */
async function isDelayed({ small }: Writer, result: Promise<unknown>): Promise<boolean> {
  await soon(small.set(0, 'durable'));
  // A result may be deferred to the next tick.
  await setImmediate();
  return await Promise.race([result.then(() => false), sleep(20, true)]);
}

/** Adds changes to the writer's own backlog. flush() ends their delays, but they still count. */
async function fillOwn(writer: Writer, weight?: number): Promise<void> {
  const filled = fillBacklog(writer.map, weight);
  ok(await isDelayed(writer, filled));
  await soon(Promise.all([filled, writer.tango.flush()]));
}

const CHANGES: Record<string, (writer: Writer) => Promise<unknown>> = {
  set: ({ map }) => map.set(1, ITEM),
  update: ({ map }) => map.update(2, () => ITEM),
  delete: ({ map }) => map.delete(map.keys().next().value!),
  transact: ({ tango, map }) => tango.transact(() => map.setSync(3, ITEM)),
};

test('at the limit, every async change of a large map waits for a second', async () => {
  await using interim = await duringInterim();
  using writer = await writerOf(interim.store.tango);
  await soon(writer.map.set(0, ITEM));
  await fillOwn(writer);
  for (const [name, change] of Object.entries(CHANGES)) {
    const result = change(writer);
    ok(await isDelayed(writer, result), name);
    writer.clock.ms += 999;
    ok(await isDelayed(writer, result), name);
    writer.clock.ms += 2;
    await soon(result);
  }
  deepEqual(writer.map.getMany([1, 2, 3]), [ITEM, ITEM, ITEM]);
});

test('the limit is four times cacheBytes', async () => {
  await using interim = await duringInterim({ cacheBytes: 12 * 2 ** 20 });
  using writer = await writerOf(interim.store.tango);
  await fillOwn(writer, 40 * 1024);
  await soon(writer.map.set(0, ITEM));
  await fillOwn(writer, 8 * 1024);
  ok(await isDelayed(writer, writer.map.set(0, ITEM)));
});

for (const kind of ['thread', 'process'] as const) {
  const options = kind === 'process' ? SHARED : {};

  test(`the changes and the checkpoint of another ${kind} count, until it ends`, async () => {
    await using interim = await duringInterim(options);
    const { store } = interim;
    const other = kind === 'process' ? await store.open() : await logs.attach(store.tango);
    // A new view has not played the mark, so only a later checkpoint stalls it in another process.
    await itemsOf(other);
    await interim.resume();
    await settled(other);
    const resume = await stalledInterim(store.tango, store.plan(800), 'part');
    using writer = await writerOf(other);
    await soon(writer.map.set(0, ITEM));
    await soon(Promise.all([fillBacklog(await itemsOf(store.tango)), store.tango.flush()]));
    await other.sync();
    const result = writer.map.set(0, ITEM);
    const wasDelayed = await isDelayed(writer, result);
    // No further checkpoint begins.
    for (const tango of [store.tango, other])
      mock.method(viewsOf(tango).compaction, 'isDue', () => false);
    await resume();
    await soon(result);
    ok(wasDelayed);
  });
}

for (const kind of ['thread', 'process', 'thread of another process']) {
  test(`a stall ends when the ${kind} that writes the checkpoint dies`, async () => {
    const store = await InterimStore.filled(logs, kind === 'thread' ? {} : SHARED);
    const peer = await stalledPeer(store, kind, 'part');
    await store.tango.sync();
    using writer = await writerOf(store.tango);
    // A full checkpoint of this thread would end the stall too.
    const isDue = mock.method(viewsOf(store.tango).compaction, 'isDue', () => false);
    await fillOwn(writer);
    const result = writer.map.delete(-1);
    ok(await isDelayed(writer, result));
    await peer.kill();
    await soon(result);
    isDue.mock.restore();
    await store.change(1);
    await until('this thread saves the changes', () => unsavedOf(store.tango).updates < 40);
    await settled(store.tango);
    await store.check(await store.crashed());
  });
}

/** Returns a thread or process whose interim checkpoint has stopped before `step`. */
async function stalledPeer(store: InterimStore, kind: string, step: Step): Promise<Peer> {
  const options = { directory: logs.directory, cacheBytes, ...SHARED };
  const peer = await (kind === 'process'
    ? logs.addPeer(Peer.inProcess()).open(options)
    : logs.attachThread(kind === 'thread' ? store.tango : await store.open()));
  await peer.run(
    async ({ tango, load }, url, ...args) => {
      const resume = await (await load<typeof support>(url)).stalledInterim(tango, ...args);
      Object.assign(globalThis, { resume });
    },
    SUPPORT,
    store.plan(800),
    step,
  );
  return peer;
}

/** Runs `body` while the thread of stalledPeer() is blocked, and then lets it finish its checkpoint. */
async function whileBlocked(peer: Peer, body: () => Promise<void>): Promise<void> {
  const signal = new SharedArrayBuffer(4);
  const resumed = peer.run(
    async ({ load, report }, url, signal) => {
      const { blockUntilNotified } = await load<{ blockUntilNotified(signal: unknown): void }>(url);
      report('blocked');
      blockUntilNotified(signal);
      await (globalThis as unknown as { resume(): Promise<void> }).resume();
    },
    BLOCK,
    signal,
  );
  await peer.reported();
  await Promise.all([body().finally(() => unblock(signal)), resumed]);
}

test('a stall ends when the thread that writes the checkpoint blocks', async () => {
  const store = await InterimStore.filled(logs);
  const peer = await stalledPeer(store, 'thread', 'part');
  await store.tango.sync();
  using writer = await writerOf(store.tango);
  // Small changes reach the limit before they make a checkpoint due.
  mock.method(viewsOf(store.tango).compaction, 'isDue', () => false);
  await fillOwn(writer);
  await whileBlocked(peer, async () => {
    const result = writer.map.set(0, ITEM);
    ok(await isDelayed(writer, result));
    writer.clock.ms += 900;
    await soon(result);
  });
});

test('an interim checkpoint that gives up stalls no other process', async () => {
  const store = await InterimStore.filled(logs, SHARED);
  const other = await store.open();
  const { checkpointer } = viewsOf(store.tango);
  const marks = mock.method(viewsOf(other).checkpointer, 'onInterimMark');
  const original = checkpointer.tryWriteInterim.bind(checkpointer);
  checkpointer.tryWriteInterim = (isDue, views) => original(isDue, views, () => false, false);
  await apply(store.tango, store.plan(100));
  await until('the other process has played the mark, and is not paced', async () => {
    await other.sync();
    return marks.mock.callCount() > 0 && !viewsOf(other).compaction.isWritingAny;
  });
  await store.check(other);
});

for (const step of someOf(STEPS, 2)) {
  test(`an interim checkpoint takes over from a thread that blocks before its ${step}`, async () => {
    const store = await InterimStore.filled(logs);
    const peer = await stalledPeer(store, 'thread', step);
    await whileBlocked(peer, async () => {
      const { compaction, run } = viewsOf(store.tango);
      const written = await checkpointsDuring(async () => {
        await store.change(20);
        await until('this thread saves the changes', async () => {
          await run(compaction.run());
          return unsavedOf(store.tango).updates === 0;
        });
        await settled(store.tango);
      });
      deepEqual(written, [1, 0]);
    });
    for (let round = 0; round < 2; round++) {
      await store.check();
      await store.check(await store.crashed());
      const entries = await peer.run(
        async ({ tango, load }, url) => [
          ...(await (await load<typeof support>(url)).itemsOf(tango)),
        ],
        SUPPORT,
      );
      deepEqual(entries, [...store.model]);
      await store.change(100);
    }
  });
}

test('a slow disk stalls a writer for a second, but no read', async () => {
  const store = await InterimStore.filled(logs, { durability: 'later' });
  const { client, run, compaction } = viewsOf(store.tango);
  await run(client.fileSpace.allocate(16 * 2 ** 20));
  using writer = await writerOf(store.tango);
  const release = await blockWrites(store.tango);
  let result: Promise<unknown>;
  try {
    await store.change(59);
    await store.change(59);
    await until('the checkpoint waits for the disk', () => compaction.isWriting);
    const filled = fillBacklog(writer.map);
    ok(await isDelayed(writer, filled));
    writer.clock.ms += 1001;
    await soon(filled);
    result = writer.map.delete(-1);
    ok(await isDelayed(writer, result));
    await store.check();
  } finally {
    release();
  }
  await soon(result);
  await store.check(await store.crashed());
});

test('a mark empties the backlog', async () => {
  await using interim = await duringInterim();
  const { store } = interim;
  using writer = await writerOf(await logs.attach(store.tango));
  mock.method(viewsOf(writer.tango).compaction, 'isDue', () => false);
  await fillOwn(writer);
  await interim.resume();
  const resume = await stalledInterim(store.tango, store.plan(800), 'part');
  await writer.tango.sync();
  await soon(writer.map.set(0, ITEM)).finally(resume);
});

const BLOCKING: Record<string, (writer: Writer) => unknown> = {
  setSync: ({ map }) => map.setSync(1, ITEM),
  updateSync: ({ map }) => map.updateSync(2, () => ITEM),
  // This one is too large for the fast path.
  transactSync: ({ tango, map }) =>
    tango.transactSync(() => map.setSync(3, { group: 1, text: '.'.repeat(70_000) })),
};

/** Returns how often the call polls the work. Each poll takes 50 ms. */
function pollsOf(writer: Writer, change: (writer: Writer) => unknown): number {
  const { backlog } = viewsOf(writer.tango).pacing;
  const poll = mock.method(backlog!, 'poll', () => void (writer.clock.ms += 50));
  change(writer);
  const count = poll.mock.callCount();
  poll.mock.restore();
  return count;
}

test('at the limit, a Sync call blocks for a second, and retains its session', async () => {
  await using interim = await duringInterim();
  using writer = await writerOf(interim.store.tango);
  const { client, host } = viewsOf(writer.tango);
  await (await writer.tango.lock('lock')).acquire();
  equal(pollsOf(writer, BLOCKING.setSync), 0);
  await fillOwn(writer);
  for (const [name, change] of Object.entries(BLOCKING)) {
    const beats = client.memory.views.beats(host.thread);
    ok([20, 21].includes(pollsOf(writer, change)), name);
    ok(client.memory.views.beats(host.thread) >= beats + 20, name);
  }
  const others = ({ tango, map, small }: Writer): void => {
    small.setSync(1, 'free');
    tango.transactSync(() => small.setSync(2, map.get(1)!.text));
    tango.transactSync(() => map.get(1));
  };
  equal(pollsOf(writer, others), 0);
});

test('a loop of large transactSync calls spends its delays on the checkpoints', async () => {
  const store = await InterimStore.filled(logs);
  using writer = await writerOf(store.tango);
  const [interims] = await checkpointsDuring(async () => {
    for (let round = 0; round < 3; round++) {
      const changes = store.plan(800);
      store.tango.transactSync(() => {
        for (const [key, item] of changes)
          item ? writer.map.setSync(key, item) : writer.map.deleteSync(key);
      });
      equal(viewsOf(store.tango).compaction.isBusy, false);
    }
  });
  ok(interims >= 2, `interims=${interims}`);
  await store.check();
});

test('without cacheBytes, no Sync call and no other thread waits for a checkpoint', async () => {
  const store = await InterimStore.filled(logs, { cacheBytes: undefined });
  const other = await logs.attach(store.tango);
  await itemsOf(other);
  const resume = await stalledCheckpoint(store.tango, '.'.repeat(60));
  try {
    using writer = await writerOf(other);
    await soon(fillBacklog(writer.map, 1000));
    const map = await itemsOf(store.tango);
    const runSync = mock.method(viewsOf(store.tango).host, 'runSync');
    store.tango.transactSync(() => {
      for (let key = 0; key < 1000; key++) map.setSync(key, ITEM);
    });
    equal(runSync.mock.callCount(), 0);
  } finally {
    await resume();
  }
});

for (const call of ['set', 'setSync'] as const) {
  test(`a thread that only calls ${call}() plays the log, and saves its changes`, async () => {
    const store = await InterimStore.filled(logs, { durability: 'later' });
    const tango = await logs.attach(store.tango);
    const map = await itemsOf(tango);
    // This happens beside another writer, once a time slice no longer suffices to catch up.
    mock.method(viewsOf(tango).playback, 'tryPlayOwn', () => undefined);
    const item = { group: 1, text: '.'.repeat(1000) };
    const { position } = viewsOf(tango);
    for (let key = 0; key < 600; key++) {
      store.model.set(key, item);
      if (call === 'set') await map.set(key, item);
      else map.setSync(key, item);
    }
    ok(viewsOf(tango).position > position, 'the thread has played');
    await until('the changes are in a delta', async () => (await deltasOf(store.tango)) > 0);
    await store.check(tango);
  });
}

test('a change of a view that skips to a delta has its result', async () => {
  const store = await InterimStore.filled(logs);
  const other = await logs.attach(store.tango);
  const map = await itemsOf(other);
  const { playback, client } = viewsOf(other);
  mock.method(client.memory.usage, 'bytesSince', () => 2 ** 20);
  const [first, second] = store.model.keys();
  playback.isFrozen = true;
  await store.change(600);
  const wasPresent = [store.model.delete(first), store.model.delete(second)];
  // The first call makes the deletions join its entry, instead of waiting for playback.
  const results = Promise.all([map.set(-1, ITEM), map.delete(first), map.delete(second)]);
  await until('the entry is in the log', async () => (await itemsOf(store.tango)).has(-1));
  await (await itemsOf(store.tango)).delete(-1);
  await store.change(600);
  playback.isFrozen = false;
  deepEqual((await soon(results)).slice(1), wasPresent);
  await store.check(other);
});

test.run();
