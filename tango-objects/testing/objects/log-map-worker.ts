/** A worker for the log map tests. It overwrites values until it has finished or is killed. */
import { parentPort, workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { type ChurnOptions, type ChurnValue, churn } from '../support/churn-values.ts';

interface WorkerConfig {
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly wear: ChurnOptions;
}

async function main(): Promise<void> {
  const config = workerData as WorkerConfig;
  const tango = await attach(config.handle, { link: config.link });
  const map = await tango.map<number, ChurnValue>('m', { values: 'log' });
  await churn(map, config.wear, (turn) => parentPort?.postMessage(turn));
  await tango.close();
}

void main();
