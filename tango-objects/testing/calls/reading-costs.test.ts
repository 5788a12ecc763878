/** The cost of a read must depend on the data that is read, and not on neighbouring data. */
import * as assert from 'uvu/assert';
import { PayloadCopy } from '../../../shared-memory/payload-copy.ts';
import { inLongRun, someOf } from '../../../shared-memory/testing/amounts.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 2 ** 25, compaction: false, link: 'direct' });
const costs = logs.suite('read costs');

/** Resolves to the number of entry bytes copied while `body` runs. */
async function bytesCopied(body: () => unknown): Promise<number> {
  const { load } = PayloadCopy.prototype;
  let bytes = 0;
  PayloadCopy.prototype.load = function (...args) {
    const isLoaded = load.apply(this, args);
    bytes += this.payload.length;
    return isLoaded;
  };
  try {
    await body();
  } finally {
    PayloadCopy.prototype.load = load;
  }
  return bytes;
}

const COUNT = 5000;
const VALUE = 'x'.repeat(50);
/** The maximum bytes copied per value: its own span between two signposts, and the preceding span. */
const BYTES_PER_VALUE_MAX = 4200;

const WRITERS: readonly (readonly [string, (tango: Tango, set: (i: number) => void) => void])[] = [
  [
    'one transaction',
    (tango, set) => {
      tango.transactSync(() => {
        for (let i = 0; i < COUNT; i++) set(i);
      });
    },
  ],
  [
    'one turn',
    (_tango, set) => {
      for (let i = 0; i < COUNT; i++) set(i);
    },
  ],
];

for (const [how, write] of WRITERS) {
  for (const entryBytesMax of someOf([2 ** 16, 2 ** 20], 1)) {
    costs(
      `reading a value from the log does not copy the other values of ${how}, ${entryBytesMax}`,
      async () => {
        const tango = await logs.open({ entryBytesMax });
        const map = await tango.map<number, string>('m', { values: 'log' });
        const ledgers = await tango.ledgers('l');
        const ledger = ledgers.createSync();
        const promises: Promise<unknown>[] = [];
        write(tango, (i) => promises.push(map.set(i, `${VALUE}${i}`)));
        write(tango, (i) => promises.push(ledgers.append(ledger, Buffer.from(`${i}`))));
        await Promise.all(promises);
        assert.is(map.size, COUNT);
        // The first read indexes the other values, once for each entry or transaction.
        const reads = Array.from({ length: 50 }, (_, i) => (i * 997) % COUNT);
        const readAll = (): void => {
          for (const i of reads) {
            assert.is(map.get(i), `${VALUE}${i}`);
            assert.is(String(ledgers.read(ledger, i, i + 1)[0]), `${i}`);
          }
        };
        readAll();
        const bytes = await bytesCopied(readAll);
        assert.ok(bytes > 0 && bytes <= 2 * reads.length * BYTES_PER_VALUE_MAX, `copied: ${bytes}`);
      },
    );
  }
}

inLongRun(costs)('relocation reads each value of a transaction separately', async () => {
  const tango = await logs.open();
  const map = await tango.map<number, string>('m', { values: 'log' });
  tango.transactSync(() => {
    for (let i = 0; i < COUNT; i++) map.setSync(i, VALUE);
  });
  const before = tango.log.tailSync();
  const bytes = await bytesCopied(async () => tango.forget(await tango.checkpoint()));
  assert.is(tango.log.readSync(before - 1).kind, 'trimmed');
  assert.ok(bytes > 0 && bytes <= 2 * COUNT * BYTES_PER_VALUE_MAX, `copied: ${bytes}`);
  assert.is(map.get(COUNT - 1), VALUE);
});

/** Resolves to the number of event-loop ticks while `body` runs. */
async function ticksDuring(body: () => Promise<void>): Promise<number> {
  let ticks = 0;
  let isOver = false;
  const count = (): void => {
    ticks++;
    if (!isOver) setImmediate(count);
  };
  setImmediate(count);
  await body();
  isOver = true;
  return ticks;
}

