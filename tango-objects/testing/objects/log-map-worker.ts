/** A worker for the log map tests. It overwrites values until it has finished or is killed. */
import { parentPort, workerData } from 'node:worker_threads';
import { attach } from 'tangolog';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { type Wear, type WornValue, wear } from '../support/worn-values.ts';

interface Orders {
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly wear: Wear;
}

async function main(): Promise<void> {
  const orders = workerData as Orders;
  const tango = await attach(orders.handle, { link: orders.link });
  const map = await tango.map<number, WornValue>('m', { values: 'log' });
  await wear(map, orders.wear, (turn) => parentPort?.postMessage(turn));
  await tango.close();
}

void main();
