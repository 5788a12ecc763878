/** Test helpers: worker threads and pool tasks that run jobs with various behaviours. */
import { once } from 'node:events';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { attach, type Job, type Tango, type TangoHandle } from 'tangolog';
import { sleep, within } from '../../../shared-memory/testing/within.ts';

const TIMEOUT_MS = 20_000;

/**
 * What the function does with a job, named by the job's data.
 *
 * - `waits` waits for its signal, and `polls` reads it in a loop that never awaits.
 * - `blocks` ignores its signal and never yields.
 * - `throws` has an uncaught error, and its thread stays alive in an exit listener.
 * - `exits` ends its thread at once, and `outlasts` finishes after a short wait.
 */
export type Behaviour = 'waits' | 'polls' | 'blocks' | 'throws' | 'exits' | 'outlasts';

export interface ThreadConfig {
  readonly handle: TangoHandle;
  readonly names: readonly string[];
  readonly concurrency: number;
}

/**
 * A worker thread that runs jobs. It posts `begun`, the code of each abort, and `ended` once work()
 * resolves.
 */
export class JobThread {
  readonly worker: Worker;
  readonly messages: string[] = [];
  readonly exited: Promise<unknown>;

  constructor({ handle }: Pick<Tango, 'handle'>, names = ['jobs'], concurrency = 1) {
    const order: ThreadConfig = { handle, names, concurrency };
    this.worker = new Worker(new URL(import.meta.url), { workerData: { order } });
    this.worker.on('message', (message: string) => this.messages.push(message));
    this.exited = new Promise((resolve) => this.worker.once('exit', resolve));
  }

  async waitForMessage(message: string, times = 1): Promise<void> {
    while (this.messages.filter((one) => one === message).length < times) {
      await within(TIMEOUT_MS, message, once(this.worker, 'message'));
    }
  }
}

/**
 * A pool task that works on jobs. Each job sets `begun[0]`. Returns the codes with which jobs were aborted.
 */
export async function workInPool(tango: Tango, begun: Int32Array): Promise<string[]> {
  const codes: string[] = [];
  const report = (message: string): void => {
    if (message === 'begun') begun[0] = 1;
    else codes.push(message);
  };
  await (await tango.jobs<Behaviour>('jobs')).work((job) => behave(job, report));
  return codes;
}

/** A pool task that runs workInPool in a nested pool. */
export function workInNestedPool(tango: Tango, begun: Int32Array): Promise<unknown> {
  return tango.pool({ module: new URL(import.meta.url), maxThreads: 1 }).run('workInPool', begun);
}

/** A pool task that never returns. */
export async function waitForever(): Promise<never> {
  for (;;) await sleep(TIMEOUT_MS);
}

async function behave(job: Job<Behaviour>, report: (message: string) => void): Promise<void> {
  report('begun');
  if (job.data === 'outlasts') return void (await sleep(100));
  if (job.data === 'exits') process.exit(1);
  if (job.data === 'throws') {
    process.once('exit', () => {
      report('exiting');
      for (;;);
    });
    void Promise.reject(new Error('unhandled'));
  }
  while (job.data === 'blocks' || (job.data === 'polls' && !job.signal.aborted));
  if (!job.signal.aborted) await once(job.signal, 'abort');
  report(job.signal.reason.code);
  throw job.signal.reason;
}

async function main({ handle, names, concurrency }: ThreadConfig): Promise<void> {
  const report = (message: string): void => parentPort?.postMessage(message);
  const tango = await attach(handle);
  const all = await Promise.all(names.map((name) => tango.jobs<Behaviour>(name)));
  const work = all.map((jobs) => jobs.work((job) => behave(job, report), { concurrency }));
  report(
    await Promise.all(work).then(
      () => 'ended',
      (error) => `rejected with ${error.code}`,
    ),
  );
}

if (!isMainThread && workerData?.order !== undefined) void main(workerData.order as ThreadConfig);
