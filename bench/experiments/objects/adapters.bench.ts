/**
 * Profiles Express servers under load to compare the time spent in tangolog's adapters with the time spent
 * in the middleware that uses them. Each request updates a rate limit, a session, or both.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { Worker } from 'node:worker_threads';
import { open } from '../../../index.ts';
import { type Experiment } from '../../harness/experiment.ts';
import type { Middleware, Samples } from './adapters-worker.ts';

const WORKER = new URL('./adapters-worker.js', import.meta.url);
const PACKAGES = ['express', 'express-rate-limit', 'express-session'];

const parameters = {
  uses: { quick: ['both'], default: ['both'], full: ['both', 'sessions', 'rate limit'] },
  threads: { quick: 1, full: 8 },
  /** Requests per thread in the cold phase and in the warm phase. */
  requests: { quick: [160], full: [4800, 3200] },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'adapters',
  title: 'Overhead of the Express adapters',
  description:
    "The share of a server's time spent in the Express adapters and in their middleware.",
  parameters,
  async run({ uses, threads, requests }, report) {
    if (!PACKAGES.every(isInstalled))
      return report.note(`Nothing was measured: this experiment needs ${PACKAGES.join(', ')}.`);
    report.note(
      "The adapter's share includes appending each change and playing it in every thread.",
    );
    for (const use of uses) {
      for (const [phase, byThread] of (await profileServers(use, threads, requests)).entries()) {
        const total = byThread.flatMap(Object.values).reduce((sum, count) => sum + count, 0);
        const percent = (category: keyof Samples): number =>
          (100 * byThread.reduce((sum, samples) => sum + samples[category], 0)) / total;
        report.add({
          name: use,
          unit: '%',
          value: percent('adapter'),
          parameters: { threads, warm: phase > 0 },
          peers: { package: percent('package') },
          details: { collector: percent('collector') },
        });
      }
    }
  },
};

/** Resolves to the samples of each phase, by thread. */
async function profileServers(
  use: Middleware,
  threads: number,
  phases: readonly number[],
): Promise<Samples[][]> {
  await using tango = await open();
  const workerData = { handle: tango.handle, use };
  const workers = Array.from({ length: threads }, () => new Worker(WORKER, { workerData }));
  try {
    const byPhase: Samples[][] = [];
    for (const requests of phases) {
      for (const worker of workers) worker.postMessage(requests);
      byPhase.push((await Promise.all(workers.map((worker) => once(worker, 'message')))).flat());
    }
    return byPhase;
  } finally {
    await Promise.all(workers.map((worker) => worker.terminate()));
  }
}

function isInstalled(name: string): boolean {
  try {
    createRequire(import.meta.url).resolve(name);
    return true;
  } catch {
    return false;
  }
}
