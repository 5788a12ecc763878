/** A checkpoint on a slow disk: what it queues, and that it finishes. The tests run each sync themselves. */
import { deepEqual, ok } from 'node:assert/strict';
import { MessageType } from '../../../actors/message.ts';
import type { Effect } from '../../../runtime/log/procedure.ts';
import { WriteLockState } from '../../../shared-memory/journal-lock.ts';
import { block } from '../../../shared-memory/testing/block.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { blockWrites } from '../support/blocked-writes.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const MIB = 2 ** 20;
const VALUE = new Uint8Array(50_000).fill(1);
/** The values amount to 3 MiB. */
const KEYS = Array.from({ length: 63 }, (_, key) => key);
/** The headers of entries, the mark and the record. */
const OVERHEAD_BYTES = 16 * 1024;

const logs = new OpenedLogs({ durability: 'later', compaction: false });
const test = logs.suite("a checkpoint's queue for the disk");

/** A store with one map, whose disk writes nothing between two calls of sync(). */
class SlowStore implements Disposable {
  /** The number of times that the thread has asked the journal to sync. */
  requests = 0;
  readonly tango: Tango;
  readonly #release: () => void;

  /** Allocates the file first, because the journal cannot do that while the disk is blocked. */
  static async open(values: 'log' | 'memory', fileBytes: number): Promise<SlowStore> {
    const tango = await logs.openWithThreads({ directory: logs.directory });
    const map = await tango.map('items', { values });
    await Promise.all(KEYS.map((key) => map.set(key, VALUE)));
    await viewsOf(tango).run(viewsOf(tango).client.allocateInFile(fileBytes));
    await tango.flush();
    return new SlowStore(tango, await blockWrites(tango));
  }

  private constructor(tango: Tango, release: () => void) {
    this.tango = tango;
    this.#release = release;
    const { client } = viewsOf(tango);
    const perform = client.perform.bind(client);
    client.perform = (effect: Effect, run) => {
      if ('type' in effect && effect.type === MessageType.JOURNAL_SYNC) this.requests++;
      return perform(effect, run);
    };
  }

  get appendedBytes(): number {
    return this.tango.stats().thread.appendedBytes;
  }

  /** Blocks until all entries are durable, so that this thread cannot add any meanwhile. */
  sync(): void {
    const { client } = viewsOf(this.tango);
    const { sequencer, writeLock } = client.memory;
    this.#release();
    const isDurable = (): boolean => sequencer.durableMark() >= client.tail();
    while (!(isDurable() && writeLock.transfer(WriteLockState.FREE, client.incarnation))) block(1);
  }

  /** Writes a checkpoint. Returns the bytes that it has queued for each sync. */
  async checkpoint(afterSync = (): void => {}): Promise<number[]> {
    const { sequencer } = viewsOf(this.tango).client.memory;
    const queued: number[] = [];
    let isDone = false;
    const written = this.tango.checkpoint().finally(() => (isDone = true));
    while (!isDone) {
      afterSync();
      const { requests, appendedBytes } = this;
      await until('a wait', () => isDone || this.requests > requests || sequencer.isPaused());
      queued.push(this.appendedBytes - appendedBytes);
      this.sync();
    }
    await written;
    return queued;
  }

  [Symbol.dispose](): void {
    this.#release();
  }
}

async function checkStored(values: 'log' | 'memory'): Promise<void> {
  await logs.close();
  const tango = await logs.openWithThreads({ directory: logs.directory });
  deepEqual(
    [...(await tango.map('items', { values }))],
    KEYS.map((key) => [key, VALUE]),
  );
}

for (const values of ['memory', 'log'] as const) {
  test(`at most 1 MiB waits for the disk: values=${values}`, async () => {
    {
      using store = await SlowStore.open(values, 16 * MIB);
      const queued = await store.checkpoint();
      ok(queued.length >= 3 && Math.max(...queued) <= MIB + OVERHEAD_BYTES, `queued=${queued}`);
    }
    await checkStored(values);
  });
}

test('a writer that saturates the disk does not starve the checkpoint', async () => {
  {
    using store = await SlowStore.open('memory', 32 * MIB);
    let syncs = 0;
    // Appends resume when 2 MiB are left, so such a writer has at least that much waiting after each sync.
    const queued = await store.checkpoint(() => {
      ok(++syncs <= 8, 'the checkpoint needs too many syncs');
      for (let bytes = 0; bytes < 2 * MIB; bytes += VALUE.length) store.tango.log.appendSync(VALUE);
    });
    ok(Math.max(...queued) <= MIB + OVERHEAD_BYTES, `queued=${queued}`);
  }
  await checkStored('memory');
});

test('a checkpoint that waits for the disk does not seem stalled to other threads', async () => {
  const store = await SlowStore.open('memory', 16 * MIB);
  const { views } = viewsOf(store.tango).client.memory;
  const written = store.tango.checkpoint();
  {
    using _blocked = store;
    await until('a wait', () => store.requests > 0);
    // A request that times out is repeated, which is a heartbeat too.
    const [beats, { requests }] = [views.checkpointBeats(), store];
    await until('heartbeats', () => views.checkpointBeats() >= beats + 3);
    ok(views.checkpointBeats() - beats > store.requests - requests);
  }
  await written;
});

test('the queue does not slow down close()', async () => {
  const store = await SlowStore.open('memory', 16 * MIB);
  let isDone = false;
  const written = store.tango.checkpoint().finally(() => (isDone = true));
  const ended = Promise.all([written, store.tango.close()]);
  {
    using _blocked = store;
    await until('the end or a wait', () => isDone || store.requests > 0);
    ok(isDone, 'the checkpoint waits for the disk');
  }
  await ended;
  await checkStored('memory');
});

test.run();
