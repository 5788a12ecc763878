/** Interrupts a checkpoint that has appended a part of its table, and has yet to read the rest. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Views } from '../../runtime/objects/views.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { until } from '../../shared-memory/testing/within.ts';
import { AdvisoryLock } from '../../shared-memory/view-table.ts';
import { open, type Tango } from '../tango.ts';
import { moduleUrl, Peer } from '../testing/processes/peer.ts';
import {
  cacheBytes,
  check,
  filled,
  flipBit,
  itemsOf,
  KEYS,
  leaveSegment,
  tableViewOf,
  textOf,
} from '../testing/support/file-tables.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import { stalledCheckpoint } from '../testing/support/stalled-checkpoints.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs();
const test = logs.suite('streamed checkpoints');
const testWithLimit = spawnSync('prlimit', ['--version']).status === 0 ? test : test.skip;
/** The checkpoint stalls at this value. It has appended key 100, and has not read key 500 again. */
const MIDDLE = '<300 0>';
/** These keys are changed before the mark, and in the middle of the checkpoint. */
const BEFORE = [101, 501];
const DURING = [100, 500];

const fileOf = (): Buffer => readFileSync(join(logs.directory, 'log'));
const changesOf = (keys: number[]) => keys.map((key) => [key, textOf(key, 1)] as const);

async function storeWith(options: OpenOptions): Promise<OpenOptions> {
  return { directory: await filled(true, logs.directory), compaction: false, ...options };
}

async function change(tango: Tango, keys: number[]): Promise<void> {
  const map = await itemsOf(tango);
  await Promise.all(changesOf(keys).map(([key, text]) => map.set(key, text)));
}

async function stall(tango: Tango): Promise<() => Promise<unknown>> {
  await change(tango, BEFORE);
  const resume = await stalledCheckpoint(tango, MIDDLE);
  await change(tango, DURING);
  return resume;
}

/** Like stall(). The peer saves the result as `resume`, and the map as `map`. */
async function stallIn(peer: Peer): Promise<void> {
  await peer.run(
    async ({ tango, load, saved }, urls, middle, before, during) => {
      const map = await (await load<{ itemsOf: typeof itemsOf }>(urls[0])).itemsOf(tango as never);
      const support = await load<{ stalledCheckpoint: typeof stalledCheckpoint }>(urls[1]);
      saved.map = map;
      for (const [key, text] of before) await map.set(key, text);
      saved.resume = await support.stalledCheckpoint(tango as never, middle);
      for (const [key, text] of during) await map.set(key, text);
    },
    [moduleUrl('support/file-tables'), moduleUrl('support/stalled-checkpoints')],
    MIDDLE,
    changesOf(BEFORE),
    changesOf(DURING),
  );
  ok(fileOf().indexOf('<100 0>') < fileOf().lastIndexOf('<100 0>'), 'the file has some parts');
}

async function checkChanged(tango: Tango): Promise<void> {
  await check(tango, (key) => Number(BEFORE.includes(key) || DURING.includes(key)));
}

/** Without `cacheBytes`, open() also verifies the table that it loads. */
async function checkAfterRestart(): Promise<void> {
  await logs.close();
  await using tango = await open({ directory: logs.directory, compaction: false });
  await checkChanged(tango);
}

function checkErased(): void {
  const file = fileOf();
  deepEqual(
    [...BEFORE, ...DURING].filter((key) => file.includes(`<${key} 0>`)),
    [],
  );
}

