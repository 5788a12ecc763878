/** A worker for job-places.test.ts. It starts two jobs, finishes one early, and waits to be killed. */
import { workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';

async function run(handle: TangoHandle): Promise<void> {
  const jobs = await (await attach(handle)).jobs('jobs');
  await jobs.work(
    async (job) => {
      await job.progress('begun');
      if (job.key === 'early') await job.finish();
      await new Promise(() => setInterval(() => {}, 1000));
    },
    { concurrency: 2 },
  );
}

void run(workerData as TangoHandle);
