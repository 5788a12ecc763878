/** The situations in which a change waits, for the rows of architecture.md#what-makes-a-change-wait. */
import { ANY_STREAM } from '../../../runtime/objects/playback/priority.ts';
import { streamOf } from '../../../runtime/objects/records/record.ts';
import type { Views } from '../../../runtime/objects/views.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { block } from '../../../shared-memory/testing/block.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { fillBacklog, InterimStore, itemsOf, stalledInterim } from '../interims/interim-store.ts';
import { cacheBytes } from '../support/file-tables.ts';
import { MIB, type SlowStore } from './slow-store.ts';

export interface Wait {
  readonly options?: OpenOptions;
  /** Replaces SlowStore.open(). */
  open?(store: SlowStore): Promise<unknown>;
  /** Runs before the disk stops. */
  prepare?(store: SlowStore): Promise<unknown>;
  /** Runs after the disk has stopped. */
  begin?(store: SlowStore): unknown;
  /** Makes the change that has to wait. The default sets the key to VALUE. */
  change?(store: SlowStore, key: string): Promise<unknown>;
  /** Set if the wait lasts until the disk continues. It returns whether the change has reached the wait. */
  isWaiting?(store: SlowStore): boolean;
  /** Set if the change needs the disk to reach its wait, or the store is shared. */
  readonly keepsDisk?: boolean;
}

/** Too large for the fast path. */
export const VALUE = 'v'.repeat(70_000);
const SHARED = { processes: true };
const ITEM = { group: 1, text: '' };

type Items = Awaited<ReturnType<typeof itemsOf>>;

const set = ({ map }: SlowStore, key: string) => map.set(key, VALUE);
const update = ({ map }: SlowStore, key: string) => map.update(key, () => VALUE);
const isStalled = ({ views }: SlowStore): boolean => views.outbox.isStalled;
const streamOfMap = ({ views }: SlowStore): number => streamOf(views.directory.find('map')!.id);

/** Another thread takes the priority before each change. */
function priority(take: (other: Views['priority'], stream: number) => void): Wait {
  let other: Views;
  return {
    prepare: async (store) => (other = await store.otherThread()),
    change: (store, key) => {
      take(other.priority, streamOfMap(store));
      store.onRelease(() => other.priority.end());
      return set(store, key);
    },
  };
}

/** Starts a checkpoint of 1.4 MB, which the stopped disk does not let finish. */
const duringCheckpoint = {
  async prepare(store: SlowStore): Promise<void> {
    await store.map.set('large', 'x'.repeat(1_400_000));
    await store.allocate(4 * MIB);
  },
  async begin({ writer, views }: SlowStore): Promise<void> {
    writer.checkpoint().catch(() => {});
    await until('the checkpoint has begun', () => views.checkpointer.isWriting);
  },
};

/** With `cacheBytes`, fills the backlog during an interim checkpoint that does not end. */
function atBacklogLimit(
  change: (store: SlowStore, key: string, large: Items) => Promise<unknown>,
): Wait {
  let large: Items;
  return {
    options: { cacheBytes },
    open: async (store) => {
      const interims = await withTables(() => InterimStore.filled(store.logs, store.options));
      await store.use((store.owner = interims.tango));
      await store.map.set('other', 1);
      await store.allocate(8 * MIB);
      const resume = await stalledInterim(store.owner, interims.plan(800), 'part');
      store.onRelease(() => resume().catch(() => {}));
      await fillBacklog((large = await itemsOf(store.owner)));
    },
    change: (store, key) => change(store, key, large),
  };
}

/** Makes the data seem to exceed its limit, so that the next change needs a measurement. */
function overstateData({ views }: SlowStore): void {
  const { memory, space } = views.client;
  memory.usage.track(space.limit, space.limit);
}

/** Fills the log to its hard limit, while another thread holds its start. Returns that thread's pins. */
async function fillLog(store: SlowStore): Promise<Views['client']['pins']> {
  const { pins } = (await store.otherThread()).client;
  pins.holds.hold(0);
  while (!store.views.budget.exceedsLimit(VALUE.length, 1.5))
    await store.map.set('filler', VALUE.slice(40_000));
  await store.writer.flush();
  return pins;
}

