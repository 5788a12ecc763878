/** A thread that opens a large object from its checkpoint. */
import { workerData } from 'node:worker_threads';
import { attach, type TangoHandle } from '../../../index.ts';
import { serveOrders } from '../../harness/order-thread.ts';
import { type Kind, openObject, timed } from './elements.ts';

export interface OpenerData {
  readonly handle: TangoHandle;
  readonly kind: Kind;
  readonly elements: number;
}

export const ELEMENTS_WORKER = new URL(import.meta.url);

/**
 * `open` opens the object and returns the duration. `pause` returns the longest event-loop pause during the
 * last `open`. Both results are in milliseconds.
 */
export type OpenerRequest = 'open' | 'pause';

async function open({ handle, kind, elements }: OpenerData) {
  const tango = await attach(handle, { link: 'direct' });
  let longestMs = 0;
  const run = async (request: OpenerRequest): Promise<number> => {
    if (request === 'pause') return longestMs;
    const { ms, pauseMs } = await timed(async () => {
      const found = await openObject(tango, kind);
      if (found !== elements)
        throw new Error(`elements are missing: found=${found}, expected=${elements}`);
    });
    longestMs = pauseMs;
    return ms;
  };
  return { run, [Symbol.asyncDispose]: () => tango.close() };
}

void serveOrders<OpenerRequest>(() => open(workerData as OpenerData));
