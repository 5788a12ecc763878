/** Controls a worker thread (attach-worker.ts) that attaches to a log and executes the test's commands. */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { TangoError } from '../../common/tango-error.ts';
import { within } from '../../shared-memory/testing/within.ts';
import type { TangoHandle } from '../tango-handle.ts';
import type { CommandName, Commands, Reply, Request } from './attach-worker.ts';

const ENTRY = new URL(`./attach-worker${extname(import.meta.url)}`, import.meta.url);
const CALL_MS_MAX = 60_000;

export class AttachedWorker {
  readonly worker: Worker;
  readonly exited: Promise<number>;
  readonly #calls = new Map<number, PromiseWithResolvers>();
  #next = 1;

  constructor(handle: TangoHandle) {
    this.worker = new Worker(ENTRY, { workerData: { tango: handle } });
    this.exited = new Promise((resolve) => {
      this.worker.once('exit', (code) => {
        for (const { reject } of this.#calls.values()) reject(new Error('the worker has exited'));
        resolve(code);
      });
    });
    this.worker.on('error', (error) => {
      for (const { reject } of this.#calls.values()) reject(error);
    });
    this.worker.on('message', ({ id, value, error }: Reply) => {
      const waiting = this.#calls.get(id);
      this.#calls.delete(id);
      if (error === undefined) waiting?.resolve(value);
      else waiting?.reject(TangoError.from(error));
    });
  }

  /** Starts a worker and waits until it has attached. */
  static async start(handle: TangoHandle): Promise<AttachedWorker> {
    const started = new AttachedWorker(handle);
    await started.call('attach');
    return started;
  }

  call<K extends CommandName>(
    name: K,
    ...args: Parameters<Commands[K]>
  ): Promise<Awaited<ReturnType<Commands[K]>>> {
    const id = this.#next++;
    const answered = new Promise<unknown>((resolve, reject) => {
      this.#calls.set(id, { resolve, reject });
    });
    this.worker.postMessage({ id, name, args } satisfies Request);
    return within(CALL_MS_MAX, `the worker's ${name}`, answered) as Promise<
      Awaited<ReturnType<Commands[K]>>
    >;
  }

  /** Terminates the thread immediately. */
  async terminate(): Promise<void> {
    await this.worker.terminate();
  }
}

interface PromiseWithResolvers {
  resolve(value: unknown): void;
  reject(error: unknown): void;
}
