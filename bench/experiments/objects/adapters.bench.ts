/**
 * What an adapter adds to a request, beside what the package around it adds. The same requests go through
 * three middlewares in turn, and the processor time of the whole process is compared:
 *
 *   bare ── + the package, with a store that does nothing ──▶ package ── + the real store ──▶ adapter
 */
import { createRequire } from 'node:module';
import { open } from '../../../index.ts';
import { type Experiment, noteTurns } from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/round-threads.ts';
import type { Layer, RequestOrder, Use } from './adapters-worker.ts';

const WORKER = new URL('./adapters-worker.js', import.meta.url);
const PACKAGES = ['express-rate-limit', 'express-session'];
const USES: readonly Use[] = ['rate limit', 'session, read', 'session, changed'];

const parameters = {
  threads: { quick: [1], full: [8] },
  /** Of all threads in a round. */
  requests: { quick: 32, full: 9600 },
  /** Each thread compiles the code for itself. */
  warmUp: { quick: 0, full: 6 },
  rounds: { quick: 1, full: 3 },
} as const;

export const experiment: Experiment<typeof parameters> = {
  name: 'adapters',
  title: 'Adapters within their packages',
  description:
    'Processor time per request of the stores for Express, beside that of their packages.',
  parameters,
  async run({ threads: all, requests, warmUp, rounds }, report) {
    if (!PACKAGES.every(isInstalled)) return report.note(`It needs ${PACKAGES.join(', ')}.`);
    noteTurns(report, Math.max(...all));
    report.note("The adapter's time includes the log, and playing each change in every thread.");
    for (const threads of all) {
      await using tango = await open();
      await using servers = await RoundThreads.start<RequestOrder>(
        WORKER,
        Array(threads).fill(tango.handle),
      );
      const nsOf = async (use: Use, layer: Layer): Promise<number> => {
        const before = process.cpuUsage();
        await servers.ask(Array(threads).fill({ use, layer, requests: requests / threads }));
        const { user, system } = process.cpuUsage(before);
        return (1000 * (user + system)) / requests;
      };
      for (const use of USES) {
        const times: Record<Layer, number[]> = { bare: [], package: [], adapter: [] };
        for (let round = 0; round < warmUp + rounds; round++) {
          for (const layer of ['bare', 'package', 'adapter'] as const)
            times[layer].push(await nsOf(use, layer));
        }
        const median = (layer: Layer): number => spreadOf(times[layer].slice(warmUp)).median;
        report.add({
          name: use,
          unit: 'ns',
          value: median('adapter'),
          parameters: { threads },
          details: { bare: median('bare'), 'idle store': median('package') },
        });
        const added = (to: Layer, from: Layer): string =>
          `${((median(to) - median(from)) / 1000).toFixed(1)} µs`;
        report.note(
          `${use}, threads=${threads}: the package adds ${added('package', 'bare')}, ` +
            `the adapter ${added('adapter', 'package')}.`,
        );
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
