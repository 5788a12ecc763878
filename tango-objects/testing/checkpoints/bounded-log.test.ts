/**
 * Tests state in a size-limited log. State that fits can be updated indefinitely. State that does not fit
 * is rejected immediately, with the sizes in the error. Changes that shrink the state always succeed.
 */

import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { TangoError } from '../../../common/tango-error.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { LogSpace } from '../../../runtime/log/log-space.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { Checkpointer } from '../../../runtime/objects/checkpoints/checkpointer.ts';
import { IdlePlayback } from '../../../runtime/objects/playback/idle-playback.ts';
import { IS_LONG, inLongRun, someOf } from '../../../shared-memory/testing/amounts.ts';
import { codeOf, errorOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import type { TangoMap } from '../../map/tango-map.ts';
import type { Tango } from '../../tango.ts';
import { countCalls } from '../support/call-counts.ts';
import { LINKS, OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const bounded = logs.suite('bounded log');

const KIB = 1024;
const MIB = 1024 * KIB;

type Values = TangoMap<number, Uint8Array>;

/**
 * Sets `count` values over `keys` keys and resolves to the number of rejections, which must all be
 * ERR_LOG_FULL.
 */
async function countRejected(
  map: Values,
  count: number,
  keys: number,
  bytes: number,
): Promise<number> {
  let rejections = 0;
  for (let i = 0; i < count; i++) {
    try {
      await map.set(i % keys, new Uint8Array(bytes).fill(i));
    } catch (error) {
      checkFull(error);
      rejections++;
    }
  }
  return rejections;
}

function checkFull(error: unknown): void {
  assert.instance(error, TangoError);
  assert.is((error as TangoError).code, 'ERR_LOG_FULL');
  assert.match((error as TangoError).message, /needed=\d+, free=\d+/);
}

/** Checks that the rejected changes had no effect and that the log still works. */
async function checkStillWorks(tango: Tango, map: Values): Promise<void> {
  const other = await logs.attach(tango);
  const same: Values = await other.map('m');
  assert.equal([...same.keys()], [...map.keys()]);
  for (const [key, value] of map) assert.ok(isSame(same.get(key), value));
  await map.clear();
  await map.set(-1, new Uint8Array(100));
  assert.is(await codeOf(() => tango.checkpoint()), 'none');
  await map.set(-2, new Uint8Array(100));
  assert.is(same.size, 2);
}

function isSame(one: Uint8Array | undefined, other: Uint8Array): boolean {
  return one !== undefined && Buffer.compare(one, other) === 0;
}

interface Shape {
  readonly logBytes: number;
  readonly keys: number;
  readonly bytes: number;
  readonly entryBytesMax?: number;
}

/** Workloads whose state fits. Each test writes more bytes in total than the log can hold. */
const FITTING: readonly Shape[] = [
  { logBytes: 8 * MIB, keys: 1, bytes: 1e6 },
  { logBytes: 8 * MIB, keys: 1, bytes: 2_300_000 },
  { logBytes: 8 * MIB, keys: 20, bytes: 1e5 },
  { logBytes: 8 * MIB, keys: 45, bytes: 60_000 },
  { logBytes: MIB, keys: 1, bytes: 1e5 },
  { logBytes: MIB, keys: 1, bytes: 180_000 },
  { logBytes: MIB, keys: 1, bytes: 300_000, entryBytesMax: 4096 },
  { logBytes: MIB, keys: 40, bytes: 9_000, entryBytesMax: 4096 },
  { logBytes: 256 * KIB, keys: 1, bytes: 60_000, entryBytesMax: 4096 },
  // Here a checkpoint's part list does not fit in one entry, and neither does the part list of that list.
  { logBytes: 256 * KIB, keys: 60, bytes: 60, entryBytesMax: 64 },
];

const TOO_LARGE: readonly Shape[] = [
  { logBytes: 8 * MIB, keys: 1, bytes: 4e6 },
  { logBytes: 8 * MIB, keys: 50, bytes: 1e5 },
  { logBytes: 8 * MIB, keys: 1, bytes: 9e6 },
  { logBytes: MIB, keys: 1, bytes: 5e5 },
  { logBytes: MIB, keys: 8, bytes: 1e5 },
  { logBytes: 256 * KIB, keys: 200, bytes: 2_000, entryBytesMax: 4096 },
];

function named({ logBytes, keys, bytes }: Shape): string {
  return `${keys} times ${bytes} bytes in a log of ${logBytes}`;
}

/** Selects a subset of the shapes for the slower mailbox link. A short run uses only a few small logs. */
function chosenFor(link: LinkKind, shapes: readonly Shape[]): readonly Shape[] {
  if (!IS_LONG)
    return someOf(
      shapes.filter(({ logBytes }) => logBytes <= MIB),
      2,
    );
  return link === 'direct' ? shapes : shapes.filter((_, i) => i % 3 === 0);
}

for (const link of LINKS) {
  for (const { keys, bytes, ...options } of chosenFor(link, FITTING)) {
    bounded(
      `${named({ keys, bytes, ...options })} can be overwritten indefinitely, ${link}`,
      async () => {
        const tango = await logs.open({ ...options, link });
        const map: Values = await tango.map('m');
        const count = Math.ceil((1.3 * options.logBytes) / bytes);
        assert.is(await countRejected(map, count, keys, bytes), 0);
        assert.is(map.size, Math.min(keys, count));
        await checkStillWorks(tango, map);
      },
    );
  }
  for (const { keys, bytes, ...options } of chosenFor(link, TOO_LARGE)) {
    bounded(`${named({ keys, bytes, ...options })} are rejected, ${link}`, async () => {
      const tango = await logs.open({ ...options, link });
      const map: Values = await tango.map('m');
      assert.ok((await countRejected(map, keys + 3, keys, bytes)) > 0);
      await checkStillWorks(tango, map);
    });
  }
}

for (const link of LINKS) {
  bounded(`values can be deleted one by one from a full log, ${link}`, async () => {
    const tango = await logs.open({ logBytes: MIB, entryBytesMax: 4096, link });
    const map: Values = await tango.map('m');
    assert.ok((await countRejected(map, 200, 200, 3000)) > 0);
    const held = map.size;
    assert.ok(held * 3000 > 0.35 * MIB, `${held} values`);
    for (const key of map.keys()) assert.is(await map.delete(key), true);
    assert.is(map.size, 0);
    assert.is(await countRejected(map, held - 5, 200, 3000), 0, 'and as many again');
  });
}

bounded('rejects only the changes of a tick that exceed the limit', async () => {
  const tango = await logs.open({ logBytes: MIB, entryBytesMax: 4096, link: 'direct' });
  const map: Values = await tango.map('m');
  const changes = Array.from({ length: 200 }, (_, i) => map.set(i, new Uint8Array(4000)));
  const outcomes = await Promise.allSettled(changes);
  const done = outcomes.filter(({ status }) => status === 'fulfilled').length;
  for (const outcome of outcomes) if (outcome.status === 'rejected') checkFull(outcome.reason);
  assert.ok(done < 200);
  assert.is(map.size, done);
  await checkStillWorks(tango, map);
});

inLongRun(bounded)(
  'changes made during a checkpoint leave space for the next checkpoint',
  async () => {
    const cases = [
      [2 * MIB, 300],
      [2 * MIB, 60],
      [4 * MIB, 300],
    ];
    for (const [logBytes, bytes] of someOf(cases, 1)) {
      const tango = await logs.open({ logBytes, entryBytesMax: 4096, link: 'direct' });
      const map: Values = await tango.map('m');
      const value = new Uint8Array(bytes);
      for (let key = 0, isFull = false; !isFull; key += 200) {
        const changes = Array.from({ length: 200 }, (_, i) => map.set(key + i, value));
        const outcomes = await Promise.allSettled(changes);
        isFull = outcomes.some(({ status }) => status === 'rejected');
      }
      assert.is(await codeOf(() => tango.checkpoint()), 'none', `${bytes} bytes, ${logBytes}`);
    }
  },
);

inLongRun(bounded)('the largest accepted value can be relocated', async () => {
  const tango = await logs.open({ logBytes: 2 * MIB, entryBytesMax: 1024, link: 'direct' });
  const map = await tango.map<number, Uint8Array>('m', { values: 'log' });
  let bytes = 125_000;
  while ((await codeOf(() => map.set(0, new Uint8Array(bytes)))) !== 'none') bytes--;
  await map.set(0, new Uint8Array(bytes).fill(7));
  for (let i = 0; i < 3000; i++) await map.set(1 + (i % 10), new Uint8Array(900));
  assert.equal(map.get(0), new Uint8Array(bytes).fill(7));
});

inLongRun(bounded)('two threads can write large values concurrently', async () => {
  const tango = await logs.open({ logBytes: 8 * MIB, link: LINKS.at(-1) });
  const other = await logs.attach(tango);
  const map: Values = await tango.map('m');
  const same: Values = await other.map('m');
  const rejections = await Promise.all([
    countRejected(map, 8, 1, 1e6),
    countRejected(same, 8, 1, 1e6),
    countRejected(map, 8, 1, 5e4),
  ]);
  assert.equal(rejections, [0, 0, 0]);
  await checkStillWorks(tango, map);
});

for (const link of LINKS) {
  inLongRun(bounded)(
    `threads can write and attach while the state fills 45 % of the log, ${link}`,
    async () => {
      const tango = await logs.open({ logBytes: MIB, entryBytesMax: 4096, link });
      const map: Values = await tango.map('m');
      const keys = Math.floor((0.45 * MIB) / 1040);
      assert.is(await countRejected(map, keys, keys, 1000), 0);
      const writers = [tango, await logs.attach(tango), await logs.attach(tango)];
      for (let round = 0; round < (IS_LONG ? 40 : 4); round++) {
        const changes = writers.map(async (writer, i) => {
          const own: Values = await writer.map('m');
          const key = (i * 97 + round * 31) % keys;
          await writer.transact(() => own.setSync(key, own.get(key) as Uint8Array));
          return countRejected(own, 60, keys, 1000);
        });
        assert.equal(await Promise.all(changes), [0, 0, 0]);
        const joining = await logs.attach(tango);
        assert.is((await joining.map('m')).size, keys);
        await joining.close();
      }
      assert.ok(tango.stats().log.units[0].watermark > 0, 'the log was trimmed');
    },
  );
}

bounded('warns once before rejecting any change', async () => {
  const codes: unknown[] = [];
  const noted = (warning: Error): number => codes.push((warning as NodeJS.ErrnoException).code);
  process.on('warning', noted);
  try {
    const tango = await logs.open({ logBytes: MIB, entryBytesMax: 4096, link: 'direct' });
    const map: Values = await tango.map('m');
    while ((await codeOf(() => map.set(map.size, new Uint8Array(1000)))) === 'none');
    assert.equal(codes, ['TANGO_NEARLY_FULL']);
    const { bytes, bytesMax } = tango.stats().states;
    assert.ok(bytes > 0.8 * bytesMax && bytesMax === Math.floor(0.45 * MIB), `${bytes} bytes`);
    await countRejected(map, 5, 1000, 1000);
    assert.is(codes.length, 1);
  } finally {
    process.off('warning', noted);
  }
});

inLongRun(bounded)(
  'a log that is too full for a checkpoint frees space automatically',
  async () => {
    const full = async (tango: Tango): Promise<Values> => {
      const map: Values = await tango.map('m');
      assert.is(await countRejected(map, 400, 400, 1000), 0);
      while ((await codeOf(() => tango.log.append(new Uint8Array(4096)))) === 'none');
      return map;
    };
    const tango = await logs.open({ logBytes: MIB, entryBytesMax: 4096, link: LINKS.at(-1) });
    const map = await full(tango);
    assert.is(await countRejected(map, 100, 400, 1000), 0);
    await checkStillWorks(tango, map);
    // An earlier version may have left a store in this state.
    const directory = temporaryDirectory();
    const diskOptions = { directory, durability: 'later' } as const;
    const before = await logs.openWithThreads({
      ...diskOptions,
      logBytes: MIB,
      entryBytesMax: 4096,
    });
    await full(before);
    await before.close();
    const after = await logs.openWithThreads(diskOptions);
    const same: Values = await after.map('m');
    assert.is(await countRejected(same, 100, 400, 1000), 0);
    assert.is(same.size, 400);
    await after.close();
  },
);

bounded('repeated explicit checkpoints always find space', async () => {
  for (const link of LINKS) {
    const tango = await logs.open({ logBytes: MIB, link });
    const map: Values = await tango.map('m');
    await map.set(0, new Uint8Array(1e5));
    for (let i = 0; i < 20; i++) {
      assert.is(await codeOf(() => tango.checkpoint()), 'none', `${link}, number ${i}`);
      await map.set(i % 2, new Uint8Array(1e5));
    }
  }
});

bounded(
  'without compaction, an oversized change is rejected before any part is written',
  async () => {
    const tango = await logs.open({ logBytes: MIB, compaction: false, link: 'direct' });
    const map: Values = await tango.map('m');
    const tail = tango.log.tailSync();
    checkFull(await errorOf(map.set(0, new Uint8Array(1.5e6))));
    assert.is(tango.log.tailSync(), tail);
  },
);

/** An object whose state is much larger than its changes. */
class Swelling extends TangoObject<number> {
  #bytes = 0;

  get bytes(): number {
    return this.query(() => this.#bytes);
  }

  grow(bytes: number): Promise<void> {
    return this.update(bytes);
  }

  protected apply(bytes: number): void {
    this.#bytes = bytes;
  }

  protected checkpoint(): unknown {
    return new Uint8Array(this.#bytes);
  }

  protected restore(state: unknown): void {
    this.#bytes = (state as Uint8Array).length;
  }
}

inLongRun(bounded)('a state above the limit can be checkpointed and shrunk', async () => {
  const tango = await logs.open({ logBytes: MIB, entryBytesMax: 4096, link: 'direct' });
  const swelling = await tango.object(Swelling, 's');
  const map: Values = await tango.map('m');
  await swelling.grow(2 * MIB);
  assert.ok((await countRejected(map, 350, 5, 3000)) > 0);
  assert.is(await codeOf(() => tango.checkpoint()), 'none');
  assert.is(await codeOf(() => swelling.grow(3 * MIB)), 'ERR_LOG_FULL');
  assert.is(swelling.bytes, 2 * MIB);
  await swelling.grow(0);
  assert.is(await countRejected(map, 500, 5, 3000), 0);
  await checkStillWorks(tango, map);
});

bounded('rejects a new object that would not fit in the next checkpoint', async () => {
  const tango = await logs.open({ logBytes: MIB / 4, entryBytesMax: 4096, link: 'direct' });
  let objects = 0;
  const create = () => tango.counter(`counter ${objects}`);
  while (objects < 1000 && (await codeOf(create)) === 'none') objects++;
  assert.is(await codeOf(create), 'ERR_LOG_FULL');
  await tango.checkpoint();
  await tango.drop('counter 0');
  await create();
});

inLongRun(bounded)(
  'runs indefinitely with several writers and rarely checks the free space',
  async () => {
    const one = await logs.open({ logBytes: 4 * MIB, link: 'direct' });
    const other = await logs.attach(one);
    const maps = [await one.map<number, number>('a'), await other.map<number, number>('b')];
    // While a thread compacts, each of its changes checks the space. How long that lasts depends on the load.
    const isCompacting = () => [one, other].some((tango) => viewsOf(tango).compaction.isBusy);
    let changes = 0;
    const change = async (): Promise<void> => {
      for (let i = 0; i < 80_000; i++) {
        if (!isCompacting()) changes++;
        await maps[i % 2].set(i % 10, i);
      }
    };
    const checks = await countCalls(LogSpace.prototype, 'free', change, () => !isCompacting());
    assert.ok(one.stats().log.units[0].watermark > 40_000, 'the log is trimmed again and again');
    assert.ok(checks < changes / 10, `free space checks: ${checks}, changes: ${changes}`);
  },
);

inLongRun(bounded)(
  'a checkpoint started by a synchronous call finishes without further calls',
  async () => {
    const { begin } = IdlePlayback.prototype;
    // Disable background playback, which would also drive the checkpoint.
    IdlePlayback.prototype.begin = () => {};
    try {
      const tango = await logs.open({ logBytes: 16 * MIB, link: 'direct' });
      const [map, counter] = [await tango.map<number, string>('m'), await tango.counter('c')];
      for (let i = 0; i < 20_000; i++) map.setSync(i, 'x'.repeat(100));
      await tango.checkpoint();
      const { views } = new LogMemory(tango.handle.buffers);
      while (views.owner(AdvisoryLock.CHECKPOINT) === 0) counter.increaseSync();
      await until('the checkpoint ends', () => views.owner(AdvisoryLock.CHECKPOINT) === 0);
    } finally {
      IdlePlayback.prototype.begin = begin;
    }
  },
);

inLongRun(bounded)('attempts no checkpoint while a snapshot prevents trimming', async () => {
  const one = await logs.open({ logBytes: 16 * MIB, link: 'direct' });
  const other = await logs.attach(one);
  const [map, counter] = [await one.map<number, string>('m'), await other.counter('c')];
  const freePart = (): number => {
    const { chunks, freeChunks } = one.stats().log.units[0];
    return freeChunks / chunks;
  };
  const tries = await countCalls(Checkpointer.prototype, 'tryWrite', () =>
    other.transactSync(() => {
      assert.is(counter.value, 0);
      for (let i = 0; freePart() > 0.51; i++) map.setSync(i % 10, 'x'.repeat(200));
    }),
  );
  assert.is(tries, 0);
  for (let i = 0; i < 1000; i++) await map.set(i % 10, 'x'.repeat(200));
  await until('a checkpoint', () => one.stats().all.checkpoints > 0);
});

bounded.run();
