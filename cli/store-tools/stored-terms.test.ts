/** The tools preserve what a store records about its data, and a vacuum erases unused names. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf, errorOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { Peer } from '../../tango-objects/testing/processes/peer.ts';
import { OpenedLogs, viewsOf } from '../../tango-objects/testing/support/opened-logs.ts';
import { exportStore } from './export-store.ts';
import { importStore } from './import-store.ts';
import { CLI } from './testing/run-command.ts';
import { vacuumStore } from './vacuum-store.ts';

const codec = {
  encode: (text: string) => Buffer.from(text),
  decode: (bytes: Uint8Array) => Buffer.from(bytes).toString(),
};
const addUsers = (): void => {};

const logs = new OpenedLogs();
const test = logs.suite('what a store records');

async function fill(tango: Tango): Promise<void> {
  await tango.upgrade({ addUsers });
  await (await tango.map('users', { codec })).set(1, 'ann');
  await tango.map('empty', { codec });
}

async function newStore(options: object): Promise<string> {
  const directory = temporaryDirectory();
  await using tango = await open({ directory, ...options });
  await fill(tango);
  return directory;
}

async function expectRecords(directory: string, options: object): Promise<void> {
  await using tango = await open({ directory });
  assert.equal(viewsOf(tango).directory.options, options);
  for (const name of ['users', 'empty'])
    assert.is(await codeOf(() => tango.map(name)), 'ERR_TYPE_MISMATCH');
  assert.is((await tango.map('users', { codec })).get(1), 'ann');
  assert.is(await codeOf(() => tango.upgrade({ other: addUsers })), 'ERR_INVALID_ARGUMENT');
}

async function imported(text: string): Promise<string> {
  const directory = temporaryDirectory();
  await importStore(directory, Readable.from([Buffer.from(text)]));
  return directory;
}

for (const options of [{}, { historyBytes: Infinity }, { compaction: false }]) {
  const name = Object.keys(options)[0] ?? 'no option';
  inLongRun(test)(
    `a vacuum and both kinds of export preserve the records, with ${name}`,
    async () => {
      const directory = await newStore(options);
      await vacuumStore(directory);
      await expectRecords(directory, options);
      let [ofStore, ofMemory] = ['', ''];
      await exportStore(directory, async (more) => void (ofStore += more));
      const inMemory = await logs.openWithThreads(options);
      await fill(inMemory);
      for await (const line of inMemory.export()) ofMemory += line;
      assert.is(ofMemory, ofStore);
      await expectRecords(await imported(ofStore), options);
    },
  );
}

inLongRun(test)('an import rejects invalid records', async () => {
  const map = '{"object":"m","class":"map"';
  for (const [text, message] of [
    ['{"tangolog":2,"historyBytes":-1}', /"historyBytes" must be/],
    ['{"tangolog":2,"compaction":"no"}', /"compaction" must be false/],
    ['{"object":"s","class":"set","codec":true}', /only a map/],
    [`${map},"codec":1}`, /"codec" must be true/],
    [`${map},"codec":true}\n${map},"key":1,"value":1}`, /line 2: "codec" must be the same/],
  ] as const)
    assert.match((await errorOf(imported(`${text}\n`))).message, message);
});

inLongRun(test)(
  'the commands work on a map with a codec, and store no options of their own',
  async () => {
    for (const options of [{}, { historyBytes: 1e9 }]) {
      const directory = await newStore(options);
      const [recovered, fresh] = [temporaryDirectory(), temporaryDirectory()];
      const succeeds = (args: string[], input = ''): string =>
        execFileSync(process.execPath, [CLI, ...args], {
          input,
          encoding: 'utf8',
          stdio: 'pipe',
          timeout: 60_000,
        });
      assert.match(succeeds(['export', directory, '--map', 'users']), btoa('ann'));
      succeeds(['shell', directory], "await (await tango.counter('c')).add(1)\n");
      for (const to of [directory, fresh])
        succeeds(['import', to, '--map', 'new', '--key', 'id'], '{"id":1}\n');
      const report = succeeds(['inspect', directory]);
      assert.match(report, /1 step completed .*"addUsers"[^$]*users +map with a codec/);
      assert.is(/^options +historyBytes \d/m.test(report), 'historyBytes' in options);
      succeeds(['verify', directory]);
      succeeds(['recover', directory, recovered]);
      const copy = temporaryDirectory();
      succeeds(['import', copy], succeeds(['export', directory]));
      for (const store of [directory, recovered, copy]) await expectRecords(store, options);
      await using tango = await open({ directory: fresh });
      assert.equal(viewsOf(tango).directory.options, {});
    }
  },
);

/** Leaves the word "secret" only in names that are no longer in use. Resolves to a token of the lock. */
async function useNames(tango: Tango): Promise<number> {
  await tango.map('secret dropped');
  await tango.drop('secret dropped');
  await (await tango.counter('secret renamed')).add(1);
  await tango.rename('secret renamed', 'visits');
  const lock = await tango.lock('secret lock');
  await (await lock.acquire()).release();
  await using hold = await lock.acquire();
  return hold.token;
}

const hasSecret = (directory: string) => readFileSync(join(directory, 'log')).includes('secret');

for (const processes of [false, true]) {
  const define = processes ? inLongRun(test) : test;
  define(
    `a vacuum erases unused names, and tokens still increase, with processes: ${processes}`,
    async () => {
      const options = { directory: logs.directory, processes };
      const tango = await logs.openWithThreads(options);
      const other = processes ? await logs.openWithThreads(options) : await logs.attach(tango);
      const token = await useNames(other);
      const held = await (await other.lock('held')).acquire();
      const backup = temporaryDirectory();
      await tango.backup(backup, { history: false });
      assert.equal([hasSecret(logs.directory), hasSecret(backup)], [true, false]);
      await tango.vacuum();
      assert.not(hasSecret(logs.directory));
      assert.ok(held.isHeld);
      assert.ok((await (await other.lock('secret lock')).acquire()).token > token);
      assert.is((await other.counter('visits')).value, 1);
    },
  );
}

inLongRun(test)(
  'a vacuum lets an advancing feed report the changes of a dropped object',
  async () => {
    const tango = await logs.openWithThreads({ directory: logs.directory });
    const map = await tango.map('secret');
    for (let i = 0; i < 20; i++) await map.set(i, i);
    await tango.drop('secret');
    let [count, vacuumed] = [0, undefined as Promise<unknown> | undefined];
    for await (const _change of tango.changes({ from: 0, to: await tango.sync(), drops: true })) {
      vacuumed ??= tango.vacuum();
      await tango.flush();
      count++;
    }
    await vacuumed;
    assert.is(count, 21);
    assert.not(hasSecret(logs.directory));
  },
);

inLongRun(test)('a vacuum erases the names of the locks of a killed process', async () => {
  const peer = logs.addPeer(Peer.inProcess());
  await peer.open({ directory: logs.directory });
  await peer.run(async ({ tango }) => {
    const names = Array.from({ length: 300 }, (_, i) => `secret ${i}`);
    await Promise.all(names.map(async (name) => (await tango.lock(name)).acquire()));
  });
  await peer.kill();
  await vacuumStore(logs.directory);
  assert.not(hasSecret(logs.directory));
});

test.run();
