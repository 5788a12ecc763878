/** Tests compaction when processes compete for it or exit early, and the rewriting of a store. */
import { execFileSync } from 'node:child_process';
import { chmodSync, linkSync, mkdirSync, statSync, symlinkSync } from 'node:fs';
import { extname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { pause } from '../../../runtime/log/procedure.ts';
import { RecordAppender } from '../../../runtime/objects/checkpoints/record-appender.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { failureOf, SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

const MIB = 2 ** 20;
/** A wait for this timeout would fail the test. */
const PATIENT = { sessionTimeoutMs: 600_000 };

const shared = new SharedDirectory();
const all = shared.suite('compaction of a store');
const test = inLongRun(all);

/** Runs a process that makes one change, and exits without closing the store. */
function runBriefly(options: OpenOptions, change: string): void {
  const { href } = new URL(`../../../index${extname(import.meta.url)}`, import.meta.url);
  const program = `const { open } = await import(process.argv[1]);
    const tango = await open(JSON.parse(process.argv[2]));
    const map = await tango.map('map');
    ${change};
    process.exit();`;
  const args = [
    '--input-type=module',
    '-e',
    program,
    href,
    JSON.stringify(shared.options(options)),
  ];
  execFileSync(process.execPath, args, { timeout: WAIT_MS_MAX });
}

all('checkpoint() continues when another process has finished its checkpoint', async () => {
  const logs = [await shared.open(PATIENT), await shared.open(PATIENT)];
  const maps = await Promise.all(logs.map((tango) => tango.map('map')));
  for (let round = 0; round < 3; round++) {
    for (const map of maps) await map.set(round, round);
    const written = Promise.all(logs.map((tango) => tango.checkpoint()));
    await within(WAIT_MS_MAX, 'both checkpoints', written);
  }
});

test('checkpoint() continues when the checkpoint of another process has failed', async () => {
  const [tango, other] = [await shared.open(PATIENT), await shared.open(PATIENT)];
  const map = await tango.map('map');
  await map.set('key', 1);
  const { tryAllocate } = RecordAppender.prototype;
  RecordAppender.prototype.tryAllocate = function* () {
    yield* [];
    return false;
  };
  const failure = await failureOf(other.checkpoint());
  RecordAppender.prototype.tryAllocate = tryAllocate;
  assert.match(failure, 'ERR_DISK_FULL');
  assert.is(map.get('key'), 1);
  await within(WAIT_MS_MAX, 'the checkpoint', tango.checkpoint());
});

all('a checkpoint frees space although a change of another process spans its mark', async () => {
  const options = { ...PATIENT, compaction: false } as const;
  const [tango, other] = [await shared.open(options), await shared.open(options)];
  const [map, otherMap] = [await tango.map('map'), await other.map('map')];
  for (let i = 0; i < 10; i++) await map.set('key', i);
  const firstPart = tango.log.tailSync();
  let step = 'start';
  const { inParts, states } = RecordAppender.prototype;
  RecordAppender.prototype.inParts = function* (...args) {
    RecordAppender.prototype.inParts = inParts;
    const record = yield* this.inParts(...args);
    for (step = 'parts'; step === 'parts';) yield* pause(1);
    return record;
  };
  RecordAppender.prototype.states = function* (planned) {
    RecordAppender.prototype.states = states;
    for (step = 'mark'; step === 'mark';) yield* pause(1);
    return yield* this.states(planned);
  };
  const large = 'x'.repeat(200_000);
  const changed = otherMap.set('large', large).finally(() => (step = 'done'));
  await until('the parts', () => step === 'parts');
  const [covered] = await Promise.all([tango.checkpoint(), changed]);
  await tango.forget(covered);
  assert.is((await tango.log.read(firstPart - 1)).kind, 'trimmed');
  assert.ok((await (await shared.open(options)).map('map')).get('large') === large);
});

for (const processes of [false, true]) {
  for (const change of ["await map.set('last', 1)", "map.setSync('last', 1)"]) {
    test(`short runs compact and shrink a store: processes=${processes}, ${change}`, async () => {
      const options = { processes, compaction: false, durability: 'later' } as const;
      let tango = await shared.open(options);
      const map = await tango.map('map');
      for (let i = 0; i < 1000; i++) await map.set(i % 20, 'x'.repeat(30_000));
      await tango.close();
      const before = shared.fileBytes;
      runBriefly({ processes, historyBytes: 0 }, change);
      for (let run = 0; run < 20 && shared.fileBytes > before / 2; run++)
        runBriefly({ processes, historyBytes: 0 }, change);
      assert.ok(shared.fileBytes <= before / 2, `bytes=${shared.fileBytes}`);
      tango = await shared.open(options);
      assert.is((await tango.log.read(10)).kind, 'trimmed');
      assert.is((await tango.map('map')).size, 21);
    });
  }
}

test('a store that is rewritten for a larger limit keeps its mode', async () => {
  const file = join(shared.directory, 'log');
  await (await shared.open({ logBytes: 4 * MIB })).close();
  chmodSync(file, 0o600);
  const before = statSync(file);
  await (await shared.open({ logBytes: 8 * MIB })).close();
  assert.is.not(statSync(file).ino, before.ino);
  assert.is(statSync(file).mode, before.mode);
});

for (const link of [symlinkSync, linkSync]) {
  test(`a store that is reached through ${link.name} is not rewritten`, async () => {
    const directory = join(shared.folder, 'other');
    await (await shared.open({ logBytes: 4 * MIB })).close();
    mkdirSync(directory);
    link(join(shared.directory, 'log'), join(directory, 'log'));
    const larger = shared.open({ directory, entryBytesMax: MIB / 8 });
    assert.match(await failureOf(larger), 'ERR_INVALID_ARGUMENT');
    const tango = await shared.open({ directory, logBytes: 16 * MIB });
    await (await tango.map('map')).set('key', 'x'.repeat(3 * MIB));
    await tango.close();
    assert.ok((await (await shared.open()).map('map')).has('key'));
  });
}

all.run();
