/** A worker that pushes to a queue or takes from it, until it is killed or receives END_MARK. */
import { isMainThread, parentPort, workerData } from 'node:worker_threads';
import { attach, type Tango, TangoError } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import type { TangoQueue } from '../../queue/tango-queue.ts';

/**
 * A `producer` reports each element once it is in the log, and a `taker` once it has received it. A `mover`
 * moves elements to a map.
 */
export type QueueRole = 'producer' | 'taker' | 'mover';

export interface QueueWorkerData {
  readonly handle: TangoHandle;
  readonly link: 'mailbox' | 'direct';
  readonly role: QueueRole;
  readonly queue: string;
  /** The name of the map that counts how often each element was moved. */
  readonly moved: string;
  /** A producer pushes the numbers in [first, end). */
  readonly first: number;
  readonly end: number;
}

/** Posted before any element. */
export const READY = -1;
/** Stops the worker that takes it. */
export const END_MARK = -2;

async function produce(queue: TangoQueue<number>, { first, end }: QueueWorkerData): Promise<void> {
  for (let element = first; element < end; element++) {
    await queue.push(element);
    parentPort?.postMessage(element);
  }
}

async function takeAll(queue: TangoQueue<number>): Promise<void> {
  for (;;) {
    const element = await queue.take();
    if (element === END_MARK) return;
    parentPort?.postMessage(element);
  }
}

/** Moves each element exactly once: one transaction removes it from the queue and adds it to the map. */
async function moveAll(tango: Tango, queue: TangoQueue<number>, name: string): Promise<void> {
  const moved = await tango.map<number, number>(name);
  const move = (): number | undefined => {
    const element = queue.shiftSync();
    if (element === undefined || element === END_MARK) return element;
    moved.setSync(element, (moved.get(element) ?? 0) + 1);
    return element;
  };
  // Open the feed first, so that a push is not missed if it happens before the wait.
  const changes = tango.changes({ objects: [queue.name] })[Symbol.asyncIterator]();
  for (;;) {
    const element = await tango.transact(move);
    if (element === END_MARK) return;
    if (element === undefined) await changes.next();
    else parentPort?.postMessage(element);
  }
}

async function run(data: QueueWorkerData): Promise<void> {
  const tango = await attach(data.handle, { link: data.link });
  const queue = await tango.queue<number>(data.queue);
  parentPort?.postMessage(READY);
  try {
    if (data.role === 'producer') await produce(queue, data);
    else if (data.role === 'taker') await takeAll(queue);
    else await moveAll(tango, queue, data.moved);
  } catch (error) {
    // ERR_CLOSED means that the test has already failed and reports its own error.
    if (!(error instanceof TangoError) || error.code !== 'ERR_CLOSED') throw error;
  } finally {
    await tango.close();
  }
}

if (!isMainThread) void run(workerData as QueueWorkerData);
