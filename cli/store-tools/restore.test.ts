/** Tests `tangolog restore`. The tests of the backups themselves are in tango-objects/testing/backups/. */
import * as fs from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { filesIn } from '../../tango-objects/testing/backups/backup-fixture.ts';
import { run } from './testing/run-command.ts';

const test = suite('tangolog restore');
const ROOT = dirname(createRequire(import.meta.url).resolve('tangolog/package.json'));
/** See formats/README.md. Its step number n was made n seconds after 2027-01-01T00:00:00Z. */
const SAMPLE = join(ROOT, 'cli/store-tools/formats/incremental-1');

async function restored(backup: string, ...args: string[]) {
  const directory = temporaryDirectory();
  const { code, out, err } = await run('restore', backup, directory, ...args);
  assert.equal([code, err], [0, '']);
  assert.is((await run('verify', directory)).code, 0);
  await using tango = await open({ directory });
  const { kind } = await tango.log.read(tango.stats().log.tail - 1);
  return { out, n: (await tango.map('map')).get('n'), kind };
}

test('lists the times of a backup of version 1, and restores its steps', async () => {
  const { out } = await run('restore', SAMPLE);
  assert.match(
    out,
    /^\S+log-\w{8}-1: 2027-01-01T00:00:01.000Z to 2027-01-01T00:00:23.000Z, position 27\n$/,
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

test('notes a truncated file, and rejects bad arguments without creating a store', async () => {
  const [backup, to] = [temporaryDirectory(), join(temporaryDirectory(), 'data')];
  fs.cpSync(SAMPLE, backup, { recursive: true });
  fs.truncateSync(filesIn(backup).at(-1)!, 10);
  assert.match((await restored(backup)).out, /00:22.000Z .*\nnote: .*00:23.000Z\n$/);
  for (const [args, code, message] of [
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
  await run('restore', backup, to);
  assert.match((await run('restore', backup, to)).err, /already contains a store/);
});

test.run();
