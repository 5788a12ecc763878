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

/** The worker's side of `RoundThreads`: it holds what the thread has opened, and executes requests. */
interface RequestHandler<Request, Answer> extends AsyncDisposable {
  run(request: Request): Answer | Promise<Answer>;
}

/** Opens a handler in the calling worker, and executes requests until the thread is closed. */
export const serveRequests: <Request, Answer = number>(
  open: () => Promise<RequestHandler<Request, Answer>>,
) => Promise<void> = serveControl;

/**
 * A group of threads that work in rounds. In each round, a thread executes at most one request, and the round
 * ends when the last request is answered. By default, an answer is a count of operations.
 */
export class RoundThreads<Request, Answer = number> implements AsyncDisposable {
  readonly #threads: ControlledThread<RequestHandler<Request, Answer>>[] = [];
  /** True during a round, and after a round that failed. */
  #isBusy = false;

  /**
   * Starts one thread for each element of `data`, which becomes its `workerData`. The threads start in
   * sequence, so the first thread can prepare state that the others use.
   */
  static async start<Request, Answer = number>(
    file: URL,
    data: readonly object[],
  ): Promise<RoundThreads<Request, Answer>> {
    const group = new RoundThreads<Request, Answer>();
    try {
      for (const workerData of data) {
        group.#threads.push(new ControlledThread(file, workerData, 'benchmark'));
        await group.#threads.at(-1)?.ready();
      }
      return group;
    } catch (error) {
      await group.kill();
      throw error;
    }
  }

  /**
   * Sends `requests[i]` to thread i and resolves to the answers. Threads without a request stay idle. Rejects
   * with the first error of a thread.
   */
  async ask(requests: readonly Request[]): Promise<Answer[]> {
    this.#isBusy = true;
    const answers = await Promise.all(
      requests.map((request, i) =>
        this.#threads[i].call<Answer>((handler) => handler.run(request)),
      ),
    );
    this.#isBusy = false;
    return answers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // After a failure, other threads may still be executing their requests and would not react to close().
    if (this.#isBusy) await this.kill();
    else await Promise.all(this.#threads.map((thread) => thread.close()));
  }

  async kill(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.kill()));
  }
}