for (const [place, settings] of Object.entries({ memory: {}, 'the file': { cacheBytes } })) {
  test(`a killed process loses nothing, with tables in ${place}`, async () => {
    const options = await storeWith(settings);
    const peer = await logs.addPeer(Peer.inProcess()).open(options);
    await stallIn(peer);
    await peer.kill();
    await (await logs.openWithThreads(options)).vacuum();
    checkErased();
    await checkAfterRestart();
  });

  test(`a vacuum erases the parts of a killed thread, with tables in ${place}`, async () => {
    const options = await storeWith(settings);
    const tango = await logs.openWithThreads(options);
    const peer = await logs.attachThread(tango);
    await stallIn(peer);
    await peer.kill();
    await checkChanged(tango);
    await tango.vacuum();
    checkErased();
    await checkAfterRestart();
  });

  test(`a vacuum waits for the checkpoint, with tables in ${place}`, async () => {
    const options = await storeWith(settings);
    const tango = await logs.openWithThreads(options);
    const resume = await stall(tango);
    await Promise.all([tango.vacuum(), tango.flush().then(resume)]);
    checkErased();
    await checkChanged(tango);
    await checkAfterRestart();
  });

  test(`the checkpoint restarts if a vacuum erases its old table in ${place}`, async () => {
    const options = await storeWith(settings);
    const tango = await logs.openWithThreads(options);
    const writer = await logs.attach(tango);
    await itemsOf(writer);
    const { file } = tableViewOf(writer);
    const resume = await stall(writer);
    // Take the checkpoint over, as from a thread that has stalled.
    const { views } = viewsOf(tango).client.memory;
    views.unlock(AdvisoryLock.CHECKPOINT, views.owner(AdvisoryLock.CHECKPOINT));
    const vacuumed = tango.vacuum();
    await until('the old table is erased', () => !fileOf().includes('<500 0>'));
    await Promise.all([vacuumed, resume()]);
    if ('cacheBytes' in settings) equal(file!.failure?.code, 'ERR_TRIMMED');
    await tango.flush();
    checkErased();
    await checkChanged(writer);
    await checkAfterRestart();
  });

  test(`close() completes the checkpoint, with tables in ${place}`, async () => {
    const options = await storeWith(settings);
    const tango = await logs.openWithThreads(options);
    const resume = await stall(tango);
    await Promise.all([tango.close(), resume()]);
    await checkAfterRestart();
  });

  test(`a drop does not affect the checkpoint, with tables in ${place}`, async () => {
    const tango = await logs.openWithThreads(await storeWith(settings));
    const resume = await stall(tango);
    await tango.drop('items');
    const covered = (await resume()) as number;
    await tango.forget(covered);
    await using past = await tango.at(covered);
    const texts = KEYS.map((key) => textOf(key, Number(BEFORE.includes(key))));
    deepEqual([...(await past.map('items')).values()], texts);
  });
}

for (const processes of [false, true]) {
  for (const isFreed of [false, true]) {
    testWithLimit(
      `a full disk loses nothing: processes=${processes}, isFreed=${isFreed}`,
      async () => {
        const options = await storeWith({ cacheBytes, processes });
        const peer = await logs.addPeer(Peer.inProcess(2 ** 20)).open(options);
        const limitTo = (bytes: number) =>
          execFileSync('prlimit', [`--pid=${peer.pid}`, `--fsize=${bytes}:`]);
        await stallIn(peer);
        // Writes beyond this offset fail even in allocated space, as on a copy-on-write file system.
        limitTo(4096);
        const text = await peer.run(async ({ tango, saved, codeOf }) => {
          saved.code = codeOf(saved.resume as () => unknown);
          const { sequencer } = (tango as unknown as { world: Views }).world.client.memory;
          let hasEnded = false;
          void (saved.code as Promise<string>).then(() => (hasEnded = true));
          while (!hasEnded && sequencer.rejectReason() === 0)
            await new Promise((done) => setTimeout(done, 5));
          return (saved.map as Map<number, string>).get(599);
        });
        equal(text, textOf(599));
        if (isFreed) {
          limitTo(2 ** 30);
          const code = await peer.run(({ saved }) => saved.code as Promise<string>);
          ok(code === 'none' || code === 'ERR_DISK_FULL', code);
          await peer.run(async ({ tango, codeOf }) => {
            while ((await codeOf(() => tango.checkpoint())) === 'ERR_DISK_FULL');
            await tango.vacuum();
          });
          checkErased();
        }
        await checkAfterRestart();
      },
    );
  }
}

test('a block that is damaged after the first pass is not copied', async () => {
  const options = await storeWith({ cacheBytes });
  const tango = await logs.openWithThreads(options);
  const other = await leaveSegment(tango);
  const resume = await stall(tango);
  const offset = flipBit(logs.directory, (file) => file.indexOf('<550 0>') + 1);
  await rejects(resume(), { code: 'ERR_CORRUPT' });
  await rejects(tango.checkpoint(), { code: 'ERR_CORRUPT' });
  equal(viewsOf(tango).client.memory.counters.sumOf('checkpoints'), 0);
  equal(await other.update('key', () => 1), 1);
  await tango.close();
  flipBit(logs.directory, () => offset);
  await checkAfterRestart();
});

test.run();
