/** Tests which logs may continue the folder of an incremental backup. */
import * as fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { restore } from '../../../runtime/store/incremental/restore.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import {
  backupSuite,
  clock,
  filesIn,
  fullCopiesIn,
  HOUR_MS,
  otherLogWarnings,
  restored,
  STEP,
  steps,
} from './backup-fixture.ts';

const test = backupSuite(new OpenedLogs(), 'incremental backups of several logs');

async function withLog(options: OpenOptions, use: (tango: Tango) => Promise<unknown>) {
  await using tango = await open(options);
  await use(tango);
}

async function set(tango: Tango, ...numbers: number[]): Promise<void> {
  for (const n of numbers) await (await tango.map('map')).set('n', n);
}

/** Lets a log do its worst, much later than the good copy `files`, which must restore `n` afterwards. */
async function assertHarmless(tango: Tango, backup: string, files: string[], n: number) {
  clock.ms += 1000 * HOUR_MS;
  const warnings = await otherLogWarnings(async () => {
    await tango.backup(backup, { ...STEP, keepMs: 0 });
    await tango.vacuum();
    await tango.backup(backup, { ...STEP, keepMs: 0 });
  });
  const folder = dirname(files[0]);
  assert.equal([warnings, filesIn(backup).filter((file) => dirname(file) === folder)], [1, files]);
  assert.match(String(await restored(backup)), /^ERR_INVALID_ARGUMENT: .*several logs/);
  assert.is(await restored(folder), n);
}

test('continues after a restart, and stays in its folder after a resize or a restore', async () => {
  const [directory, second, backup] = [1, 2, 3].map(() => temporaryDirectory());
  const warnings = await otherLogWarnings(async () => {
    for (const n of [1, 2, 3])
      await withLog({ directory, entryBytesMax: n < 3 ? 2 ** 16 : 2 ** 22 }, async (tango) => {
        await steps(tango, backup, n);
        assert.is(fullCopiesIn(backup), n < 3 ? 1 : 2);
        if (n < 3) return;
        await tango.log.append(Buffer.alloc(3 * 2 ** 20));
        // The trim mark then lies within a file.
        await set(tango, 0);
        const position = await tango.checkpoint();
        await steps(tango, backup, 4);
        await tango.forget(position);
        await steps(tango, backup, 5);
      });
    await restore(backup, second);
    await withLog({ directory: second }, (tango) => steps(tango, backup, 6));
  });
  assert.equal([warnings, await restored(backup), await restored(backup, 2000)], [0, 6, 2]);
});

test('a store stays in its folder after a trim past the end of its backup', async () => {
  const [directory, backup] = [temporaryDirectory(), temporaryDirectory()];
  for (const n of [1, 2])
    await withLog({ directory }, async (tango) => {
      await tango.vacuum();
      await steps(tango, backup, n);
    });
  assert.is(await restored(backup), 2);
});

const REPLACEMENTS: Record<string, (tango: Tango) => Promise<unknown>> = {
  'is empty': async () => {},
  'has grown': (tango) => set(tango, 9, 8, 7, 6, 5, 4),
  'has grown and been trimmed': (tango) => set(tango, 9, 8, 7, 6, 5, 4).then(() => tango.vacuum()),
};

for (const [what, prepare] of Object.entries(REPLACEMENTS))
  for (const isOnDisk of [true, false])
    test(`a replacement that ${what} gets a new folder: onDisk=${isOnDisk}`, async () => {
      const [options, backup] = [
        isOnDisk ? { directory: temporaryDirectory() } : {},
        temporaryDirectory(),
      ];
      await withLog(options, (tango) => steps(tango, backup, 1, 3));
      if (options.directory) fs.rmSync(options.directory, { recursive: true });
      await withLog(options, async (tango) => {
        await prepare(tango);
        await assertHarmless(tango, backup, filesIn(backup), 3);
      });
    });

test('a replacement whose last entries are the same gets a new folder', async () => {
  const backup = temporaryDirectory();
  await withLog({}, async (tango) => {
    await steps(tango, backup, 1);
    await tango.log.append(Buffer.from('the same'));
    await tango.backup(backup, STEP);
  });
  await withLog({}, async (tango) => {
    await set(tango, 0);
    await tango.log.trimPrefix(await tango.log.append(Buffer.from('the same')));
    clock.ms += 1000;
    assert.is(await otherLogWarnings(() => tango.backup(backup, { ...STEP, keepMs: 0 })), 1);
  });
});

