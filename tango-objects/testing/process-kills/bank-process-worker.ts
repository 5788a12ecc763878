/**
 * A process that opens an on-disk log, reports what it finds, and runs a workload in several threads until
 * it is killed or asked to close the log. Its worker threads run this same file.
 */

import { once } from 'node:events';
import {
  isMainThread,
  type MessagePort,
  parentPort,
  Worker,
  workerData,
} from 'node:worker_threads';
import { attach, open, TangoError } from 'tangolog';
import { LogMemory } from '../../../actors/log-memory.ts';
import { Random } from '../../../actors/simulation/random.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { noteWriter } from '../stress/notes.ts';
import { DiskBank } from './disk-bank.ts';
import { type Placed, type RecoveredState, type Report, STREAM, textOf } from './report.ts';

export interface ProcessConfig {
  readonly options: OpenOptions;
  readonly seed: number;
  /** The link of each thread, starting with the main thread. */
  readonly links: readonly LinkKind[];
  /** The number of tellers per thread. */
  readonly tellers: number;
  /** Whether the main thread checkpoints and trims the log continuously. */
  readonly trims: boolean;
  /** The interval between kills of the journal thread, in milliseconds. 0 disables the kills. */
  readonly journalMs: number;
  /** The folder for the reports. */
  readonly folder: string;
}

interface ThreadConfig extends ProcessConfig {
  readonly thread: number;
}

export async function runProcess(config: ProcessConfig, isOver: () => boolean): Promise<void> {
  const sendReport = noteWriter<Report>(config.folder);
  const workers = config.links.slice(1).map((_, i) => {
    return new Worker(new URL(import.meta.url), { workerData: { ...config, thread: i + 1 } });
  });
  const exits = workers.map((worker) => once(worker, 'exit'));
  sendReport({ kind: 'opens' });
  const tango = await open({ ...config.options, link: config.links[0] });
  const bank = await DiskBank.of(tango, sendReport);
  sendReport({ kind: 'found', found: await find(tango, bank) });
  await bank.createAccounts();
  for (const worker of workers) worker.postMessage(tango.handle);
  const working = work(bank, { ...config, thread: 0 }, isOver);
  const killing = killJournals(tango, config.journalMs, isOver);
  while (config.trims && !isOver()) {
    if (await trimmed(tango)) sendReport({ kind: 'trimmed' });
  }
  await Promise.all([working, killing]);
  for (const worker of workers) worker.postMessage('end');
  await Promise.all(exits);
  await tango.close();
  sendReport({ kind: 'closed' });
}

/**
 * Checkpoints and trims. Resolves to false if this thread blocked, even in a read, just after the journal
 * was killed.
 */
async function trimmed(tango: Tango): Promise<boolean> {
  try {
    await tango.forget(await tango.checkpoint());
    return true;
  } catch (error) {
    if (error instanceof TangoError && error.code === 'ERR_ACTOR_EXITED') return false;
    throw error;
  }
}

/** Kills the journal repeatedly. A thread that is waiting for the disk continues with the new journal. */
async function killJournals(tango: Tango, ms: number, isOver: () => boolean): Promise<void> {
  while (ms > 0 && !isOver()) {
    await sleep(ms);
    await tango.kill('journal');
    // Let the new journal serve a flush before the next kill, so that the workload makes progress.
    await tango.flush();
  }
}

/** Reads the entries of STREAM. Starts again if compaction trims the log meanwhile. */
async function readStream(
  tango: Tango,
): Promise<Pick<RecoveredState, 'trimMark' | 'tail' | 'entries'>> {
  const { sequencer } = new LogMemory(tango.handle.buffers);
  const [trimMark, tail] = [sequencer.trimMark(), tango.log.tailSync()];
  const entries: Placed[] = [];
  try {
    for await (const { position, payload } of tango.log.entries({ streams: [STREAM] })) {
      entries.push([position, textOf(payload)]);
    }
  } catch (error) {
    if ((error as TangoError).code !== 'ERR_TRIMMED' || sequencer.trimMark() === trimMark)
      throw error;
  }
  return sequencer.trimMark() === trimMark ? { trimMark, tail, entries } : readStream(tango);
}

async function find(tango: Tango, bank: DiskBank): Promise<RecoveredState> {
  const stream = await readStream(tango);
  const { balances, tellers, counter } = bank;
  // The threads that held the lock or waited for it are dead, so it must be free.
  const hold = await bank.lock.acquire();
  await hold.release();
  return {
    balances: [...balances].sort(([a], [b]) => a - b).map(([, balance]) => balance),
    tellers: [...tellers].map(([name, number]) => [name, number, tellers.versionOf(name) ?? -1]),
    counter: counter.value,
    token: hold.token,
    ...stream,
  };
}

async function runThread(config: ThreadConfig, port: MessagePort): Promise<void> {
  const [handle] = (await once(port, 'message')) as [TangoHandle];
  let isOver = false;
  port.once('message', () => {
    isOver = true;
  });
  const tango = await attach(handle, { link: config.links[config.thread] });
  await work(await DiskBank.of(tango, noteWriter(config.folder)), config, () => isOver);
  await tango.close();
  port.close();
}

async function work(bank: DiskBank, config: ThreadConfig, isOver: () => boolean): Promise<void> {
  const { seed, thread } = config;
  const tellers = Array.from({ length: config.tellers }, (_, i) => `${thread}.${i}`);
  // The owner's thread must not block while a journal is about to start.
  const blocks = thread > 0 || config.journalMs === 0;
  const works = tellers.map((teller) => {
    return bank.work(teller, new Random(seed).fork(teller), { blocks, isOver }).catch((error) => {
      // The owner's reads can get the error described at `trimmed()`. That teller stops as if it was killed.
      if (blocks || error.code !== 'ERR_ACTOR_EXITED') throw error;
    });
  });
  await Promise.all(works);
}

if (!isMainThread) void runThread(workerData as ThreadConfig, parentPort as MessagePort);
