/** Threads that work on the queue `jobs` until they are killed. */
import type { Tango } from '../../tango.ts';
import type { Peer } from '../processes/peer.ts';
import type { OpenedLogs } from '../support/opened-logs.ts';

/** Resolves once a new thread runs a job, which it never finishes. */
export async function holdJob(logs: OpenedLogs, owner: Tango): Promise<Peer> {
  const peer = (await logs.attachThread(owner)).start(async ({ tango, report }) => {
    await (await tango.jobs('jobs')).work(() => new Promise(() => report()));
  });
  await peer.reported();
  return peer;
}

/** Starts a thread that increments each job's key in the map `done`, in the transaction that finishes it. */
export async function countJobs(
  logs: OpenedLogs,
  owner: Tango,
  concurrency: number,
): Promise<Peer> {
  const peer = await logs.attachThread(owner);
  await peer.run(async ({ tango }, concurrency) => {
    const done = await tango.map<string, number>('done');
    void (await tango.jobs('jobs')).work(
      async (job) => {
        if (job.data === 'fails') throw new Error('as always');
        await tango.transact(() => {
          done.updateSync(job.key, (count = 0) => count + 1);
          job.finishSync();
        });
      },
      { concurrency },
    );
  }, concurrency);
  return peer;
}
