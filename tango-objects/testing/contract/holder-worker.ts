/**
 * A worker for places.test.ts. It runs each job under a lock permit, and is killed while holding a job and
 * a permit.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';

export interface HolderConfig {
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly permits: number;
  /**
   * The 1-based number of the job that the worker never finishes. It posts that job's key and continues
   * with other jobs.
   */
  readonly stuckJob: number;
  /** The maximum number of jobs to start. */
  readonly jobsMax: number;
}

async function run({ handle, link, permits, stuckJob, jobsMax }: HolderConfig): Promise<void> {
  const tango = await attach(handle, { link });
  const jobs = await tango.jobs('jobs');
  const tokens = await tango.map<string, number[]>('tokens');
  const lock = await tango.lock('lock', { permits });
  const stop = new AbortController();
  let begun = 0;
  setInterval(() => {}, 1000);
  await jobs.work(
    async (job) => {
      const number = ++begun;
      if (number === jobsMax) stop.abort();
      await using hold = await lock.acquire();
      if (number === stuckJob) await new Promise(() => parentPort?.postMessage(job.key));
      const finish = (): void => {
        tokens.updateSync(job.key, (before = []) => [...before, hold.token]);
        job.finishSync();
      };
      await tango.transact(finish, { durability: number % 2 === 0 ? 'later' : 'commit' });
    },
    { concurrency: 3, signal: stop.signal },
  );
}

void run(workerData as HolderConfig);
