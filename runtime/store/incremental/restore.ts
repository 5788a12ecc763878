/** `tangolog restore`: joins the files of an incremental backup into a store. */
import { clockMs, isoTime } from '../../../common/dates.ts';
import { randomBelow } from '../../../common/random.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { count, humanise } from '../../../common/text/numbers.ts';
import type { ReportProgress } from '../../../common/text/progress.ts';
import { writeNewStore } from '../backup.ts';
import { codeOf } from '../files/disk-folder.ts';
import { ownershipOfCopy } from '../files/file-ownership.ts';
import { type OpenFile, writeFully } from '../files/file-system.ts';
import { Absent, BatchReader, type FoundBatch } from '../format/batch.ts';
import { NO_CONTENTS } from '../format/store-scanner.ts';
import { encodeShape, ID_END } from '../format/store-shape.ts';
import { directoryError } from '../locks/store-directory.ts';
import { withoutSync } from '../store-copy.ts';
import { StoreRewriter } from '../store-rewriter.ts';
import { type BackupFile, nameOf, namesEndingAt, type StepHeader } from './backup-file.ts';
import { BackupFolder } from './backup-folder.ts';

/** A step, and the files with its positions, newest first. */
interface State {
  readonly step: StepHeader;
  readonly chain: readonly BackupFile[];
}

/** A gap this close to the newest intact step is taken for an interrupted copy of the folder. */
const LOST_MS_MAX = 60_000;
/** A backup in progress may remove a file that the restore has listed. */
const ATTEMPTS_MAX = 3;

/**
 * Writes the newest state up to `atMs` to a new store, and resolves to a text report. Without `to`, the
 * report lists the times that can be restored, according to the names of the files.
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
  const isTooEarly = atMs < folder.complete()[0]?.time;
  const { state, gap, isCut } = await chooseState(folder, atMs);
  if (state === undefined && isTooEarly) {
    const text = `the backup has no state for that time; it has ${list}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text);
  }
  if (state === undefined || (gap && gap.step.time - state.step.time > LOST_MS_MAX)) {
    const damaged = folder.files.findLast((file) => folder.isDamaged(file));
    const which = damaged ? nameOf(damaged) : namesEndingAt(gap?.chain.at(-1)?.first ?? 0);
    const text = `a file of the backup is missing or damaged: folder=${folder.path}, file=${which}`;
    const other = state && `restore the state before it with --at ${isoTime(state.step.time)}`;
    const remedy = `copy it again, or ${other ?? 'use another backup'}`;
    throw new TangoError('ERR_CORRUPT', `${text}; ${remedy}`);
  }
  const ownership = ownershipOfCopy(folder.pathOf(state.chain[0]), to);
  await writeNewStore(to, (file) => writeStore(folder, state, file), ownership);
  const report = `restored the state of ${withAge(state.step.time)} to ${to}`;
  const note = 'note: the next changes are in a missing or damaged file; the backup ends at';
  return isCut ? `${report}\n${note} ${isoTime(folder.files.at(-1)!.time)}` : report;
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

function withAge(time: number): string {
  return `${isoTime(time)} (${count(Math.round((clockMs() - time) / 1000), 'second')} old)`;
}

export function describe(folder: BackupFolder): string {
  const [all, last] = [folder.complete(), folder.complete().at(-1)];
  const range = last && `${isoTime(all[0].time)} to ${withAge(last.time)}, position ${last.end}`;
  return `${folder.path}: ${range ?? 'no complete state'}`;
}

/**
 * Finds the newest step up to `atMs` whose positions are all in intact files. `gap` is the newest intact step
 * that lacks a file, and `isCut` is true if the step after the chosen one is missing or damaged.
 */
async function chooseState(folder: BackupFolder, atMs: number) {
  const [verified, disconnected] = [new Set<BackupFile>(), new Set<BackupFile>()];
  const areIntact = async (files: readonly BackupFile[]): Promise<boolean> => {
    for (const file of files.filter((one) => !verified.has(one))) {
      if ((await folder.read(file)).last?.end !== file.end) return false;
      verified.add(file);
    }
    return true;
  };
  let [state, gap]: (State | undefined)[] = [];
  let resumesAt = 0;
  for (const file of folder.files.toReversed()) {
    // A damaged merged file may end earlier than its name says, so the search continues below it.
    if (state !== undefined && file.end <= state.step.end) break;
    if (disconnected.has(file)) continue;
    const { last: step, next } = await folder.read(file, { isWanted: ({ time }) => time <= atMs });
    if (next !== undefined) resumesAt = next.first === next.trimMark ? 0 : next.first;
    else if (step?.end !== file.end) resumesAt = Infinity;
    if (step === undefined || step.end <= (state?.step.end ?? -1)) continue;
    let chain: BackupFile[];
    do chain = folder.chainOf(file, step.trimMark);
    while (!(await areIntact(chain.slice(1))));
    if (chain[chain.length - 1].first <= step.trimMark) state = { step, chain };
    else {
      [gap, resumesAt] = [gap ?? { step, chain }, Infinity];
      for (const one of chain) disconnected.add(one);
    }
  }
  return { state, gap, isCut: resumesAt > (state?.step.end ?? 0) };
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
}