function withOtherWriter(hold: (other: Views) => () => void): Wait {
  let other: Views;
  return {
    options: SHARED,
    keepsDisk: true,
    prepare: async (store) => {
      await store.allocate(MIB);
      other = await store.otherThread();
    },
    change: (store, key) => {
      // The read that follows the first change waits for the other writer, which this thread has to release.
      if (key !== 'first') store.onRelease(hold(other));
      return set(store, key);
    },
  };
}

/** The situations of each row. All are in WAITS, except for etcd. */
export const ROWS: Readonly<Record<string, readonly string[]>> = {
  batching: ['batching', 'call order', 'rounds', 'mailbox window'],
  playback: ['playback'],
  'time slice': ['time slice'],
  'background work': ['background work', 'pacing', 'stall', 'stall of a Sync call'],
  priority: [
    ...['priority for one object', 'priority over all threads'],
    ...['priority to catch up', "a consumer's share"],
  ],
  'write lock': ['reservation', 'write lock'],
  backpressure: [
    ...['waiting entries', 'overdue checkpoint', 'file growth', 'measurement'],
    ...['backpressure', 'interim checkpoint', 'tables in the file'],
  ],
  'grant limit': ['backlog', 'grant window', 'sync before a write'],
  durability: ['durability', 'etcd'],
  reconfiguration: ['reconfiguration'],
};

