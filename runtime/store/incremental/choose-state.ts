/** Chooses the state that `tangolog restore` writes. It is the requested one, or the restore fails. */
import { clockMs, isoTime } from '../../../common/dates.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { count } from '../../../common/text/numbers.ts';
import { type BackupFile, nameOf, namesEndingAt, type StepHeader } from './backup-file.ts';
import type { BackupFolder } from './backup-folder.ts';
import { stepsAt } from './step-times.ts';

/** A step, and the files with its positions, newest first. */
export interface State {
  readonly step: StepHeader;
  readonly chain: readonly BackupFile[];
}

/** What is known of a step. It continues the log at `needs`, which is 0 for a full copy. */
interface Step {
  readonly end: number;
  readonly time: number;
  readonly needs: number;
}

const SHOWN_TIMES_MAX = 10;

/**
 * Resolves to the state of `atMs`, or to the newest state. Rejects with ERR_CORRUPT if that state is lost, or
 * may be, and with ERR_INVALID_ARGUMENT if the backup has no state for that time, or several.
 */
export async function chooseState(folder: BackupFolder, atMs: number): Promise<State> {
  const steps = atMs === Infinity ? [stepOf(folder.files.at(-1)!)] : await allSteps(folder);
  const index = atMs === Infinity ? 0 : indexAt(folder, steps, atMs);
  const [wanted, next] = [steps[index], steps.at(index + 1)];
  const { state, gapAt } = await newestIntact(folder, wanted);
  // The exact time of a step accepts the loss of all that follows it.
  if (state?.step.time === atMs) return state;
  const isWanted = state !== undefined && byAge(state.step, wanted) === 0;
  if (isWanted && (next?.needs ?? 0) <= wanted.end) return state;
  const [from, to] = [state?.step.end ?? 0, wanted.end];
  const damaged = folder.files.findLast(
    (file) => folder.isDamaged(file) && file.end >= from && file.first <= to,
  );
  if (!state && !damaged && to < folder.complete()[0]?.end) throw tooEarlyError(folder);
  const which = damaged ? nameOf(damaged) : namesEndingAt(gapAt ?? next?.needs ?? to);
  const text = `a file of the backup is missing or damaged: folder=${folder.path}, file=${which}`;
  const other =
    state && `accept the loss of all later changes with --at ${isoTime(state.step.time)}`;
  throw new TangoError(
    'ERR_CORRUPT',
    `${text}; copy it again, or ${other ?? 'use another backup'}`,
  );
}

function stepOf({ end, time, first, trimMark }: BackupFile | StepHeader): Step {
  return { end, time, needs: first === trimMark ? 0 : first };
}

function byAge(a: Omit<Step, 'needs'>, b: Omit<Step, 'needs'>): number {
  return a.end - b.end || a.time - b.time;
}

/** Resolves to the steps of all files, oldest first. A name tells only the last step of a merged file. */
async function allSteps(folder: BackupFolder): Promise<Step[]> {
  const steps: Step[] = [];
  const visit = (_bytes: Uint8Array, step: StepHeader) => steps.push(stepOf(step));
  for (const file of folder.files) {
    if (file.steps === 1) steps.push(stepOf(file));
    else if ((await folder.read(file, { visit, skipsBatches: true })).last?.end !== file.end)
      steps.push({ ...stepOf(file), needs: Infinity });
  }
  // After an interrupted merge, and in a copy of the folder, a step may be in two files.
  steps.sort((a, b) => byAge(a, b) || a.needs - b.needs);
  return steps.filter((step, i) => i === 0 || byAge(step, steps[i - 1]) !== 0);
}

function indexAt(folder: BackupFolder, steps: readonly Step[], atMs: number): number {
  const times = steps.map(({ time }) => time);
  const found = stepsAt(times, atMs, clockMs());
  // Its exact time selects any step, even one whose clock was wrong.
  if (times.includes(atMs)) return found.find((i) => times[i] === atMs) ?? times.lastIndexOf(atMs);
  if (found.at(-1) === -1) throw tooEarlyError(folder);
  if (found.length === 1) return found[0];
  const text = 'the clock was set back, so the state of that time is uncertain';
  const flags = found
    .filter((i) => i >= 0)
    .slice(0, SHOWN_TIMES_MAX)
    .map((i) => `--at ${isoTime(times[i])}`);
  const remedy = `choose one of these, which are listed from the oldest state: ${flags.join(', ')}`;
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: folder=${folder.path}; ${remedy}`);
}

function tooEarlyError(folder: BackupFolder): TangoError {
  const text = `the backup has no state for that time; it has ${describe(folder)}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

/**
 * Finds the newest step up to `wanted` whose positions are all in intact files. `gapAt` is the end of the
 * newest file that a later step lacks.
 */
async function newestIntact(folder: BackupFolder, wanted: Step) {
  const [verified, disconnected] = [new Set<BackupFile>(), new Set<BackupFile>()];
  const areIntact = async (files: readonly BackupFile[]): Promise<boolean> => {
    for (const file of files.filter((one) => !verified.has(one))) {
      if ((await folder.read(file)).last?.end !== file.end) return false;
      verified.add(file);
    }
    return true;
  };
  let state: State | undefined;
  let gapAt: number | undefined;
  for (const file of folder.files.toReversed()) {
    // A merged file may also have earlier steps than its name says, so the search continues below it.
    if (state !== undefined && byAge(file, state.step) <= 0) break;
    if (disconnected.has(file) || file.first > wanted.end) continue;
    const { last: step } = await folder.read(file, { isWanted: (one) => byAge(one, wanted) <= 0 });
    if (step === undefined || (state !== undefined && byAge(step, state.step) <= 0)) continue;
    let chain: BackupFile[];
    do chain = folder.chainOf(file, step.trimMark);
    while (!(await areIntact(chain.slice(1))));
    if (chain[chain.length - 1].first <= step.trimMark) state = { step, chain };
    else {
      gapAt ??= chain[chain.length - 1].first;
      for (const one of chain) disconnected.add(one);
    }
  }
  return { state, gapAt };
}

export function withAge(time: number): string {
  return `${isoTime(time)} (${count(Math.round((clockMs() - time) / 1000), 'second')} old)`;
}

/** Describes the times that can be restored, according to the names of the files. */
export function describe(folder: BackupFolder): string {
  const complete = folder.complete();
  const [last, times] = [complete.at(-1), complete.map(({ time }) => time).sort((a, b) => a - b)];
  if (last === undefined) return `${folder.path}: no complete state`;
  const highest = times[times.length - 1];
  const note = highest === last.time ? '' : `${isoTime(highest)}, but the newest state is dated `;
  return `${folder.path}: ${isoTime(times[0])} to ${note}${withAge(last.time)}, position ${last.end}`;
}
