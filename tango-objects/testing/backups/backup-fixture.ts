/** What the tests of incremental backups share: a fake clock, numbered steps, and restores. */
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { type BackupFile, parseName } from '../../../runtime/store/incremental/backup-file.ts';
import { restore } from '../../../runtime/store/incremental/restore.ts';
import { verifyBackup } from '../../../runtime/store/incremental/verify.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { open, type Tango } from '../../tango.ts';
import type { OpenedLogs } from '../support/opened-logs.ts';
import { warningsOf } from '../support/warnings.ts';

export const STEP = { incremental: true };
export const [START_MS, HOUR_MS] = [Date.parse('2030-01-01T00:00:00Z'), 3_600_000];

/** The time of `Date.now()` in a suite of backupSuite(), in milliseconds after START_MS. */
export const clock = { ms: 0 };

export function backupSuite(logs: OpenedLogs, name: string): Test {
  const [tests, realNow] = [logs.suite(name), Date.now];
  tests.before.each(() => {
    [clock.ms, Date.now] = [0, () => START_MS + clock.ms];
  });
  tests.after.each(() => {
    Date.now = realNow;
  });
  return tests;
}

/** Returns the paths of all files in the subfolders, in the order of the log within each subfolder. */
export function filesIn(backup: string): string[] {
  return fs
    .readdirSync(backup)
    .flatMap((log) => fs.readdirSync(join(backup, log)).map((name) => join(backup, log, name)))
    .filter((path) => !basename(path).startsWith('expiry-'))
    .sort();
}

export function fieldsOf(path: string): BackupFile {
  return parseName(basename(path)) as BackupFile;
}

export function fullCopiesIn(backup: string): number {
  return filesIn(backup)
    .map(fieldsOf)
    .filter(({ first, trimMark }) => first === trimMark).length;
}

/** Sets `n` to each number from `from` to `to`, and makes a step `ms` after the previous step. */
export async function steps(tango: Tango, backup: string, from: number, to = from, ms = 1000) {
  const map = await tango.map('map');
  for (let n = from; n <= to; n++) {
    clock.ms += ms;
    await map.set('n', n);
    await tango.backup(backup, STEP);
  }
}

/** Restores a backup, and resolves to the report and to what `read` finds in the new store. */
export async function readRestored<T>(
  backup: string,
  read: (tango: Tango) => Promise<T>,
  atMs?: number,
): Promise<{ report: string; found: T }> {
  const directory = temporaryDirectory();
  try {
    const report = await restore(backup, directory, atMs);
    await using tango = await open({ directory });
    return { report, found: await read(tango) };
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}

/** Resolves to `n` in the restored store, or to the error as text. */
export async function restored(backup: string, ms = Infinity): Promise<unknown> {
  const read = async (tango: Tango) => (await tango.map('map')).get('n');
  try {
    return (await readRestored(backup, read, START_MS + ms)).found;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return `${code}: ${message}`;
  }
}

/** Returns the times of the `--at` flags that an error recommends. */
export function offeredTimes(error: unknown): number[] {
  return Array.from(String(error).matchAll(/--at (\S+Z)/g), ([, time]) => Date.parse(time));
}

/** Expects ERR_CORRUPT from a restore, and resolves to `n` with the `--at` that accepts the loss. */
export async function restoredWithLoss(backup: string, ms = Infinity): Promise<unknown> {
  const error = String(await restored(backup, ms));
  assert.match(error, /^ERR_CORRUPT: .* accept the loss .* --at \S+$/);
  return restored(backup, offeredTimes(error)[0] - START_MS);
}

/** Resolves to the names of the files that a verification finds missing or damaged. */
export async function problemsIn(backup: string): Promise<string[]> {
  try {
    await verifyBackup(backup);
    return [];
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'ERR_CORRUPT') throw error;
    return message
      .split('\noldest and')[0]
      .split('\n')
      .slice(1)
      .map((path) => basename(path));
  }
}

/** Resolves to the number of times that `run` warns of another log's backup. */
export async function otherLogWarnings(run: () => unknown): Promise<number> {
  return (await warningsOf('TANGO_BACKUP_OF_OTHER_LOG', run)).length;
}
