/**
 * A process that shares a log in etcd. Its two threads run transactions until they are stopped or killed,
 * and each thread writes its notes to its own file.
 */
import { appendFileSync } from 'node:fs';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { Random } from '../../../actors/testing/simulation/random.ts';
import type { EtcdOptions } from '../../../runtime/cluster/etcd/etcd-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { ListTransactions, type Note } from './list-transactions.ts';

export interface ProcessOrder {
  readonly etcd: EtcdOptions;
  /** The two threads use this client number and the next. */
  readonly client: number;
  readonly seed: number;
  /** The folder for the notes. */
  readonly folder: string;
}

export const OPTIONS = { logBytes: 4 * 2 ** 20, sessionTimeoutMs: 3000, actorThreads: 1 };

interface ThreadData extends ProcessOrder {
  readonly handle: TangoHandle;
}

if (isMainThread) process.once('message', (order) => void ownerRuns(order as ProcessOrder));
else void threadRuns(workerData as ThreadData);

async function ownerRuns(order: ProcessOrder): Promise<void> {
  const tango = await open({ ...OPTIONS, etcd: order.etcd });
  const data: ThreadData = { ...order, client: order.client + 1, handle: tango.handle };
  const worker = new Worker(new URL(import.meta.url), { workerData: data });
  const ended = new Promise((resolve) => worker.once('exit', resolve));
  let isStopping = false;
  process.once('message', () => {
    isStopping = true;
    worker.postMessage('stop');
  });
  process.send?.('runs');
  await run(tango, order, () => isStopping);
  await ended;
  await tango.close();
  process.disconnect();
}

async function threadRuns(data: ThreadData): Promise<void> {
  const tango = await attach(data.handle);
  let isStopping = false;
  parentPort?.once('message', () => {
    isStopping = true;
  });
  await run(tango, data, () => isStopping);
  await tango.close();
}

async function run(tango: Tango, order: ProcessOrder, isOver: () => boolean): Promise<void> {
  const { client, seed, folder } = order;
  const tell = (note: Note): void => {
    appendFileSync(`${folder}/${client}`, `${JSON.stringify(note)}\n`);
  };
  const random = new Random(seed, `client ${client}`);
  await (await ListTransactions.open(tango, random, client, tell)).run(isOver);
}
