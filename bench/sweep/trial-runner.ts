/**
 * Runs one trial in its own process, and removes its processes and files even if it fails:
 *
 *   this process ── request ──▶ trial-process ── starts ──▶ threads, servers
 *                ◀── reply ───  └──────────── one process group ───────────┘
 */

import { type ChildProcess, fork } from 'node:child_process';
import { extname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Random } from '../../actors/simulation/random.ts';
import { OtherLoad } from '../run/other-load.ts';
import { STEADY } from '../workloads/warm-up-rule.ts';
import { ScratchFolders } from './scratch-folders.ts';
import type { Trial, TrialResult } from './trial.ts';
import type { TrialReply, TrialRequest } from './trial-process.ts';

const PROCESS = fileURLToPath(
  new URL(`./trial-process${extname(import.meta.url)}`, import.meta.url),
);

/** The time allowed for a trial's setup and teardown, such as filling maps with millions of keys. */
const PREPARATION_MS_MAX = 120_000;
/** On a busy machine, a trial may take up to this multiple of its nominal duration. */
const SLOWDOWN_MAX = 10;
/** The time that the children of a trial's process get to notice its exit and clean up. */
const CLEAN_UP_MS_MAX = 500;
/** The time to wait for the children after they have been killed for exceeding that time. */
const KILL_MS_MAX = 200;
const POLL_MS = 10;
/** The number of trailing characters of standard error that are retained to explain a crash. */
const ERROR_TEXT_MAX = 8192;
const OUT_OF_SPACE = /^(ERR_LOG_FULL|ERR_DISK_FULL|ERR_WORKER_OUT_OF_MEMORY|ENOSPC|SQLITE_FULL)$/;

/** `otherLoad` is the fraction of the machine's CPU time that other processes used. */
export type TrialOutcome =
  | { readonly result: TrialResult; readonly otherLoad: number }
  /** `failure` completes a sentence that starts with "The trial". */
  | { readonly failure: string; readonly code?: string | undefined; readonly otherLoad: number }
  | 'interrupted';

export interface TrialOptions {
  /** Aborting this signal kills the trial. */
  readonly stop: AbortSignal;
  /** The module that exports the workloads. Defaults to the built-in workloads. */
  readonly workloads?: URL | undefined;
  /** How long the trial may run before it is killed. See `deadlineOf` for the default. */
  readonly deadlineMs?: number | undefined;
  /** Extends the default deadline. */
  readonly loadingMs?: number | undefined;
  /** Replaces the duration of the workload's warm-up. */
  readonly warmUpMs?: number | undefined;
}

/** Runs a trial. Resolves after its process has exited, and its children have exited or been killed. */
export async function runTrial(trial: Trial, options: TrialOptions): Promise<TrialOutcome> {
  const { stop, deadlineMs = deadlineOf(trial, options) } = options;
  if (stop.aborted) return 'interrupted';
  using scratch = new ScratchFolders();
  const others = new OtherLoad();
  // Use a separate process group, so that Ctrl-C reaches only this process.
  const child = fork(PROCESS, {
    detached: true,
    env: scratch.environment,
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
  });
  const errorText = collectStderr(child);
  const exited = exitOf(child);
  let reply: TrialReply | undefined;
  let otherLoad = 0;
  let hasTimedOut = false;
  child.once('message', (message) => {
    reply = message as TrialReply;
    otherLoad = others.share('cpuMs' in reply ? reply.cpuMs : 0);
    // The child exits when it is disconnected.
    child.disconnect();
  });
  const kill = (): unknown => child.kill('SIGKILL');
  const timer = setTimeout(() => {
    hasTimedOut = true;
    kill();
  }, deadlineMs);
  stop.addEventListener('abort', kill);
  const request: TrialRequest = {
    trial,
    parent: process.pid,
    folders: scratch.paths,
    workloads: options.workloads?.href,
    warmUpMs: options.warmUpMs,
  };
  // Ignore a send error: if the child has died, its exit reports that.
  child.send(request, () => {});
  const exitReason = await exited;
  clearTimeout(timer);
  stop.removeEventListener('abort', kill);
  await waitForGroupOrKill(child.pid);
  if (stop.aborted) return 'interrupted';
  if (hasTimedOut)
    return { failure: `timed out after ${deadlineMs / 1000} s and was killed`, otherLoad };
  if (reply === undefined) return { failure: `${exitReason}${lastError(errorText())}`, otherLoad };
  if ('error' in reply) return { failure: `failed: ${reply.error}`, code: reply.code, otherLoad };
  return { result: reply.result, otherLoad };
}

