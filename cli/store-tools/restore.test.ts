/** Tests the commands on incremental backups. The other tests are in tango-objects/testing/backups/. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { restoreIfMissing } from '../../runtime/store/incremental/restore.ts';
import { codeOf, temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { open } from '../../tango-objects/tango.ts';
import { filesIn } from '../../tango-objects/testing/backups/backup-fixture.ts';
import { CLI, run } from './testing/run-command.ts';

const test = suite('tangolog restore');
const ROOT = dirname(createRequire(import.meta.url).resolve('tangolog/package.json'));
/** See formats/README.md. Its step number n was made n seconds after 2027-01-01T00:00:00Z. */
const SAMPLE = join(ROOT, 'cli/store-tools/formats/incremental-1');

async function restored(backup: string, ...args: string[]) {
  const directory = temporaryDirectory();
  const { code, out, err } = await run('restore', backup, directory, ...args);
  assert.equal([code, err], [0, '']);
  assert.is((await run('verify', directory)).code, 0);
  await using reader = await open({ directory, readOnly: true });
  const end = await reader.sync();
  await reader.close();
  await using tango = await open({ directory });
  const { kind } = await tango.log.read(end - 1);
  return { out, n: (await tango.map('map')).get('n'), kind };
}

test('lists the times of a backup of version 1, and restores its steps', async () => {
  const { out } = await run('restore', SAMPLE);
  assert.match(
    out,
    /^\S+log-\w{8}-1: 2027-01-01T00:00:01.000Z to 2027-01-01T00:00:23.000Z \(.* old\), position 27\n$/,
  );
  for (const n of [1, 3, 5, 21]) {
    const result = await restored(
      SAMPLE,
      '--at',
      `2027-01-01T01:00:${String(n).padStart(2, '0')}+01:00`,
    );
    assert.is(result.n, n);
    assert.match(
      result.out,
      /^restored the state of 2027-01-01T00:00:\d\d.000Z \(.* old\) to \S+\n$/,
    );
  }
  assert.is((await restored(SAMPLE, '--at', '2027-01-01T00:00:22Z')).kind, 'data');
  assert.is((await restored(SAMPLE)).kind, 'trimmed');
});

test('a restored store continues a backup of version 1', async () => {
  const [backup, directory] = [temporaryDirectory(), temporaryDirectory()];
  fs.cpSync(SAMPLE, backup, { recursive: true });
  for (const file of filesIn(backup).slice(-2)) fs.rmSync(file);
  await run('restore', backup, directory);
  await using tango = await open({ directory });
  await (await tango.map('map')).set('n', 0);
  await tango.backup(backup, { incremental: true });
  assert.is((await restored(backup)).n, 0);
});

test('rejects a truncated file and bad arguments without creating a store', async () => {
  const [backup, to] = [temporaryDirectory(), join(temporaryDirectory(), 'data')];
  fs.cpSync(SAMPLE, backup, { recursive: true });
  fs.truncateSync(filesIn(backup).at(-1)!, 10);
  for (const [args, code, message] of [
    [[backup, to], 1, /^ERR_CORRUPT: .* --at 2027-01-01T00:00:22.000Z\n$/],
    [[backup, to, '--if-missing'], 1, /^ERR_CORRUPT/],
    [[backup, '--if-missing'], 2, /--if-missing needs/],
    [[backup, to, '--at', '2027-01-01'], 2, /time with a zone/],
    [[backup, to, '--at', '2027-02-30T00:00:00Z'], 2, /time with a zone/],
    [
      [backup, to, '--at', '2026-01-01T00:00Z'],
      1,
      /^ERR_INVALID_ARGUMENT: .*no state for that time/,
    ],
    [[backup, '--at', '2027-01-01T00:00:05Z'], 2, /--at needs/],
    [[temporaryDirectory(), to], 1, /^ERR_NO_STORE/],
    [[filesIn(backup)[0], to], 1, /^ERR_INVALID_ARGUMENT: .*is a file/],
  ] as const) {
    const result = await run('restore', ...args);
    assert.is(result.code, code);
    assert.match(result.err, message);
    assert.not.ok(fs.existsSync(to));
  }
  assert.is((await run('restore', backup, to, '--at', '2027-01-01T00:00:22.000Z')).code, 0);
  assert.match((await run('restore', SAMPLE, to)).err, /already contains a store/);
});

test('--if-missing restores once, and starts empty only if the backup is empty', async () => {
  const [backup, to] = [temporaryDirectory(), join(temporaryDirectory(), 'data')];
  const entry = async (from: string) => {
    const { code, out, err } = await run('restore', from, to, '--if-missing');
    return `${code} ${out}${err}`;
  };
  for (const name of ['lost+found', '.snapshots', 'log-00000000-1']) {
    assert.match(await entry(backup), /^0 nothing to restore: the backup is empty/);
    fs.mkdirSync(join(backup, name));
    fs.writeFileSync(join(backup, name, `${'a'.repeat(32)}.tmp`), '');
  }
  assert.match(await entry(backup), /^0 nothing to restore: the backup is empty/);
  // A volume is not mounted, or the path names the parent of the backup.
  for (const from of [join(backup, 'shop'), dirname(SAMPLE)])
    assert.match(await entry(from), /^1 ERR_NO_STORE/);
  assert.not.ok(fs.existsSync(to));
  const reports = await Promise.all([1, 2, 3].map(() => restoreIfMissing(SAMPLE, to)));
  assert.equal(reports.map((text) => text.split(' ')[0]).sort(), [
    'nothing',
    'nothing',
    'restored',
  ]);
  await using tango = await open({ directory: to });
  assert.is((await tango.map('map')).get('n'), 21);
  assert.match(await entry(join(backup, 'shop')), /^0 nothing to restore: the store exists/);
});

