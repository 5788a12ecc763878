/** Automatic trims stop at the first entry from `log.append` (protocol.md#appended-entries). */
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import type { Tango } from '../../tango.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const ENTRY = Buffer.from('order 1 was paid');
const PAGE = Buffer.alloc(20_000, 1);

const logs = new OpenedLogs({ historyBytes: 0 });
const test = logs.suite('appended entries');
const places = new LogLocations();
test.after(() => places.close());

async function churn(tango: Tango): Promise<void> {
  const map = await tango.map('map');
  for (let round = 0; round < 2; round++) {
    await Promise.all(Array.from({ length: 15 }, (_, i) => map.set('page', [PAGE, i])));
    await tango.checkpoint();
  }
}

/** Expects the trims to reach the entry at `position`, and to stop there. */
async function expectStop(tango: Tango, position: number): Promise<void> {
  await churn(tango);
  assert.is((await tango.log.read(position)).kind, 'data');
  assert.is((await tango.log.read(position - 1)).kind, 'trimmed');
}

const APPENDS: Record<string, (tango: Tango) => Promise<number> | number> = {
  append: ({ log }) => log.append(ENTRY),
  appendSync: ({ log }) => log.appendSync(ENTRY, { streams: [7] }),
  appendMany: async ({ log }) => (await log.appendMany([ENTRY, ENTRY]))[0],
};

for (const [name, append] of Object.entries(APPENDS)) {
  inLongRun(test)(`trims stop at the entry of another client's ${name}`, async () => {
    const tango = await logs.openWithThreads();
    await churn(tango);
    await expectStop(tango, await append(await logs.attach(tango)));
  });
}

for (const place of LOCATIONS) {
  const define = atLocation(place, place === 'in memory' ? test : inLongRun(test));
  define(`trims continue after forget() and log.trim() ${place}`, async () => {
    const [tango, other] = await places.twoClients(logs, place);
    await churn(tango);
    const positions: number[] = [];
    for (let i = 0; i < 3; i++) {
      await (await other.map('map')).set('before', i);
      positions.push(await other.log.append(ENTRY));
    }
    await expectStop(tango, positions[0]);
    await tango.forget(positions[0] + 1);
    await expectStop(tango, positions[1]);
    await tango.log.trim(positions[1]);
    await expectStop(tango, positions[2]);
  });
}

test('trims stop at an entry of an earlier run', async () => {
  const first = await logs.openWithThreads({ directory: logs.directory });
  await churn(first);
  const position = await first.log.append(ENTRY);
  await first.close();
  await expectStop(await logs.openWithThreads({ directory: logs.directory }), position);
});

for (const place of ['in memory', 'on disk']) {
  inLongRun(test)(`the errors of a full log name forget, which makes space ${place}`, async () => {
    const tango = await logs.openWithThreads({
      ...(await places.newLog(place)),
      logBytes: 2 ** 20,
    });
    const map = await tango.map('map');
    const position = await tango.log.append(ENTRY);
    const fill = async (): Promise<void> => {
      for (let i = 0; i < 200; i++) await map.set('page', [PAGE, i]);
    };
    const error = await errorOf(fill());
    assert.is(error.code, 'ERR_LOG_FULL');
    assert.match(error.message, new RegExp(`log.append, at position=${position}; .*tango.forget`));
    assert.match((await errorOf(tango.log.append(PAGE))).message, /tango.forget/);
    const { checkpoints } = tango.stats().all;
    await map.delete('page');
    await errorOf(fill());
    assert.is(tango.stats().all.checkpoints, checkpoints, 'a checkpoint would free nothing');
    assert.is((await tango.log.read(position)).kind, 'data');
    await tango.forget(position + 1);
    await fill();
  });
}

test.run();
