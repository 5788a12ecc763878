/** Tests the option `cacheBytes` with processes that freeze, die or lack space. */
import { deepEqual, match } from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import * as fixture from '../support/file-tables.ts';
import { blockWithIterator, callIn } from './file-table-peers.ts';
import { Peer } from './peer.ts';
import { failureOf, SharedDirectory } from './shared-directory.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const shared = new SharedDirectory();
const test = shared.suite('tables in the file, in processes');
const { cacheBytes, check, fill, filled, textOf } = fixture;

test('a frozen process loses its table to a vacuum, and continues on the new table', async () => {
  const [tango, peer] = await shared.openBoth({
    directory: await filled(true, shared.directory),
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
