/**
 * A worker thread that exposes one object, its control object, whose methods the main thread calls by RPC.
 * `tangolog run` and the benchmarks both use it.
 *
 *   main thread ── new ────▶ the worker opens its control object ── ready ──▶ main thread
 *               ── call ───▶ a method of the control object ────── result ──▶
 *               ── close ──▶ the worker disposes of the control object and exits
 */
import { once } from 'node:events';
import { MessageChannel, MessagePort, parentPort, Worker } from 'node:worker_threads';
import { type Controlled, connectControl, exposeControl } from '../../actors/control.ts';

/** The methods that `serveControl` adds to every control object. */
interface Lifecycle {
  /** Does nothing. The call completes once the control object is open. */
  opened(): void;
  exit(): void;
}

export class ControlledThread<Control extends object> {
  readonly #worker: Worker;
  readonly #exited: Promise<void>;
  readonly #control: Controlled<Control> & Controlled<Lifecycle>;
  /** The uncaught error of the worker, if there was one. */
  #error: unknown;

  /** Starts `entry`, which must call `serveControl`. Top-level ports in `workerData` are transferred. */
  constructor(entry: URL, workerData: object, name: string) {
    const transferList = Object.values(workerData).filter((value) => value instanceof MessagePort);
    const { port1, port2 } = new MessageChannel();
    this.#worker = new Worker(entry, { name, workerData, transferList });
    this.#worker.postMessage(port2, [port2]);
    this.#worker.on('error', (error) => {
      this.#error = error;
    });
    this.#exited = new Promise((resolve) => this.#worker.once('exit', () => resolve()));
    this.#control = connectControl(port1, name, this.#exited) as never;
  }

  /** Resolves when the worker has opened its control object, and rejects if that fails. */
  ready(): Promise<void> {
    return this.call(() => this.#control.opened());
  }

  /** Calls a method. If the thread has crashed, rejects with its uncaught error, which explains the exit. */
  call<T>(invoke: (control: Controlled<Control>) => Promise<T>): Promise<T> {
    return invoke(this.#control).catch((error) => Promise.reject(this.#error ?? error));
  }

  /** Asks the worker to exit and waits for the exit. Rejects if the worker has crashed. */
  async close(): Promise<void> {
    // The thread may exit before its reply arrives.
    this.#control.exit().catch(() => {});
    await this.#exited;
    if (this.#error !== undefined) throw this.#error;
  }

  /** Terminates the worker, even in the middle of a call, and resolves once it has exited. */
  async kill(): Promise<void> {
    await this.#worker.terminate();
    await this.#exited;
  }
}

/**
 * Opens the calling worker's control object and serves calls until the thread is closed. Does nothing in the
 * main thread, which may import a worker's file for its constants.
 */
export async function serveControl(open: () => Promise<AsyncDisposable>): Promise<void> {
  if (parentPort === null) return;
  const [port] = (await once(parentPort, 'message')) as [MessagePort];
  const control = await open();
  const lifecycle: Lifecycle = {
    opened() {},
    // A failed disposal is an uncaught error, which close() reports.
    exit: () => void control[Symbol.asyncDispose]().then(() => port.close()),
  };
  exposeControl(Object.assign(control, lifecycle), port);
}
