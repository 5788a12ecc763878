/** `tangolog restore`: joins the files of an incremental backup into a store. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { randomBelow } from '../../../common/random.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { humanise } from '../../../common/text/numbers.ts';
import type { ReportProgress } from '../../../common/text/progress.ts';
import { writeNewStore } from '../backup.ts';
import { codeOf } from '../files/disk-folder.ts';
import { ownershipOfCopy } from '../files/file-ownership.ts';
import { type OpenFile, writeFully } from '../files/file-system.ts';
import { Absent, BatchReader, type FoundBatch } from '../format/batch.ts';
import { NO_CONTENTS } from '../format/store-scanner.ts';
import { encodeShape, ID_END } from '../format/store-shape.ts';
import { busyHolderOf } from '../locks/directory-holder.ts';
import {
  BACKUP_FOLDER,
  directoryError,
  hasStore,
  waitForDirectory,
} from '../locks/store-directory.ts';
import { markAsCopy, originOfCopy } from '../restored-store.ts';
import { withoutSync } from '../store-copy.ts';
import { StoreRewriter } from '../store-rewriter.ts';
import type { StepHeader } from './backup-file.ts';
import { BackupFolder, ignoreMissing, TEMPORARY_NAME } from './backup-folder.ts';
import { chooseState, describe, type State, withAge } from './choose-state.ts';

/** A backup in progress may remove a file that the restore has listed. */
const ATTEMPTS_MAX = 3;

/**
 * Writes the state of `atMs` to a new store, and resolves to a text report. Without `to`, the report lists
 * the times that can be restored. See chooseState() for the errors.
 */
export async function restore(from: string, to?: string, atMs = Infinity, report?: ReportProgress) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await tryRestore(await logsIn(from, report), to, atMs);
    } catch (error) {
      const isMissing = codeOf((error as Error).cause ?? error) === 'ENOENT';
      if (!isMissing || attempt === ATTEMPTS_MAX) throw directoryError(from, error);
    }
  }
}

async function tryRestore(folders: BackupFolder[], to: string | undefined, atMs: number) {
  const [[folder], list] = [folders, folders.map(describe).join('\n')];
  if (to === undefined) return list;
  const several = 'the directory has the backups of several logs; pass one of these folders';
  if (folders.length > 1) throw new TangoError('ERR_INVALID_ARGUMENT', `${several}:\n${list}`);
  const state = await chooseState(folder, atMs);
  const ownership = ownershipOfCopy(folder.pathOf(state.chain[0]), to);
  await writeNewStore(to, (file) => writeStore(folder, state, file), ownership);
  return `restored the state of ${withAge(state.step.time)} to ${to}`;
}

/**
 * Like restore(), unless `to` has a store, or no step has been made into `from`. That directory must exist,
 * and must not have other files: the service would start empty if a volume were missing, or a path wrong.
 */
export async function restoreIfMissing(
  from: string,
  to: string,
  atMs?: number,
  report?: ReportProgress,
) {
  while (!hasStore(to)) {
    try {
      if (await isEmpty(from)) return `nothing to restore: the backup is empty: directory=${from}`;
      return await restore(from, to, atMs, report);
    } catch (error) {
      if (hasStore(to)) break;
      if (busyHolderOf(error) === undefined) throw directoryError(from, error);
      // Several containers may start at once. The service of the first may have opened the store already.
      const locked = await waitForDirectory(to, ['backup']).catch((reason) => {
        if (!hasStore(to)) throw reason;
      });
      await locked?.lock.release();
    }
  }
  return `nothing to restore: the store exists: directory=${to}`;
}

async function isEmpty(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch(ignoreMissing);
  const own = names?.filter((name) => !name.startsWith('.') && name !== 'lost+found');
  if (!own?.every((name) => BACKUP_FOLDER.test(name))) return false;
  // A first step that was interrupted leaves a subfolder with a temporary file.
  const lists = await Promise.all(own.map((name) => readdir(join(directory, name))));
  return lists.flat().every((name) => TEMPORARY_NAME.test(name));
}

/** Resolves to the folders of the logs, newest first. Rejects with ERR_NO_STORE if there is none. */
export async function logsIn(directory: string, report?: ReportProgress): Promise<BackupFolder[]> {
  let sum = 0;
  const onRead = (bytes: number): void => {
    sum += bytes;
    report?.(() => `reading the backup, ${humanise(sum, 'bytes')} so far`);
  };
  const folders = await (await BackupFolder.list(directory, { damaged: new Set(), onRead })).logs();
  if (folders.length > 0) return folders;
  const text = `there is no such directory, or no incremental backup in it: directory=${directory}`;
  throw new TangoError('ERR_NO_STORE', `${text}; check the path`);
}

/** Writes the positions from the trim mark of a step to its end, as a cleanly closed store. */
async function writeStore(folder: BackupFolder, { step, chain }: State, file: OpenFile) {
  const [{ trimMark, end }, ranges] = [step, [...step.trimmed]];
  const shape = { ...step.shape, id: randomBelow(ID_END) };
  writeFully(file, encodeShape(shape), 0);
  const rewriter = new StoreRewriter({ file: withoutSync(file), shape });
  rewriter.begin(trimMark);
  const absent = (at: number, count: number, what: Absent): void =>
    rewriter.absent(Math.max(at, trimMark), count - Math.max(0, trimMark - at), what);
  const entry = (at: number, from: Uint8Array, offset: number, bytes: number): void => {
    while (ranges.length > 0 && ranges.at(-1)![1] <= at) ranges.pop();
    if (at < trimMark || at >= (ranges.at(-1)?.[0] ?? end)) absent(at, 1, Absent.TRIMMED);
    else rewriter.entry(at, from, offset, bytes);
  };
  let [mark, threads] = [chain[chain.length - 1].first, 0];
  const visit = (bytes: Uint8Array, _step: StepHeader, batch?: FoundBatch): void => {
    if (batch?.first !== mark) return;
    [mark, threads] = [mark + batch.positions, Math.max(threads, batch.threads)];
    rewriter.beginSourceBatch();
    new BatchReader(bytes, 0, shape.backpointers).records(0, batch, {
      entry,
      absent,
      trimmed() {},
    });
  };
  for (const one of chain.toReversed())
    await folder.read(one, { isWanted: (next) => next.end <= end, visit });
  const text = `the backup has changed during the restore: folder=${folder.path}; try again`;
  if (mark !== end) throw new TangoError('ERR_CORRUPT', text);
  rewriter.end({ ...NO_CONTENTS, end: { ...NO_CONTENTS.end, mark }, threads });
  markAsCopy(file, originOfCopy(end, step.time));
}
