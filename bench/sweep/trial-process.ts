/**
 * The entry file of a trial's process. It receives one request, sends one reply, and exits when its parent
 * disconnects or dies.
 */
import { existsSync, readFileSync } from 'node:fs';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { type Failure, failureOf } from '../workloads/module-calls.ts';
import { loadWorkloads } from './load-workloads.ts';
import type { WatchdogData } from './orphan-worker.ts';
import type { Trial, TrialResult } from './trial.ts';

export interface TrialRequest {
  readonly trial: Trial;
  /** The process id of the parent. */
  readonly parent: number;
  /** The folders that this process removes if the parent dies. */
  readonly folders: readonly string[];
  /** The URL of the workload's module. Defaults to the built-in workloads. */
  readonly workloads?: string | undefined;
  readonly warmUpMs?: number | undefined;
}

/** `cpuMs` is the CPU time of the trial's process, including its threads and its child processes. */
export type TrialReply = { readonly result: TrialResult; readonly cpuMs: number } | Failure;

const ORPHAN_WORKER = new URL(`./orphan-worker${extname(import.meta.url)}`, import.meta.url);
const STAT = '/proc/self/stat';

let isMeasuring = false;

// `process.send` is undefined unless `runTrial()` started this process.
if (process.send !== undefined) {
  process.once('disconnect', () => {
    // A disconnect during the trial means that the parent died. The watchdog then cleans up.
    if (!isMeasuring) process.exit();
  });
  process.once('message', (request) => void serve(request as TrialRequest));
}

async function serve(request: TrialRequest): Promise<void> {
  isMeasuring = true;
  const { parent, folders } = request;
  // The watchdog needs its own thread, because a workload may block this thread.
  const watchdog = new Worker(ORPHAN_WORKER, {
    workerData: { parent, folders } satisfies WatchdogData,
  });
  await new Promise((resolve) => watchdog.once('online', resolve));
  watchdog.unref();
  const reply = await measure(request);
  isMeasuring = false;
  if (process.connected) process.send?.(reply);
  else process.exit();
}

async function measure({ trial, workloads, warmUpMs }: TrialRequest): Promise<TrialReply> {
  try {
    const name = trial.point.workload;
    const workload = (await loadWorkloads(workloads)).find((one) => one.name === name);
    if (workload === undefined)
      throw new Error(
        `there is no such workload: workload=${name}; bench --list shows the workloads`,
      );
    const result = await workload.run(trial, warmUpMs);
    const { user, system } = process.cpuUsage();
    return { result, cpuMs: (user + system) / 1000 + childrenCpuMs() };
  } catch (error) {
    return { ...failureOf(Object(error)), error: describe(error) };
  }
}

/** Returns the CPU time of the clients and servers that have exited. Only Linux reports it. */
function childrenCpuMs(): number {
  if (!existsSync(STAT)) return 0;
  // cutime and cstime are the 14th and 15th fields after the program's name, in ticks of 10 ms.
  const fields = readFileSync(STAT, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ');
  return 10 * (Number(fields[13]) + Number(fields[14]));
}

/** Describes an error in one line. For errors that indicate a bug, it adds the top stack frame. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isBug = error instanceof TypeError || error instanceof RangeError;
  const stackFrame = isBug ? /^ +(at .*)$/m.exec(error.stack ?? '')?.[1] : undefined;
  return stackFrame === undefined ? error.message : `${error.message} (${stackFrame})`;
}
