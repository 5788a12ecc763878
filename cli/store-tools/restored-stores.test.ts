/** A store from a backup or an export issues nothing that its source may have issued. */
import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { mock } from 'node:test';
import { MARGIN } from '../../common/position-line.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { restore } from '../../runtime/store/incremental/restore.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { OpenedLogs } from '../../tango-objects/testing/support/opened-logs.ts';
import { backUpStore } from './backup-store.ts';
import { importStore } from './import-store.ts';
import { run } from './testing/run-command.ts';
import { vacuumStore } from './vacuum-store.ts';

const DAY_MS = 86_400_000;
const logs = new OpenedLogs();
const test = logs.suite('restored stores');
test.after.each(() => mock.restoreAll());

const newDirectory = (): string => join(temporaryDirectory(), 'store');

/** Each function copies the log, and resolves to a function that makes a store of the copy. */
const COPIES: Record<
  string,
  (tango: Tango, directory: string) => Promise<(to: string) => Promise<unknown>>
> = {
  async 'a full backup'(tango) {
    const backup = newDirectory();
    await tango.backup(backup);
    return (to) => backUpStore(backup, to);
  },
  async 'an incremental backup'(tango) {
    const backup = temporaryDirectory();
    await tango.backup(backup, { incremental: true });
    return (to) => restore(backup, to);
  },
  async 'an export'(tango) {
    const lines = await text(Readable.from(tango.export()));
    return (to) => importStore(to, Readable.from([Buffer.from(lines)]));
  },
  async 'a backup without history'(tango) {
    const backup = newDirectory();
    await tango.backup(backup, { history: false });
    return (to) => backUpStore(backup, to);
  },
  async 'a vacuumed backup by the command'(tango, directory) {
    const backup = newDirectory();
    await tango.flush();
    await backUpStore(directory, backup);
    await vacuumStore(backup);
    return async (to) => {
      await using reader = await open({ directory: backup, readOnly: true });
      await reader.backup(to);
    };
  },
};

/** Makes a change, and returns the numbers that the log has issued for it. */
async function issue(tango: Tango): Promise<Record<'position' | 'version' | 'token', number>> {
  const map = await tango.map('map');
  await using hold = await (await tango.lock('lock')).acquire();
  const position = await tango.sync();
  await map.set('key', position);
  return { position, version: map.versionOf('key')!, token: hold.token };
}

async function changesFrom(
  tango: Tango,
  from: number | { position: number; index: number },
  objects = ['map'],
) {
  return Array.fromAsync(tango.changes({ objects, from, to: await tango.sync() }));
}

function advanceClock(ms: number): void {
  const now = Date.now;
  mock.method(Date, 'now', () => now() + ms);
}

for (const [name, copy] of Object.entries(COPIES))
  (name === 'an export' ? test : inLongRun(test))(
    `a store from ${name} continues above its source`,
    async () => {
      let directory = newDirectory();
      let source = await logs.openWithThreads({ directory });
      // In later rounds, the source is itself a restored store.
      for (let round = 0; round < 2; round++) {
        await issue(source);
        await source.map('idle');
        const makeStore = await copy(source, directory);
        await issue(source);
        const lost = await issue(source);
        await source.close();
        await makeStore((directory = newDirectory()));
        source = await logs.openWithThreads({ directory });
        const imported = (await source.map('map')).versionOf('key')!;
        ok(name !== 'an export' || imported > lost.version);
        const next = await issue(source);
        for (const what of ['position', 'version', 'token'] as const)
          ok(next[what] > lost[what], `${what}: ${next[what]} follows ${lost[what]}`);
        await rejects(changesFrom(source, lost.position), { code: 'ERR_TRIMMED' });
        await rejects(source.at(lost.position), { code: 'ERR_TRIMMED' });
        equal((await changesFrom(source, next.position)).length, 1);
        const again = newDirectory();
        advanceClock(1000);
        await makeStore(again);
        ok(
          (await issue(await logs.openWithThreads({ directory: again }))).token > next.token + 1e6,
        );
        if (round === 1) continue;
        await source.vacuum();
        await rejects(changesFrom(source, lost.position, ['idle']), { code: 'ERR_TRIMMED' });
      }
    },
  );

