/** Tests the option `cacheBytes` with threads and processes that block, freeze, die or lack space. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { lowestTablePin } from '../../../runtime/log/trims.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import * as fixture from '../support/file-tables.ts';
import { viewsOf } from '../support/opened-logs.ts';
import { moduleUrl, Peer } from './peer.ts';
import { failureOf, SharedDirectory } from './shared-directory.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const shared = new SharedDirectory();
const test = shared.suite('tables in the file, in threads and processes');
const { cacheBytes, check, fill, filled, itemsOf, textOf } = fixture;
const FIXTURE = moduleUrl('support/file-tables');

function callIn(peer: Peer, name: 'check' | 'fill', round: number): Promise<void> {
  return peer.run(
    async ({ tango, load }, url, name, round) =>
      (await load<typeof fixture>(url))[name](tango, round),
    FIXTURE,
    name,
    round,
  );
}

/** Makes the peer block with an open iterator until `path` is deleted. It then reports three results. */
async function blockWithIterator(peer: Peer, path: string): Promise<void> {
  peer.start(
    async ({ tango, load, report, blockOn, codeOf }, url, path) => {
      const map = await (await load<typeof fixture>(url)).itemsOf(tango);
      const iterator = map.values();
      blockOn(path);
      report([map.setIfAbsentSync(300, ''), map.get(500), await codeOf(() => [...iterator])]);
    },
    FIXTURE,
    path,
  );
  await until('the peer blocks', () => existsSync(path));
}

test('a blocked thread loses its table to a vacuum, and continues on the new table', async () => {
  const tango = await shared.open({ directory: await filled(), processes: false, cacheBytes });
  const [peer, path] = [await shared.logs.attachThread(tango), join(shared.folder, 'blocked')];
  await blockWithIterator(peer, path);
  await fill(tango, 1);
  await tango.vacuum();
  rmSync(path);
  deepEqual(await peer.reported(), [false, textOf(500, 1), 'ERR_TRIMMED']);
  await callIn(peer, 'check', 1);
});

test('a frozen process loses its table to a vacuum, and continues on the new table', async () => {
  const [tango, peer] = await shared.openBoth({
    directory: await filled(undefined, shared.directory),
    cacheBytes,
    sessionTimeoutMs: 500,
  });
  const path = join(shared.folder, 'blocked');
  await blockWithIterator(peer, path);
  await shared.stopOutsideWrite(peer);
  await fill(tango, 1);
  await tango.vacuum();
  rmSync(path);
  peer.resume();
  deepEqual(await peer.reported(), [false, textOf(500, 1), 'ERR_TRIMMED']);
  await callIn(peer, 'check', 1);
});

test('the pin of a terminated thread does not count', async () => {
  const tango = await shared.open({ directory: await filled(), processes: false, cacheBytes });
  const peer = await shared.logs.attachThread(tango);
  await callIn(peer, 'check', 0);
  const pin = () => lowestTablePin(viewsOf(tango).client.memory, false);
  ok(pin() < Infinity);
  await peer.kill();
  await until('the pin is ignored', () => pin() === Infinity);
});

test('loops of only Sync calls move to new tables, so that the log is trimmed', async () => {
  const options = { processes: false, cacheBytes, historyBytes: 0, durability: 'later' } as const;
  const tango = await shared.open({ directory: await filled(), ...options });
  const peers = await Promise.all([0, 1].map(() => shared.logs.attachThread(tango)));
  // Each thread continues until the log has been trimmed past three of its tables.
  const loop = (peer: Peer, thread: number) =>
    peer.run(
      async ({ tango, load }, url, thread) => {
        const { itemsOf, tableViewOf, textOf } = await load<typeof fixture>(url);
        const [map, view] = [await itemsOf(tango), tableViewOf(tango)];
        let [count, file] = [0, view.file!];
        for (let trimmed = 0; trimmed < 3; count++) {
          const key = 300 + 2 * (count % 150) + thread;
          const before = textOf(key, Math.max(0, count - 150));
          if (thread === 0) map.setSync(key, textOf(key, count));
          else map.updateSync(key, (text) => (text === before ? textOf(key, count) : 'wrong'));
          if (file.isLost && file !== view.file) [file, trimmed] = [view.file!, trimmed + 1];
        }
        return count;
      },
      FIXTURE,
      thread,
    );
  const counts = await Promise.all(peers.map(loop));
  const map = await itemsOf(tango);
  for (const [thread, end] of counts.entries()) {
    for (let count = Math.max(0, end - 150); count < end; count++) {
      const key = 300 + 2 * (count % 150) + thread;
      equal(map.get(key), textOf(key, count));
    }
  }
});

test('processes with and without the option share a store, which survives their kill', async () => {
  const peers = await Promise.all([shared.openPeer({ cacheBytes }), shared.openPeer()]);
  for (const [round, writer] of [peers[1], ...peers].entries()) {
    await callIn(writer, 'fill', round);
    await writer.run(({ tango }) => tango.vacuum());
    for (const peer of peers) await callIn(peer, 'check', round);
  }
  const usesCache = (peer: Peer) => peer.run(({ tango }) => tango.stats().all.cacheMisses > 0);
  deepEqual(await Promise.all(peers.map(usesCache)), [true, false]);
  await callIn(peers[0], 'fill', 3);
  await Promise.all(peers.map((peer) => peer.kill()));
  await check(await shared.open({ cacheBytes }), 3);
});

for (const processes of [false, true]) {
  test(`a map is readable on a full disk, and writable after a drop, processes=${processes}`, async () => {
    const options = { directory: await filled(), processes, cacheBytes };
    const peer = await shared.add(Peer.inProcess(16 * 1024)).open(options);
    await callIn(peer, 'check', 0);
    const filling = peer.run(async ({ tango }) => {
      const other = await tango.map('other');
      for (let n = 0; ; n++) await other.set(n, 'x'.repeat(60_000));
    });
    match(await failureOf(filling), /^ERR_DISK_FULL/);
    await callIn(peer, 'check', 0);
    await peer.run(({ tango }) => tango.drop('other').then(() => tango.checkpoint()));
    await callIn(peer, 'fill', 1);
    await peer.closeLog();
    await check(await shared.open(options), 1);
  });
}

test.run();
