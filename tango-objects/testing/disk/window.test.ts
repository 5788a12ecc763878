/**
 * An on-disk log holds only its newest part, the window, in memory. Older entries are read from the store's
 * file.
 */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { STORE_NAME } from '../../../runtime/store/files/file-system.ts';
import { BatchReader } from '../../../runtime/store/format/batch.ts';
import { segmentOffset } from '../../../runtime/store/format/segments.ts';
import { readHeader } from '../../../runtime/store/format/store-shape.ts';
import { amount, IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { moduleUrl } from '../processes/peer.ts';
import { LINKS, OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import {
  assertBytes,
  bytesOf,
  checkHistory,
  positionsOf,
  STREAM,
  writeHistory,
} from './window-history.ts';

const MIB = 2 ** 20;
/** The window holds 2 to 4 MiB. These steps write 11 MiB of history, or 70 MiB in a long run. */
const STEPS = amount('STEPS', { short: 240, long: 1500 });
/** The number of steps that fills more than the window and more than two segments. */
const WINDOW_STEPS = 110;

const logs = new OpenedLogs({ durability: 'later' });
const window = logs.suite('the memory window of a store');

function openStore(options: OpenOptions = {}): Promise<Tango> {
  return logs.openWithThreads({ directory: join(logs.directory, 'store'), ...options });
}

async function reopen(tango: Tango, options?: OpenOptions): Promise<Tango> {
  await tango.close();
  return openStore(options);
}

function assertEvicted(tango: Tango, position: number): void {
  assert.ok(viewsOf(tango).client.isEvicted(position), `position ${position} is only in the file`);
}

function storeFile(): string {
  return join(logs.directory, 'store', STORE_NAME);
}

/** Flips a byte in the last value with that label, and returns its offset in the file. */
function damage(label: string): number {
  const bytes = readFileSync(storeFile());
  const offset = bytes.lastIndexOf(`<${label}>`);
  assert.ok(offset > 0, `${label} is in the file`);
  bytes[offset] ^= 1;
  writeFileSync(storeFile(), bytes);
  return offset;
}

/**
 * Asserts an ERR_CORRUPT error that names the file and the start of the batch or page that contains
 * `offset`.
 */
async function assertCorrupt(call: Promise<unknown>, offset: number): Promise<void> {
  const error = await errorOf(call);
  assert.is(error.code, 'ERR_CORRUPT');
  const named = Number(/file=\S*log, offset=(\d+)/.exec(error.message)?.[1]);
  assert.ok(named <= offset && offset - named < 2 * MIB, `${error.message}; damaged at ${offset}`);
}

for (const link of LINKS) {
  window(`${link}: old history is readable here, in a worker and after a reopen`, async () => {
    const tango = await openStore({ link });
    const steps = await writeHistory(tango, STEPS);
    assertEvicted(tango, steps[STEPS / 3]);
    await checkHistory(tango, steps);
    await (await logs.attachThread(tango, { link })).run(
      async ({ tango, load }, url, steps) =>
        (await load<{ checkHistory: typeof checkHistory }>(url)).checkHistory(tango, steps),
      moduleUrl('disk/window-history'),
      steps,
    );
    const reopened = await reopen(tango, { link });
    await checkHistory(reopened, await writeHistory(reopened, 10, steps));
  });

  window(`${link}: old history is readable after kills and reconfigurations`, async () => {
    let tango = await openStore({ link, spareUnits: 6 });
    const steps = await writeHistory(tango, STEPS / 2);
    const events = [
      () => tango.log.reconfigure({ remove: 0 }),
      () => tango.log.reconfigure({ add: 2, sequencer: 'replace' }),
      () => tango.kill('sequencer'),
      () => tango.kill('journal'),
    ];
    for (const event of events) {
      await event();
      await checkHistory(tango, IS_LONG ? await writeHistory(tango, WINDOW_STEPS, steps) : steps);
      await writeHistory(tango, 10, steps);
    }
    tango = await reopen(tango, { link });
    await checkHistory(tango, steps);
  });
}

window('a backup includes the old history', async () => {
  const tango = await openStore();
  const steps = await writeHistory(tango, STEPS);
  const directory = join(logs.directory, 'backup');
  await tango.backup(directory);
  await checkHistory(await openStore({ directory }), steps);
});

window('log.trim of an evicted position takes effect and survives a reopen', async () => {
  let tango = await openStore();
  const steps = await writeHistory(tango, 2 * WINDOW_STEPS);
  const trimmed = steps[3];
  const check = async (): Promise<void> => {
    const left = steps.filter((position) => position !== trimmed);
    assert.is((await tango.log.read(trimmed)).kind, 'trimmed');
    assert.equal(await positionsOf(tango), left);
    assert.equal(await positionsOf(tango, [STREAM]), left);
  };
  assertEvicted(tango, trimmed);
  assert.is((await tango.log.read(trimmed)).kind, 'data');
  await tango.log.trim(trimmed);
  await check();
  tango = await reopen(tango);
  await check();
  // Push the trim's own record out of the window.
  await writeHistory(tango, WINDOW_STEPS, steps);
  tango = await reopen(tango);
  await check();
});

window("a map with values: 'log' may be larger than the window", async () => {
  const options = { historyBytes: 0 };
  let tango = await openStore(options);
  const openMap = () => tango.map<number, Uint8Array>('values', { values: 'log' });
  const check = async (): Promise<void> => {
    const map = await openMap();
    assert.is(map.size, 2 * STEPS);
    for (const [key, value] of map) assertBytes(value, `${key % 2 ? 'second' : 'first'} ${key}`);
  };
  const map = await openMap();
  for (let key = 0; key < 2 * STEPS; key++)
    await map.set(key, new Uint8Array(bytesOf(`first ${key}`)));
  for (let key = 1; key < 2 * STEPS; key += 2)
    await map.set(key, new Uint8Array(bytesOf(`second ${key}`)));
  await check();
  await tango.checkpoint();
  await check();
  tango = await reopen(tango, options);
  await check();
});

window('damage in old history is reported when it is read, and can be trimmed away', async () => {
  let tango = await openStore();
  const steps = await writeHistory(tango, STEPS);
  await tango.checkpoint();
  await tango.close();
  const offset = damage('value 60');
  tango = await openStore();
  assertBytes((await tango.register<Uint8Array>('value')).get(), `value ${STEPS - 1}`);
  await assertCorrupt(
    tango.at(steps[60]).then((at) => at.register('value')),
    offset,
  );
  await assertCorrupt(positionsOf(tango), offset);
  assert.is((await tango.log.read(steps[STEPS / 2])).kind, 'data');
  await assertCorrupt(tango.backup(join(logs.directory, 'backup')), offset);
  const lines = [];
  for await (const line of tango.export()) lines.push(line);
  assert.ok(lines.some((line) => line.includes('"value"')));

  tango = await reopen(tango, { historyBytes: MIB });
  await writeHistory(tango, WINDOW_STEPS, steps);
  await tango.checkpoint();
  // No automatic trim passes the entries from log.append.
  await tango.forget(steps[steps.length - 1]);
  assert.is((await tango.log.read(steps[60] - 1)).kind, 'trimmed');
  tango = await reopen(tango);
  assert.is((await positionsOf(tango)).at(-1), steps.at(-1));
});

window('a damaged checkpoint record affects only the history that depends on it', async () => {
  let tango = await openStore();
  const steps: number[] = [];
  for (let round = 0; round < 6; round++) {
    await writeHistory(tango, 50, steps);
    await (await tango.counter('rounds')).add(1);
    await tango.checkpoint();
  }
  await tango.close();
  // Without its first header the whole segment is lost. It holds the third checkpoint.
  const bytes = readFileSync(storeFile());
  const start = segmentOffset(0, 0);
  const offset = bytes.indexOf('<entry 149>');
  bytes[offset - ((offset - start) % (2 * MIB)) + 20] ^= 0xff;
  writeFileSync(storeFile(), bytes);
  tango = await openStore();
  for (const i of [10, 70, 220, 280]) {
    const snapshot = await tango.at(steps[i]);
    assertBytes((await snapshot.register<Uint8Array>('value')).get(), `value ${i}`);
    assert.is((await snapshot.counter('rounds')).value, Math.floor(i / 50));
    let count = 0;
    for await (const _ of tango.changes({ from: steps[i], to: steps[i + 5] })) count++;
    assert.is(count, 5);
  }
  assert.is((await tango.at(steps[151]).catch((error) => error)).code, 'ERR_CORRUPT');
});

window('a reopened store notices that the data of its last checkpoint was removed', async () => {
  let tango = await openStore({ compaction: false });
  const map = await tango.map<number, Uint8Array>('large');
  for (let key = 0; key < 250; key++) await map.set(key, new Uint8Array(bytesOf('value')));
  const covered = await tango.checkpoint();
  await map.clear();
  tango = await reopen(tango, { historyBytes: 0 });
  await tango.map('large');
  await until(
    'the checkpoint is trimmed',
    async () => (await tango.log.read(covered)).kind === 'trimmed',
  );
});

window('logBytes: null leaves the remembered limit in place', async () => {
  const tango = await reopen(await openStore({ logBytes: 8 * MIB }), { logBytes: null as never });
  assert.is(viewsOf(tango).client.memory.usage.limit(), 8 * MIB);
});

window('log.trimPrefix removes damaged application entries', async () => {
  const options = { compaction: false };
  let tango = await openStore(options);
  const positions = [];
  for (let i = 0; i < 3 * WINDOW_STEPS; i++)
    positions.push(await tango.log.append(bytesOf(`entry ${i}`)));
  await tango.close();
  const offset = damage('entry 20');
  // This also shows that a log without streams is not scanned from its start.
  tango = await openStore(options);
  await assertCorrupt(tango.log.read(positions[20]), offset);
  await tango.log.trimPrefix(positions[WINDOW_STEPS]);
  const left = [];
  for await (const { position } of tango.log.entries()) left.push(position);
  assert.equal(left, positions.slice(WINDOW_STEPS));
});

window('the window stays small with the largest historyBytes', async () => {
  const tango = await openStore({ historyBytes: Number.MAX_SAFE_INTEGER });
  const steps = await writeHistory(tango, STEPS);
  assertEvicted(tango, steps[STEPS / 4]);
  await checkHistory(tango, steps);
});

window(
  'a store that was rewritten for a larger limit is opened without reading all of it',
  async () => {
    let tango = await openStore({ logBytes: 64 * MIB });
    const steps = await writeHistory(tango, 240);
    tango = await reopen(tango, { logBytes: Number.POSITIVE_INFINITY });
    await checkHistory(tango, steps);
    await tango.close();
    const bytes = readFileSync(storeFile());
    const read = (into: Uint8Array, offset: number): number => bytes.copy(into, 0, offset);
    const { id, backpointers, segmentBytes } = readHeader({ read }, STORE_NAME).shape;
    const batches = new BatchReader(new Uint8Array(bytes), id, backpointers);
    const first = batches.headerAt(segmentOffset(1, segmentBytes), Number.POSITIVE_INFINITY);
    assert.ok(first!.bytes < segmentBytes / 8, 'open() verifies the first batch of every segment');
    assert.ok(first!.hasNoTrims, 'readers need not search for trims');
  },
);

for (const [place, label] of [
  ['in the newest checkpoint', 'state'],
  ['after the newest checkpoint', `value ${WINDOW_STEPS + 5}`],
]) {
  window(`damage ${place} makes open fail, and changes nothing`, async () => {
    const tango = await openStore({ compaction: false });
    await (await tango.register('state')).set(new Uint8Array(bytesOf('state')));
    const steps = await writeHistory(tango, WINDOW_STEPS);
    await tango.checkpoint();
    await writeHistory(tango, WINDOW_STEPS, steps);
    await tango.close();
    const offset = damage(label);
    const before = readFileSync(storeFile());
    for (const compaction of [false, true]) await assertCorrupt(openStore({ compaction }), offset);
    assert.ok(before.equals(readFileSync(storeFile())), 'the file is unchanged');
  });
}

window.run();