test('the history before the skipped positions stays readable, and can be copied and trimmed', async () => {
  const [directory, backups] = [newDirectory(), temporaryDirectory()];
  const source = await logs.openWithThreads();
  const raw = [
    await source.log.append(Buffer.from('a'), { streams: [7] }),
    await source.log.append(Buffer.from('b')),
  ];
  const ledgers = await source.ledgers('ledgers');
  const ledger = await ledgers.create();
  await ledgers.append(ledger, Buffer.from('entry'));
  const held = await (await source.lock('held')).acquire();
  const first = await issue(source);
  const end = await source.backup(directory);
  const restored = await logs.openWithThreads({ directory });
  await restored.backup(backups, { incremental: true });
  await issue(restored);
  const last = await restored.log.append(Buffer.from('c'), { streams: [7] });
  await restored.log.trim(raw[1]);
  await restored.backup(backups, { incremental: true });
  const check = async (tango: Tango): Promise<void> => {
    const positions = async (options: object) =>
      (await Array.fromAsync(tango.log.entries(options))).map(({ position }) => position);
    deepEqual(await positions({ streams: [7] }), [raw[0], last]);
    deepEqual(
      (await positions({})).filter((at) => [...raw, last].includes(at)),
      [raw[0], last],
    );
    equal((await changesFrom(tango, 0)).length, 2);
    equal((await changesFrom(tango, end)).length, 1);
    await rejects(changesFrom(tango, { position: end, index: 1 }), { code: 'ERR_TRIMMED' });
    await rejects(positions({ from: end + 1 }), { code: 'ERR_TRIMMED' });
    throws(() => tango.log.stream(7, end + 1), { code: 'ERR_TRIMMED' });
    equal((await (await tango.at(end)).map('map')).get('key'), first.position);
    equal(Buffer.from((await tango.ledgers('ledgers')).read(ledger)[0]).toString(), 'entry');
  };
  await check(restored);
  ok((await (await restored.lock('held')).acquire()).token > held.token + MARGIN / 2);
  await restored.close();
  const copies = [newDirectory(), newDirectory(), newDirectory()];
  await restore(backups, copies[0]);
  await backUpStore(directory, copies[1]);
  equal((await run('recover', directory, copies[2])).code, 0);
  for (const command of ['verify', 'inspect']) equal((await run(command, directory)).code, 0);
  const options: OpenOptions[] = [
    {},
    { processes: true },
    { cacheBytes: 8 << 20, entryBytesMax: 1 << 18 },
  ];
  for (const [i, copy] of copies.entries()) {
    const tango = await logs.openWithThreads({ directory: copy, ...options[i] });
    await check(tango);
    await tango.forget(await tango.checkpoint());
    await tango.close();
  }
});

inLongRun(test)(
  'the distance grows with the age of the backup, until it is opened for writing',
  async () => {
    const [backup, copy] = [newDirectory(), newDirectory()];
    const source = await logs.openWithThreads();
    await issue(source);
    const end = await source.backup(backup);
    const tailOf = async (options: OpenOptions): Promise<number> => {
      await using tango = await open(options);
      return await tango.sync();
    };
    equal(await tailOf({ directory: backup, readOnly: true }), end);
    advanceClock(DAY_MS);
    await backUpStore(backup, copy);
    const tail = await tailOf({ directory: copy });
    ok(tail > end + 4000 * DAY_MS && tail < 2 * 4000 * DAY_MS, `tail=${tail}`);
    advanceClock(DAY_MS);
    ok((await tailOf({ directory: copy })) < tail + 1000);
    ok((await tailOf({ directory: backup })) > tail + 4000 * DAY_MS - 1000);
  },
);

inLongRun(test)('an import continues above a source that is ahead of the clock', async () => {
  let directory = newDirectory();
  let tango = await logs.openWithThreads({ directory });
  for (const name of ['an export', 'a full backup', 'an export', 'an export']) {
    const makeStore = await COPIES[name](tango, directory);
    const lost = await issue(tango);
    await tango.close();
    await makeStore((directory = newDirectory()));
    tango = await logs.openWithThreads({ directory });
    const next = await issue(tango);
    ok(next.position > lost.position && next.token > lost.token, name);
  }
});

test.run();
