/**
 * The time of the stores for Express beside that of their packages, by profiles of servers under load. Every
 * request is counted, and changes its session.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { Worker } from 'node:worker_threads';
import { open } from '../../../index.ts';
import { type Experiment, noteTurns } from '../../harness/experiment.ts';
import type { Samples, Use } from './adapters-worker.ts';

const WORKER = new URL('./adapters-worker.js', import.meta.url);
const PACKAGES = ['express', 'express-rate-limit', 'express-session'];

const parameters = {
  uses: { quick: ['both'], full: ['both', 'sessions', 'rate limit'] },
  threads: { quick: 1, full: 8 },
  /** Of each thread: first cold, then warm. */
  requests: { quick: [160], full: [4800, 3200] },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'adapters',
  title: 'Adapters within their packages',
  description: "The part of a server's time that the stores for Express take, and their packages.",
  parameters,
  async run({ uses, threads, requests }, report) {
    if (!PACKAGES.every(isInstalled)) return report.note(`It needs ${PACKAGES.join(', ')}.`);
    noteTurns(report, threads);
    report.note("The adapter's time includes the log, and playing each change in every thread.");
    for (const use of uses) {
      for (const [phase, all] of (await profiles(use, threads, requests)).entries()) {
        const total = all.flatMap(Object.values).reduce((sum, one) => sum + one, 0);
        const percent = (owner: keyof Samples): number =>
          (100 * all.reduce((sum, one) => sum + one[owner], 0)) / total;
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

/** For each phase, those of each thread. */
async function profiles(
  use: Use,
  threads: number,
  phases: readonly number[],
): Promise<Samples[][]> {
  await using tango = await open();
  const workerData = { handle: tango.handle, use };
  const workers = Array.from({ length: threads }, () => new Worker(WORKER, { workerData }));
  try {
    const all: Samples[][] = [];
    for (const requests of phases) {
      for (const worker of workers) worker.postMessage(requests);
      all.push((await Promise.all(workers.map((worker) => once(worker, 'message')))).flat());
    }
    return all;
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