test('verify prints the age of the newest state of each log, or names every damaged file', async () => {
  const backup = temporaryDirectory();
  fs.cpSync(SAMPLE, backup, { recursive: true });
  const [files, subfolder] = [filesIn(backup), dirname(filesIn(backup)[0])];
  const before = Date.now();
  const intact = await run('verify', backup);
  assert.equal([intact.code, intact.err], [0, '']);
  const line =
    /^ok: \S+: \S+01.000Z to (\S+23.000Z) \(([-\d,]+) seconds old\), position 27, 21 files\n$/;
  const [, time, age] = line.exec(intact.out) ?? assert.unreachable(intact.out)!;
  const nowMs = Date.parse(time) + 1000 * Number(age.replaceAll(',', ''));
  assert.ok(nowMs >= before - 500 && nowMs <= Date.now() + 500, intact.out);
  assert.is((await run('verify', subfolder)).code, 0);
  fs.cpSync(subfolder, join(backup, 'log-00000000-2'), { recursive: true });
  assert.is((await run('verify', backup)).out.match(/^ok: /gm)?.length, 2);
  for (const file of files.slice(-2)) fs.writeFileSync(file, fs.readFileSync(file).reverse());
  const { code, out, err } = await run('verify', backup);
  assert.equal([code, out, err.split('\n').slice(1, 3)], [1, '', files.slice(-2)]);
  assert.match(err, /^ERR_CORRUPT: .*copy them again[\s\S]*21.000Z \(.* old\)/);
});

test('the other commands name restore, and create nothing in a backup', async () => {
  const [backup, store, scratch] = [1, 2, 3].map(() => temporaryDirectory());
  const [to, exported, csv] = ['to', 'export.jsonl', 'users.csv'].map((name) =>
    join(scratch, name),
  );
  fs.cpSync(SAMPLE, backup, { recursive: true });
  await run('restore', backup, store);
  await run('export', store, exported);
  fs.writeFileSync(csv, 'id,name\n1,ann\n');
  const before = fs.readdirSync(backup, { recursive: true });
  for (const path of [backup, dirname(filesIn(backup)[0])])
    for (const args of [
      ...[[], ['--no-history']].map((flags) => ['backup', path, to, ...flags]),
      ...[[], ['--no-history']].map((flags) => ['backup', store, path, ...flags]),
      ...['inspect', 'export', 'vacuum', 'shell'].map((command) => [command, path]),
      ['restore', backup, path],
      ['recover', path, to],
      ['recover', store, path],
      ['import', path, exported],
      ['import', path, csv, '--map', 'users', '--key', 'id'],
    ]) {
      const { code, err } = await run(...args);
      assert.is(code, 1, args.join(' '));
      assert.match(
        err,
        /^ERR_\w+: the directory has an incremental backup.*"tangolog restore"/,
        `${args}: ${err}`,
      );
      assert.equal(
        [fs.readdirSync(backup, { recursive: true }), fs.existsSync(to)],
        [before, false],
      );
    }
});

/** Loaded into the command. Each read takes a second by its clock, and it stalls once `log.new` has data. */
const STALL = `
  import fs from 'node:fs';
  const handle = await fs.promises.open(process.execPath);
  const [prototype, { read }] = [Object.getPrototypeOf(handle), handle];
  await handle.close();
  let nowMs = 0;
  performance.now = () => nowMs;
  process.stderr.isTTY = true;
  prototype.read = function (...args) {
    nowMs += 1000;
    if (!fs.existsSync(process.argv.at(-1) + '/log.new')) return read.apply(this, args);
    console.log('stalled');
    return new Promise(() => setInterval(() => {}, 1000));
  };`;

for (const signal of ['SIGINT', 'SIGKILL'] as const)
  test(`restore shows its progress, and leaves no store after ${signal}`, async () => {
    const [to, preload] = [
      temporaryDirectory(),
      `data:text/javascript,${encodeURIComponent(STALL)}`,
    ];
    const child = spawn(process.execPath, ['--import', preload, CLI, 'restore', SAMPLE, to]);
    let err = '';
    child.stderr.on('data', (text) => (err += text));
    try {
      await within(120_000, 'the stall', once(child.stdout, 'data'));
      await until('the progress', () =>
        /\r.{4}progress: reading the backup, [\d.]+ kB so far/.test(err),
      );
    } finally {
      child.kill(signal);
    }
    assert.is.not((await once(child, 'close'))[0], 0);
    assert.is(await codeOf(open({ directory: to, create: false })), 'ERR_NO_STORE');
    assert.is((await run('restore', SAMPLE, to)).code, 0);
    assert.is((await run('verify', to)).code, 0);
    assert.not.ok(fs.existsSync(join(to, 'log.new')));
  });

test.run();
