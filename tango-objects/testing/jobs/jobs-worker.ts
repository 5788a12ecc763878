/** A test worker that runs jobs until it receives a message or is terminated. */
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';

export interface JobsWorkerConfig {
  readonly handle: TangoHandle;
  /**
   * 'count' increments the job's key in a map, in the transaction that finishes the job. 'hold' never
   * finishes.
   */
  readonly what: 'count' | 'hold';
  readonly concurrency: number;
}

async function run({ handle, what, concurrency }: JobsWorkerConfig): Promise<void> {
  const tango = await attach(handle);
  const jobs = await tango.jobs<string>('jobs');
  const done = await tango.map<string, number>('done');
  const stop = new AbortController();
  parentPort?.once('message', () => stop.abort());
  const work = jobs.work(
    async (job) => {
      if (what === 'hold') {
        parentPort?.postMessage(job.key);
        return new Promise((resolve) => setTimeout(resolve, 60_000));
      }
      if (job.data === 'fails') throw new Error('as always');
      await tango.transact(() => {
        done.setSync(job.key, (done.get(job.key) ?? 0) + 1);
        job.finishSync();
      });
    },
    { concurrency, signal: stop.signal },
  );
  if (what === 'count') parentPort?.postMessage('works');
  await work;
  await tango.close();
}

if (!isMainThread) void run(workerData as JobsWorkerConfig);
