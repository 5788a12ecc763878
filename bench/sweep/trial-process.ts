/**
 * The process of one trial: it is told what to measure, answers once, and ends when its parent lets go of it
 * or is gone.
 */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { loadWorkloads } from './load-workloads.ts';
import type { Guarded } from './orphan-worker.ts';
import type { Trial, TrialResult } from './trial.ts';

export interface TrialOrder {
  readonly trial: Trial;
  /** Id of the process that asks. */
  readonly parent: number;
  /** Folders that go with this process if the parent cannot remove them any more. */
  readonly folders: readonly string[];
  /** URL of the module that exports `workloads`; undefined: the usual one. */
  readonly workloads?: string | undefined;
}

export type TrialAnswer =
  | { readonly result: TrialResult /** Of all its threads. */; readonly cpuMs: number }
  | { readonly error: string };

const ORPHAN_WORKER = new URL(`./orphan-worker${extname(import.meta.url)}`, import.meta.url);

let isMeasuring = false;

// Undefined where this was not started by runTrial().
if (process.send !== undefined) {
  process.once('disconnect', () => {
    // In the middle of a trial the parent is gone, and the guard ends everything.
    if (!isMeasuring) process.exit();
  });
  process.once('message', (order) => void serve(order as TrialOrder));
}

async function serve(order: TrialOrder): Promise<void> {
  isMeasuring = true;
  const { parent, folders } = order;
  // In a thread of its own: a workload may block this one.
  const guard = new Worker(ORPHAN_WORKER, { workerData: { parent, folders } satisfies Guarded });
  await new Promise((resolve) => guard.once('online', resolve));
  guard.unref();
  const found = await answer(order);
  isMeasuring = false;
  if (process.connected) process.send?.(found);
  else process.exit();
}

async function answer({ trial, workloads }: TrialOrder): Promise<TrialAnswer> {
  try {
    const name = trial.point.workload;
    const workload = (await loadWorkloads(workloads)).find((one) => one.name === name);
    if (workload === undefined) throw new Error(`there is no workload ${name}`);
    const result = await workload.run(trial);
    const { user, system } = process.cpuUsage();
    return { result, cpuMs: (user + system) / 1000 };
  } catch (error) {
    return { error: describe(error) };
  }
}

/** One line; with the place, where the message alone does not say what is wrong. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const isBug = error instanceof TypeError || error instanceof RangeError;
  const place = isBug ? /^ +(at .*)$/m.exec(error.stack ?? '')?.[1] : undefined;
  return place === undefined ? error.message : `${error.message} (${place})`;
}
