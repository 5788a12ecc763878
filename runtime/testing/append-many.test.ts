/** `log.appendMany` on real threads, on both links and every backend. */

import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { errorOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { MemoryCluster } from '../cluster/testing/memory-cluster.ts';
import { open } from '../open.ts';
import type { OpenOptions } from '../options/open-options.ts';
import type { SharedLog } from '../shared-log.ts';
import { Tango } from '../tango.ts';
import { openInThread } from './in-thread-log.ts';

const DEADLINE_MS = 30_000;
const appendMany = suite('appendMany');
const folder = temporaryDirectory();

/** Returns distinct payloads of various sizes, including some large ones. */
function payloadsOf(count: number): Buffer[] {
  return Array.from({ length: count }, (_, i) =>
    Buffer.from(`${i};`.repeat(i % 97 === 0 ? 300 : i % 9)),
  );
}

async function using(
  opening: Promise<Tango>,
  body: (tango: Tango) => Promise<void>,
): Promise<void> {
  const tango = await opening;
  try {
    await within(DEADLINE_MS, 'the test', body(tango));
  } finally {
    await tango.close();
  }
}

/** Checks that the entries at `positions` are the first payloads of payloadsOf(), in order. */
function checkEntries(log: SharedLog, positions: readonly number[]): void {
  for (const [i, payload] of payloadsOf(positions.length).entries()) {
    const entry = log.readSync(positions[i]);
    assert.ok(entry.kind === 'data' && payload.equals(entry.payload), `payload ${i}`);
    assert.ok(i === 0 || positions[i] > positions[i - 1]);
  }
}

async function appendsCopiesInOrder({ log }: Tango): Promise<void> {
  const payloads = payloadsOf(1300);
  const appended = log.appendMany(payloads, { streams: [7, 8] });
  for (const payload of payloads.splice(0)) payload.fill(0);
  const positions = await appended;
  assert.is(positions.length, 1300);
  checkEntries(log, positions);
  const cursor = log.stream(8);
  await cursor.sync();
  const played: number[] = [];
  cursor.playSync(({ position }) => played.push(position));
  assert.equal(played, positions);
  assert.equal(await log.appendMany([]), []);
}

const LOGS: Record<string, OpenOptions> = {
  direct: {},
  mailbox: { link: 'mailbox' },
  'direct, two chains': { storageUnits: 4, replicas: 2 },
  'mailbox, two chains': { link: 'mailbox', storageUnits: 4, replicas: 2 },
  'mailbox, on disk': { link: 'mailbox', directory: join(folder, 'disk') },
  'shared store': { directory: join(folder, 'shared'), processes: true },
};

for (const [name, options] of Object.entries(LOGS)) {
  appendMany(`appends copies of the payloads in order: ${name}`, () =>
    using(open(options), async (tango) => {
      await appendsCopiesInOrder(tango);
      const positions = tango.log.appendManySync(payloadsOf(1100));
      assert.is(positions.length, 1100);
      checkEntries(tango.log, positions);
    }),
  );
}

appendMany('appends copies of the payloads in order: cluster', async () => {
  const cluster = new MemoryCluster({ random: new Random(1), lossRate: 0, timeoutMs: DEADLINE_MS });
  await using(openInThread(Tango, {}, await cluster.open()), appendsCopiesInOrder);
});

for (const link of ['direct', 'mailbox'] as const) {
  appendMany(`reports the prefix that fits in a full log: ${link}`, () =>
    using(open({ link, logBytes: 2 ** 18, entryBytesMax: 4096 }), async ({ log }) => {
      const empty = new Uint8Array(0);
      const invalid = await errorOf(log.appendMany([empty, new Uint8Array(4097)]));
      assert.equal([invalid.code, invalid.index, log.tailSync()], ['ERR_ENTRY_TOO_LARGE', 1, 0]);
      assert.is((await errorOf(log.appendMany(empty as never))).code, 'ERR_INVALID_ARGUMENT');
      const { code, index, positions = [] } = await errorOf(log.appendMany(payloadsOf(9000)));
      assert.equal([code, index], ['ERR_LOG_FULL', positions.length]);
      // The log may also contain junk, because the positions of a writer that stalls are filled.
      const stored: number[] = [];
      for await (const { position } of log.entries()) stored.push(position);
      assert.equal(stored, positions);
      assert.ok(positions.length > 1000);
      checkEntries(log, positions);
    }),
  );

  appendMany(`stops when aborted, and completes before close() does: ${link}`, async () => {
    const tango = await open({ link });
    const controller = new AbortController();
    const aborted = tango.log.appendMany(payloadsOf(5000), { signal: controller.signal });
    controller.abort();
    assert.is((await errorOf(aborted)).code, 'ERR_ABORTED');
    const appended = tango.log.appendMany(payloadsOf(3000));
    await tango.close();
    const positions = await within(DEADLINE_MS, 'the appends', appended);
    assert.ok(positions.length === 3000 && positions[2999] < 7000);
  });
}

appendMany.run();