/** Spins for longer than the library may block the event loop. */
function work(): void {
  const endMs = performance.now() + 3;
  while (performance.now() < endMs);
}

inLongRun(costs)('iterating over history yields to the event loop', async () => {
  const tango = await logs.open();
  const map = await tango.map<number, number>('m');
  const stream = 7;
  for (let i = 0; i < 20; i++) {
    map.setSync(i, i);
    tango.log.appendSync(Buffer.from('a'), { streams: [stream] });
  }
  // These changes all go into one entry.
  await Promise.all(Array.from({ length: 20 }, (_, i) => map.set(i, -i)));
  const iterations = {
    entries: () => tango.log.entries(),
    'entries of a stream': () => tango.log.entries({ streams: [stream] }),
    changes: () => tango.changes({ from: 0, to: tango.log.tailSync() }),
    'changes of one entry': () =>
      tango.changes({ from: tango.log.tailSync() - 1, to: tango.log.tailSync() }),
  };
  for (const [what, iterate] of Object.entries(iterations)) {
    let steps = 0;
    const ticks = await ticksDuring(async () => {
      for await (const _ of iterate()) {
        work();
        steps++;
      }
    });
    assert.ok(steps >= 20 && ticks >= steps - 1, `${what}: ${steps} steps, ${ticks} ticks`);
  }
});

inLongRun(costs)('iterating over short ledger entries yields to the event loop', async () => {
  const ledgers = await (await logs.open()).ledgers('l');
  const ledger = ledgers.createSync();
  const all = Array.from({ length: COUNT }, () => ledgers.append(ledger, new Uint8Array(0)));
  await Promise.all(all);
  let count = 0;
  const ticks = await ticksDuring(async () => {
    for await (const _ of ledgers.entries(ledger)) {
      // Use up the time slice regularly, because a fast machine reads many entries within one slice.
      if (++count % 250 === 0) work();
    }
  });
  assert.ok(count === COUNT && ticks >= COUNT / 500, `${count} entries, ${ticks} ticks`);
});

costs('reading one entry after each sync does not copy the list of pending entries', async () => {
  const tango = await logs.open({ logBytes: 2 ** 22 });
  const count = 2000;
  for (let i = 0; i < count; i++) tango.log.appendSync(Buffer.from([i]), { streams: [7] });
  const cursor = tango.log.stream(7);
  const { slice } = Array.prototype;
  let copied = 0;
  // biome-ignore lint/suspicious/noExplicitAny: as it is declared.
  Array.prototype.slice = function (this: any[], ...args) {
    const part = slice.apply(this, args);
    copied += part.length;
    return part;
  };
  try {
    for (let i = 0; i < count; i++) {
      cursor.syncSync();
      assert.is(cursor.readnextSync()?.payload[0], i % 256);
    }
  } finally {
    Array.prototype.slice = slice;
  }
  assert.is(cursor.syncSync(), -1);
  assert.ok(copied < 20 * count, `copied: ${copied}`);
});

costs('the read buffer grows and shrinks with the entry size', async () => {
  const tango = await logs.open({ entryBytesMax: 2 ** 20 });
  const cursor = tango.log.stream(7);
  const sizes: number[] = [];
  for (const bytes of [10, 100_000, 10]) {
    tango.log.appendSync(new Uint8Array(bytes).fill(bytes), { streams: [7] });
    cursor.syncSync();
    const played = cursor.playSync(({ payload }) => {
      assert.equal(payload, new Uint8Array(bytes).fill(bytes));
      sizes.push(payload.buffer.byteLength);
    });
    assert.is(played, 1);
  }
  assert.ok(sizes[0] < 10_000 && sizes[1] < 300_000 && sizes[2] < 10_000, `${sizes}`);
});

costs.run();
