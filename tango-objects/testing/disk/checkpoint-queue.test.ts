/** A checkpoint on a slow disk: what it queues, and that it finishes. The tests run each sync themselves. */
import { deepEqual, ok } from 'node:assert/strict';
import { MessageType } from '../../../actors/message.ts';
import type { LogClient } from '../../../runtime/log/log-client.ts';
import type { Procedure } from '../../../runtime/log/procedure.ts';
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

/** A store with one map. Its disk writes only when the checkpoint waits for it, or the file has to grow. */
class SlowStore implements Disposable {
  /** The number of times that the thread has asked the journal to sync. */
  requests = 0;
  /** The most bytes of a checkpoint that have waited for the disk. */
  queuedMax = 0;
  readonly tango: Tango;
  readonly #client: LogClient;
  readonly #release: () => void;
  #growths = 0;
  #isSlow = true;

  static async open(values: 'log' | 'memory'): Promise<SlowStore> {
    const tango = await logs.openWithThreads({ directory: logs.directory });
    const map = await tango.map('items', { values });
    await Promise.all(KEYS.map((key) => map.set(key, VALUE)));
    await tango.flush();
    return new SlowStore(tango, await blockWrites(tango));
  }

  private constructor(tango: Tango, release: () => void) {
    const client = (this.#client = viewsOf(tango).client);
    this.tango = tango;
    this.#release = release;
    const [perform, append] = [client.perform.bind(client), client.append.bind(client)];
    const allocate = client.allocateInFile.bind(client);
    const entries: { position: number; bytes: number }[] = [];
    client.perform = (effect, run) => {
      if ('type' in effect && effect.type === MessageType.JOURNAL_SYNC) this.requests++;
      return perform(effect, run);
    };
    // Only the entries of a checkpoint are urgent.
    client.append = (payload, streams, urgent, ...rest) => {
      if (urgent) entries.push({ position: client.tail(), bytes: payload.length });
      const durableMark = client.memory.sequencer.durableMark();
      const queued = entries.filter(({ position }) => position >= durableMark);
      this.queuedMax = Math.max(
        this.queuedMax,
        queued.reduce((sum, { bytes }) => sum + bytes, 0),
      );
      append(payload, streams, urgent, ...rest);
    };
    client.allocateInFile = (bytes) => this.#grow(allocate(Math.max(bytes, 16 * MIB)));
  }

  /** Writes a checkpoint, and syncs whenever it waits. */
  async checkpoint(afterSync = (): void => {}): Promise<void> {
    const { sequencer } = this.#client.memory;
    let isDone = false;
    const written = this.tango.checkpoint().finally(() => (isDone = true));
    while (!isDone) {
      afterSync();
      const { requests } = this;
      const isWaiting = (): boolean => this.requests > requests || sequencer.isPaused();
      await until('a wait', () => isDone || (isWaiting() && this.#growths === 0));
      // Block, so that this thread adds no entry during the sync.
      this.#release();
      while (!isDone && (sequencer.durableMark() < this.#client.tail() || !this.#tryBlock()))
        block(1);
    }
    await written;
  }

  [Symbol.dispose](): void {
    this.#isSlow = false;
    this.#release();
  }

  *#grow(growth: Procedure<void>): Procedure<void> {
    this.#growths++;
    this.#release();
    yield* growth;
    while (this.#isSlow && this.#growths === 1 && !this.#tryBlock()) yield { pauseMs: 1 };
    this.#growths--;
  }

  #tryBlock(): boolean {
    return this.#client.memory.writeLock.transfer(WriteLockState.FREE, this.#client.incarnation);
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
      using store = await SlowStore.open(values);
      await store.checkpoint();
      const queued = store.queuedMax;
      ok(queued > MIB / 2 && queued <= MIB + OVERHEAD_BYTES, `queued=${queued}`);
    }
    await checkStored(values);
  });
}

test('a writer that saturates the disk does not starve the checkpoint', async () => {
  {
    using store = await SlowStore.open('memory');
    let syncs = 0;
    // Appends resume when 2 MiB are left, so such a writer has at least that much waiting after each sync.
    await store.checkpoint(() => {
      ok(++syncs <= 8, 'the checkpoint needs too many syncs');
      for (let bytes = 0; bytes < 2 * MIB; bytes += VALUE.length) store.tango.log.appendSync(VALUE);
    });
    ok(store.queuedMax <= MIB + OVERHEAD_BYTES, `queued=${store.queuedMax}`);
  }
  await checkStored('memory');
});

test('a checkpoint that waits for the disk does not seem stalled to other threads', async () => {
  const store = await SlowStore.open('memory');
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
  const store = await SlowStore.open('memory');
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