function deadlineOf({ point, seconds }: Trial, { loadingMs = 0, warmUpMs }: TrialOptions): number {
  const loadsMs = seconds * 1000 + (Number(warmUpMs ?? point.knobs.warmUpMs) || 0);
  return PREPARATION_MS_MAX + loadingMs + STEADY.msMax + SLOWDOWN_MAX * loadsMs;
}

/**
 * Like `runTrial`. A load that keeps adding data can run out of space because of the default warm-up. Its
 * trial then runs again with the short warm-up.
 */
export async function runTrialWithinSpace(
  trial: Trial,
  options: TrialOptions,
): Promise<TrialOutcome> {
  const first = await runTrial(trial, options);
  if (first === 'interrupted' || 'result' in first || !OUT_OF_SPACE.test(first.code ?? ''))
    return first;
  if (trial.hasShortWarmUp) return first;
  const second = await runTrial({ ...trial, hasShortWarmUp: true }, options);
  if (second === 'interrupted' || 'failure' in second) return second;
  // Only a result names its rule. If the duration was fixed, the second trial succeeded by chance.
  if (second.result.warmUp?.rule !== 'short') return first;
  const note = `A trial failed with ${first.code} and ran again with the short warm-up.`;
  return { ...second, result: { ...second.result, notes: [...second.result.notes, note] } };
}

/** Resolves to a description of how the process exited. Never rejects. */
function exitOf(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('exit', (code, signal) => {
      resolve(signal === null ? `exited with code ${code}` : `was killed by ${signal}`);
    });
    child.on('error', ({ message }) => {
      if (child.pid === undefined) resolve(`could not start: ${message}`);
    });
  });
}

function collectStderr({ stderr }: ChildProcess): () => string {
  let text = '';
  stderr?.setEncoding('utf8').on('data', (chunk: string) => {
    text = (text + chunk).slice(-ERROR_TEXT_MAX);
  });
  return () => text;
}

/** Extracts the last error line from Node's output, which also contains warnings, source code and a stack. */
function lastError(text: string): string {
  const line = text.match(/^(?:FATAL ERROR|\w*Error\b).*$/gm)?.at(-1);
  return line === undefined ? '' : `: ${line}`;
}

/** Waits for the rest of the trial's process group to exit, and kills it if that takes too long. */
async function waitForGroupOrKill(leader: number | undefined): Promise<void> {
  if (leader === undefined) return;
  const startMs = performance.now();
  let isKilled = false;
  while (signalGroup(leader, 0)) {
    const elapsedMs = performance.now() - startMs;
    if (elapsedMs > CLEAN_UP_MS_MAX && !isKilled) isKilled = signalGroup(leader, 'SIGKILL');
    // Stop waiting eventually, because a zombie remains in the process table.
    if (elapsedMs > CLEAN_UP_MS_MAX + KILL_MS_MAX) return;
    await sleep(POLL_MS);
  }
}

/** Signals a process group. Returns false if the group no longer exists. */
function signalGroup(leader: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-leader, signal);
  } catch {
    return false;
  }
}

export interface PlannedTrial {
  /** The index of the point. */
  readonly point: number;
  /** The number of the repeat, starting at 1. */
  readonly repeat: number;
}

/**
 * Returns all trials in the order in which they run, which `seed` determines. The speed of a machine drifts,
 * so each repeat runs every point once, in its own random order. Slow drift then affects all points equally.
 */
export function orderTrials(points: number, repeats: number, seed: number): PlannedTrial[] {
  const random = new Random(seed);
  const order: PlannedTrial[] = [];
  for (let repeat = 1; repeat <= repeats; repeat++) {
    const round = Array.from({ length: points }, (_, point) => ({ point, repeat }));
    // A Fisher-Yates shuffle, so that every order is equally likely.
    for (let last = round.length - 1; last > 0; last--) {
      const other = random.below(last + 1);
      [round[last], round[other]] = [round[other], round[last]];
    }
    order.push(...round);
  }
  return order;
}
