/** Tests what `tango.vacuum()` removes, waits for and refuses. cli/store-tools/ vacuums filled stores. */

import { rejects } from 'node:assert';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 16 * 2 ** 20, entryBytesMax: 64 * 1024 });
const test = logs.suite('vacuum rules');
const SECRET = 'SECRET';

const fileOf = (): Buffer => readFileSync(join(logs.directory, 'log'));

test('erases a value from the segment that is being written', async () => {
  const tango = await logs.openWithThreads({ directory: logs.directory });
  const map = await tango.map('map');
  for (const value of [SECRET, 'public']) await map.set(1, value);
  await tango.vacuum();
  assert.equal([map.get(1), fileOf().includes(SECRET)], ['public', false]);
});

test('writes no checkpoint while an old position is held, and then gives up', async () => {
  const tango = await logs.openWithThreads({ directory: logs.directory });
  await (await tango.map('map')).set(1, 1);
  const { holds, client } = viewsOf(tango);
  holds.hold(0);
  await rejects(tango.vacuum(), { code: 'ERR_TIMEOUT' });
  assert.is(client.memory.counters.sumOf('checkpoints'), 0);
  const vacuumed = tango.vacuum();
  holds.release(0);
  await vacuumed;
});

test('refuses to remove entries from log.append', async () => {
  const tango = await logs.openWithThreads({ directory: logs.directory, compaction: false });
  await tango.map('map');
  const position = await tango.log.append(Uint8Array.of(7));
  await rejects(tango.vacuum(), { code: 'ERR_UNSUPPORTED' });
  assert.ok(await tango.log.read(position));
  await tango.forget(await tango.checkpoint());
  assert.equal(await tango.vacuum(), { skipped: [] });
});

test('trims a log in memory, accepts an empty store, and rejects after close()', async () => {
  await (await logs.openWithThreads({ directory: logs.directory })).vacuum();
  const tango = await logs.open();
  await (await tango.map('map')).set(1, SECRET);
  const position = await tango.checkpoint();
  await tango.vacuum();
  await rejects(tango.at(position), { code: 'ERR_TRIMMED' });
  await tango.close();
  await rejects(tango.vacuum(), { code: 'ERR_CLOSED' });
});

test.run();
