/**
 * Profiles Express servers under load to compare the time spent in tangolog's adapters with the time spent
 * in the middleware that uses them. Each request updates a rate limit, a session, or both.
 */
import { createRequire } from 'node:module';
import { open } from '../../../index.ts';
import { watchLog } from '../../harness/evidence.ts';
import type { Experiment } from '../../harness/experiment.ts';
import { RoundThreads } from '../../harness/threads.ts';
import type { Samples } from './adapters-worker.ts';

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
      await using tango = await open();
      const data = Array.from({ length: threads }, () => ({ handle: tango.handle, use }));
      await using servers = await RoundThreads.start<number, Samples>(WORKER, data);
      for (const [phase, count] of requests.entries()) {
        const workOf = watchLog(tango, threads);
        const byThread = await servers.ask(data.map(() => count));
        const total = byThread.flatMap(Object.values).reduce((sum, count) => sum + count, 0);
        const percent = (category: keyof Samples): number =>
          (100 * byThread.reduce((sum, samples) => sum + samples[category], 0)) / total;
        const result = {
          name: use,
          unit: '%',
          value: percent('adapter'),
          parameters: { threads, warm: phase > 0 },
          peers: { package: percent('package') },
          details: { collector: percent('collector') },
        };
        report.add(result, workOf(threads * count));
      }
    }
  },
};

function isInstalled(name: string): boolean {
  try {
    createRequire(import.meta.url).resolve(name);
    return true;
  } catch {
    return false;
  }
}