test('a store that was rolled back in place gets a new folder, and stays in it', async () => {
  const [directory, backup] = [temporaryDirectory(), temporaryDirectory()];
  await withLog({ directory }, (tango) => steps(tango, backup, 1));
  const earlier = fs.readFileSync(join(directory, 'log'));
  await withLog({ directory }, (tango) => steps(tango, backup, 2, 4));
  const files = filesIn(backup);
  for (const numbers of [[], [9, 3, 4, 5]]) {
    fs.writeFileSync(join(directory, 'log'), earlier);
    await withLog({ directory }, async (tango) => {
      await set(tango, ...numbers);
      await assertHarmless(tango, backup, files, 4);
    });
    // Trims now prevent any comparison, and the clock suggests that the good copy is the newest.
    clock.ms = -3000 * HOUR_MS;
    await withLog({ directory }, async (tango) => {
      await otherLogWarnings(() => steps(tango, backup, 5, 9));
      await set(tango, 10);
      await tango.vacuum();
    });
    await withLog({ directory }, (tango) => assertHarmless(tango, backup, files, 4));
    fs.rmSync(dirname(filesIn(backup).at(-1)!), { recursive: true });
  }
});

test('a replacement from a template gets a new folder, even with the same inode number', async () => {
  const [directory, backup] = [temporaryDirectory(), temporaryDirectory()];
  await withLog({ directory }, async () => {});
  const template = fs.readFileSync(join(directory, 'log'));
  await withLog({ directory }, (tango) => steps(tango, backup, 1, 3));
  fs.rmSync(join(directory, 'log'));
  fs.writeFileSync(join(directory, 'log'), template);
  await withLog({ directory }, async (tango) => {
    await REPLACEMENTS['has grown and been trimmed'](tango);
    await assertHarmless(tango, backup, filesIn(backup), 3);
  });
});

test('a twin that has joined a folder leaves it once the logs differ', async () => {
  const backup = temporaryDirectory();
  await using good = await open();
  await using twin = await open();
  for (const tango of [good, twin]) await steps(tango, backup, 1);
  await steps(good, backup, 2, 3);
  await REPLACEMENTS['has grown and been trimmed'](twin);
  await assertHarmless(twin, backup, filesIn(backup), 3);
});

test('a copy of a replacement does not outrank the good copy on another machine', async () => {
  const [near, far] = [temporaryDirectory(), temporaryDirectory()];
  for (const last of [2, 9]) {
    await withLog({ directory: temporaryDirectory() }, (tango) => steps(tango, near, 1, last));
    fs.cpSync(near, far, { recursive: true });
    fs.rmSync(near, { recursive: true });
    fs.mkdirSync(near);
  }
  assert.match(String(await restored(far)), /^ERR_INVALID_ARGUMENT: .*several logs/);
});

/** Lets Node report the time of the last change as the birth time, as it does without statx(). */
async function withoutBirthTime(run: () => Promise<unknown>): Promise<void> {
  const [calls, { fstatSync }] = [process.getBuiltinModule('node:fs'), fs];
  calls.fstatSync = ((...args: [number]) => {
    const stats = fstatSync(...args) as unknown as fs.BigIntStats;
    return Object.assign(stats, { birthtimeNs: stats.ctimeNs });
  }) as never;
  syncBuiltinESMExports();
  await run().finally(() => {
    calls.fstatSync = fstatSync;
    syncBuiltinESMExports();
  });
}

test('continues after a restart and a vacuum without a birth time, and once it has one', async () => {
  const [directory, backup] = [temporaryDirectory(), temporaryDirectory()];
  const run = (n: number) =>
    withLog({ directory }, async (tango) => {
      await set(tango, 0);
      await tango.vacuum();
      await steps(tango, backup, n);
    });
  await withoutBirthTime(() => run(1).then(() => run(2)));
  await run(3);
  assert.equal([fs.readdirSync(backup).length, await restored(backup)], [1, 3]);
});

test.run();