export const WAITS: Readonly<Record<string, Wait>> = {
  batching: {},
  'call order': {
    options: { link: 'mailbox' },
    change: (store, key) => Promise.all([update(store, 'earlier'), set(store, key)]),
  },
  rounds: {
    options: { link: 'mailbox' },
    change: (store, key) => Promise.all(['a', 'b', 'c', key].map((one) => update(store, one))),
  },
  playback: {
    change: (store, key) => {
      const { memory, incarnation } = store.views.client;
      while (!memory.sequencer.tryLock(incarnation));
      memory.sequencer.grantNext([streamOfMap(store)], 1, new Int32Array(64));
      memory.sequencer.unlock();
      return update(store, key);
    },
  },
  'time slice': {
    change: (store, key) => {
      void store.writer.sync();
      block(3);
      return set(store, key);
    },
  },
  'background work': {
    ...duringCheckpoint,
    change: async ({ map }, key) => map.setSync(key, VALUE),
  },
  pacing: {
    open: (store) => withTables(() => store.open()),
    ...duringCheckpoint,
    change: (store, key) =>
      Promise.all(
        [...Array(300).keys()].map((i) => store.map.set(`${i}`, i)).concat(set(store, key)),
      ),
  },
  stall: atBacklogLimit((store, key, large) => Promise.all([large.set(1, ITEM), set(store, key)])),
  'stall of a Sync call': atBacklogLimit(async ({ writer, map }, key, large) =>
    writer.transactSync(() => [large.setSync(1, ITEM), map.setSync(key, VALUE)]),
  ),
  'priority for one object': priority((other, stream) => other.onConflict(2, stream)),
  'priority over all threads': priority((other) => other.onConflict(4, ANY_STREAM)),
  'priority to catch up': priority((other) => other.requestCatchUp()),
  "a consumer's share": priority((other, stream) => other.requestForConsumer(stream)),
  reservation: withOtherWriter(({ client: { sharedStore } }) => {
    sharedStore?.reserve(1000);
    return () => sharedStore?.cancelReservation();
  }),
  'write lock': withOtherWriter(({ client }) => {
    const { pageLock } = client.upstream as unknown as Record<string, Lock>;
    while (!pageLock.tryLock());
    return () => pageLock.unlock();
  }),
  'overdue checkpoint': {
    open: async (store) => {
      const first = await store.logs.openWithThreads({ ...store.options, compaction: false });
      await store.use(first);
      for (let i = 0; i < 6; i++) await store.map.set('large', 'x'.repeat(1_400_000));
      await store.map.set('other', 1);
      await first.close();
      store.owner = await store.logs.openWithThreads({ ...store.options, compaction: true });
      await store.stopDisk();
      await store.use(store.owner);
    },
    keepsDisk: true,
    isWaiting: (store) => isStalled(store) && store.views.compaction.isOverdue(),
  },
  measurement: {
    options: { logBytes: 16 * MIB },
    prepare: duringCheckpoint.prepare,
    begin: (store) => duringCheckpoint.begin(store).then(() => overstateData(store)),
    isWaiting: isStalled,
  },
  backpressure: {
    options: { logBytes: 2 * MIB },
    prepare: async (store) => {
      const { holds } = await fillLog(store);
      store.onRelease(() => holds.release(0));
    },
    isWaiting: isStalled,
  },
  'interim checkpoint': {
    options: { cacheBytes, logBytes: 16 * MIB, historyBytes: 0 },
    open: async (store) => {
      const interims = await withTables(() => InterimStore.filled(store.logs, store.options));
      await store.use((store.owner = interims.tango));
      await store.map.set('other', 1);
      await store.allocate(MIB);
      const resume = await stalledInterim(store.owner, interims.plan(800), 'part');
      store.onRelease(() => resume().catch(() => {}));
    },
    begin: overstateData,
    isWaiting: isStalled,
  },
  'tables in the file': {
    options: { cacheBytes, logBytes: 2 * MIB },
    keepsDisk: true,
    prepare: async (store) => {
      const { holds, tables } = await fillLog(store);
      tables.hold(0);
      holds.hold(2 ** 30);
      holds.release(0);
      store.onRelease(() => tables.release(0));
    },
    isWaiting: (store) => isStalled(store) && store.writer.stats().thread.checkpoints > 0,
  },
  'file growth': {
    change: (store, key) =>
      Promise.all([store.map.set('large', 'x'.repeat(3 * MIB)), set(store, key)]),
    isWaiting: isStalled,
  },
  'waiting entries': {
    change: (store, key) => {
      const entries = Array.from({ length: 60 }, () => new Uint8Array(60_000));
      return Promise.all([...entries.map((one) => store.writer.log.append(one)), set(store, key)]);
    },
    isWaiting: (store) => isStalled(store) && !store.views.client.waitingAppends.isEmpty,
  },
  durability: { options: { durability: 'commit' } },
  backlog: {
    prepare: (store) => store.allocate(24 * MIB),
    begin: async ({ map, views }) => {
      while (!views.client.memory.sequencer.isPaused())
        await map.set('filler', VALUE.slice(20_000));
    },
    isWaiting: isStalled,
  },
  'grant window': {
    prepare: (store) => store.allocate(4 * MIB),
    begin: ({ map, views }) => {
      const { sequencer } = views.client.memory;
      while (sequencer.tail() < sequencer.grantLimit()) map.setSync('filler', sequencer.tail());
    },
    isWaiting: isStalled,
  },
  'sync before a write': {
    options: SHARED,
    keepsDisk: true,
    // Each of these changes begins a segment.
    change: (store, key) =>
      Promise.all([store.map.set('large', 'x'.repeat(2 * MIB)), set(store, key)]),
  },
  'mailbox window': {
    options: { link: 'mailbox' },
    prepare: (store) => store.allocate(4 * MIB),
    change: (store, key) => {
      const entries = Array.from({ length: 300 }, () => store.writer.log.append(new Uint8Array(8)));
      return Promise.all([...entries, set(store, key)]);
    },
  },
  reconfiguration: {
    change: (store, key) => {
      const { memory, map } = store.views.client;
      for (const unit of map.units()) memory.unit(unit).slots.seal(map.epoch);
      return set(store, key);
    },
  },
};

interface Lock {
  tryLock(): boolean;
  unlock(): void;
}

/** Lowers the threshold for tables while `open` runs. */
async function withTables<T>(open: () => Promise<T>): Promise<T> {
  process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';
  return open().finally(() => delete process.env.TANGOLOG_TEST_TABLE_BYTES);
}
