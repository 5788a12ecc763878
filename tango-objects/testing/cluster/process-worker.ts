/**
 * A process that shares a log in etcd. Its two threads run transactions until they are stopped or killed,
 * and each thread writes its notes to its own file.
 */
import { appendFileSync } from 'node:fs';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { Random } from '../../../actors/simulation/random.ts';
import type { EtcdOptions } from '../../../runtime/cluster/etcd/etcd-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { attach, open, type Tango } from '../../tango.ts';
import { ListTransactions, type Note } from './list-transactions.ts';

export interface ProcessConfig {
  readonly etcd: EtcdOptions;
  /** The two threads use this client number and the next. */
  readonly client: number;
  readonly seed: number;
  /** The folder for the notes. */
  readonly folder: string;
}

export const OPTIONS = { logBytes: 4 * 2 ** 20, sessionTimeoutMs: 3000, actorThreads: 1 };

interface ThreadData extends ProcessConfig {
  readonly handle: TangoHandle;
}

if (isMainThread) process.once('message', (config) => void runOwner(config as ProcessConfig));
else void runThread(workerData as ThreadData);

async function runOwner(config: ProcessConfig): Promise<void> {
  const tango = await open({ ...OPTIONS, etcd: config.etcd });
  const data: ThreadData = { ...config, client: config.client + 1, handle: tango.handle };
  const worker = new Worker(new URL(import.meta.url), { workerData: data });
  const ended = new Promise((resolve) => worker.once('exit', resolve));
  let isStopping = false;
  process.once('message', () => {
    isStopping = true;
    worker.postMessage('stop');
  });
  process.send?.('runs');
  await run(tango, config, () => isStopping);
  await ended;
  await tango.close();
  process.disconnect();
}

async function runThread(data: ThreadData): Promise<void> {
  const tango = await attach(data.handle);
  let isStopping = false;
  parentPort?.once('message', () => {
    isStopping = true;
  });
  await run(tango, data, () => isStopping);
  await tango.close();
}

async function run(tango: Tango, config: ProcessConfig, isOver: () => boolean): Promise<void> {
  const { client, seed, folder } = config;
  const report = (note: Note): void => {
    appendFileSync(`${folder}/${client}`, `${JSON.stringify(note)}\n`);
  };
  const random = new Random(seed, `client ${client}`);
  await (await ListTransactions.open(tango, random, client, report)).run(isOver);
}
