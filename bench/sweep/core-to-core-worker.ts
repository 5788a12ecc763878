/** The worker of core-to-core.ts. It spins and passes the baton straight back, until it is terminated. */
import { parentPort, workerData } from 'node:worker_threads';
import { Baton } from '../../shared-memory/baton.ts';
import { Turn } from './core-to-core.ts';

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) {
  const baton = new Baton(workerData as Int32Array, 0);
  parentPort.postMessage('ready');
  for (;;) if (baton.isTurnOf(Turn.WORKER)) baton.passWithoutNotify(Turn.MAIN);
}
