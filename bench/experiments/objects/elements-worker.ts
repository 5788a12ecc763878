/** A thread that opens a large object from its checkpoint. */
import { workerData } from 'node:worker_threads';
import { attach } from '../../../index.ts';
import { serveRequests } from '../../harness/threads.ts';
import { type OpenerData, openObject, type Timing, timed } from './elements.ts';

void serveRequests<'open', Timing>(async () => {
  const { handle, kind, elements } = workerData as OpenerData;
  const tango = await attach(handle, { link: 'direct' });
  const openAndCheck = async (): Promise<void> => {
    const found = await openObject(tango, kind);
    if (found !== elements)
      throw new Error(`elements are missing: found=${found}, expected=${elements}`);
  };
  return { run: () => timed(openAndCheck), [Symbol.asyncDispose]: () => tango.close() };
});
