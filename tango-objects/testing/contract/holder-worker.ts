/** A thread of places.test.ts: does each job under a permit, until it is killed with one of each in hand. */
import { parentPort, workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';

export interface HolderOrder {
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly permits: number;
  /** The job that it never ends, counted from 1. It reports that one's key, and goes on with others. */
  readonly keeps: number;
  /** It begins no more jobs than this. */
  readonly jobsMax: number;
}

async function run({ handle, link, permits, keeps, jobsMax }: HolderOrder): Promise<void> {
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
      if (number === keeps) await new Promise(() => parentPort?.postMessage(job.key));
      const finish = (): void => {
        tokens.updateSync(job.key, (before = []) => [...before, hold.token]);
        job.finishSync();
      };
      await tango.transact(finish, { durability: number % 2 === 0 ? 'later' : 'commit' });
    },
    { concurrency: 3, signal: stop.signal },
  );
}

void run(workerData as HolderOrder);
