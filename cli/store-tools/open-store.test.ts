/** Tests the store tools on stores that other processes have open. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { extname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type OpenOptions, open } from '../../index.ts';
import { withReadOnlyStore } from '../../runtime/read-only-log.ts';
import { amount, inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { backUpStore } from './backup-store.ts';
import { exportStore } from './export-store.ts';
import { describeStore, inspectStore } from './inspect-store.ts';
import { verifyStore } from './verify-store.ts';

const WRITER = fileURLToPath(
  new URL(`./testing/busy-store-worker${extname(import.meta.url)}`, import.meta.url),
);
const ROUNDS = amount('TOOL_ROUNDS', { short: 1, long: 1 });
const EXIT_MS_MAX = 20_000;
const SIZES = { logBytes: 2 ** 22, entryBytesMax: 4096, storageUnits: 1, replicas: 1 };

let folder: string;

const openStore = suite('store tools on an open store');

openStore.before.each(() => {
  folder = temporaryDirectory();
});

function startWriter(options: OpenOptions) {
  const child = spawn(process.execPath, [WRITER, JSON.stringify(options)], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const writer = { child, acknowledged: 0, exited: once(child, 'exit') };
  createInterface(child.stdout).on('line', (line) => {
    writer.acknowledged = Number(line);
  });
  return writer;
}

/** Exports a store of busy-store-worker.ts, checks that the state is consistent, and returns its step. */
async function exportedStep(directory: string): Promise<number> {
  const lines: string[] = [];
  const exported = await exportStore(directory, async (text) => void lines.push(text));
  assert.equal(exported, { objects: 3, missing: [], historyDamage: undefined });
  const parsed = lines
    .join('')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  const step: number = parsed.find(({ object }) => object === 'step').value;
  const steps = parsed.filter(({ object }) => object === 'steps').map(({ value }) => value[0]);
  assert.equal(
    steps.sort((a, b) => b - a),
    steps.map((_, i) => step - i),
  );
  return step;
}

for (const processes of [false, true]) {
  inLongRun(openStore)(
    `reads a store that is written at full speed: processes=${processes}`,
    async () => {
      const directory = join(folder, 'store');
      // Only a shared store writes a change to the file before it acknowledges it with 'later'.
      const durability = processes ? 'later' : 'commit';
      const options = { ...SIZES, directory, processes, durability, historyBytes: 0 } as const;
      const writers = Array.from({ length: processes ? 2 : 1 }, () => startWriter(options));
      const acknowledged = (): number => Math.max(...writers.map((one) => one.acknowledged));
      try {
        await until('the first steps', () => writers.every((one) => one.acknowledged > 0));
        for (let round = 0; round < ROUNDS; round++) {
          const beforeExport = acknowledged();
          assert.ok((await exportedStep(directory)) >= beforeExport);
          assert.match(await verifyStore(directory), /^ok: .* 3 objects, [\d,]+ elements$/);
          const [beforeBackup, copy] = [acknowledged(), join(folder, 'copy')];
          assert.is((await backUpStore(directory, copy)).cutBytes, 0);
          assert.match(await verifyStore(copy), /^ok: .* 3 objects, [\d,]+ elements$/);
          await using restored = await open({ directory: copy });
          assert.ok(Number((await restored.register('step')).get()) >= beforeBackup);
          await restored.close();
          rmSync(copy, { recursive: true });
        }
        const report = await inspectStore(directory);
        const pids = writers.map(({ child }) => child.pid).sort();
        assert.ok(pids.includes(report.openIn?.pid));
        assert.equal(report.processes.map(({ pid }) => pid).sort(), processes ? pids : []);
        for (const pid of pids) assert.match(describeStore(report), new RegExp(`process +${pid} `));
        for (const { child } of writers) child.stdin.end();
        for (const { exited } of writers)
          assert.equal(await within(EXIT_MS_MAX, 'the exit of a writer', exited), [0, null]);
      } finally {
        for (const { child } of writers) child.kill('SIGKILL');
      }
    },
  );

  inLongRun(openStore)(`reports damage in an open store: processes=${processes}`, async () => {
    const directory = join(folder, 'store');
    await using tango = await open({ ...SIZES, directory, processes });
    const list = await tango.list('list');
    for (let i = 0; i < 100; i++) await list.push(`text ${i}.`.padEnd(3000));
    const path = join(directory, 'log');
    const bytes = readFileSync(path);
    const { segmentBytes } = (await inspectStore(directory)).shape;
    const offsets = Array.from({ length: 100 }, (_, i) => bytes.indexOf(`text ${i}.`));
    const segmentOf = (at: number): number => Math.floor((at - 4096) / segmentBytes);
    // Damage the first entry of each segment, and entries inside the first and the last segment.
    const firsts = offsets.filter((at, i) => segmentOf(at) !== segmentOf(offsets[i - 1]));
    assert.ok(firsts.length >= 3);
    const file = openSync(path, 'r+');
    try {
      for (const at of [...firsts, offsets[5], offsets[95]]) {
        writeSync(file, 'T', at);
        const error = await verifyStore(directory).catch((thrown) => thrown);
        assert.is(error.code, 'ERR_CORRUPT', `at=${at}: ${error}`);
        writeSync(file, 't', at);
      }
    } finally {
      closeSync(file);
    }
    assert.match(await verifyStore(directory), /^ok: /);
  });
}

openStore('a backup preserves positions and trims', async () => {
  const [directory, copy] = [join(folder, 'store'), join(folder, 'copy')];
  await using tango = await open({ ...SIZES, directory, processes: true });
  const positions: number[] = [];
  for (let i = 0; i < 4; i++) positions.push(await tango.log.append(Uint8Array.of(i)));
  await tango.log.trimPrefix(positions[1]);
  await tango.log.trim(positions[2]);
  await backUpStore(directory, copy);
  await using restored = await open({ directory: copy });
  const entries = await Promise.all(positions.map((position) => restored.log.read(position)));
  assert.equal(
    entries.map((entry) => (entry.kind === 'data' ? entry.payload[0] : entry.kind)),
    ['trimmed', 1, 'trimmed', 3],
  );
});

inLongRun(openStore)(
  'starts again if a closed store is opened and overwritten while it is read',
  async () => {
    const directory = join(folder, 'store');
    const overwrite = (): Promise<void> =>
      inStore(directory, async (tango) => {
        const register = await tango.register('register');
        for (let i = 0; i < 300; i++) await register.set('x'.repeat(3000));
      });
    await overwrite();
    let calls = 0;
    const readAll = (mayRepeat: () => boolean): Promise<void> =>
      withReadOnlyStore(
        directory,
        async (_snapshot, tango) => {
          if (++calls === 1) await overwrite();
          for await (const _entry of tango.log.entries());
        },
        { mayRepeat },
      );
    await readAll(() => true);
    assert.is(calls, 2);
    calls = 0;
    assert.is((await readAll(() => false).catch((error) => error)).code, 'ERR_LOCKED');
  },
);

openStore.run();
