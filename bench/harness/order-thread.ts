/**
 * A worker thread that executes orders from the main thread, one answer per order.
 *
 *   main thread ── start ──▶ worker opens its handler ── ready ──▶ main thread
 *               ── order ──▶ handler.run(order) ─────── answer ──▶
 *               ── close ──▶ worker disposes of the handler and exits
 */
import { MessagePort, parentPort, Worker } from 'node:worker_threads';

/** The worker's side: holds what the thread has opened, and executes orders. */
export interface OrderHandler<Order, Answer> extends AsyncDisposable {
  run(order: Order): Answer | Promise<Answer>;
}

const READY = 'ready';
const CLOSE = 'close';

export class OrderThread<Order, Answer> {
  readonly #worker: Worker;
  readonly #exited: Promise<void>;
  #pending: { resolve(answer: Answer): void; reject(error: unknown): void } | undefined;
  #hasExited = false;
  /** The uncaught error of the worker, if there was one. */
  #error: unknown;

  private constructor(file: URL, workerData: object) {
    const transferList = Object.values(workerData).filter((value) => value instanceof MessagePort);
    this.#worker = new Worker(file, { workerData, transferList });
    this.#worker.on('message', (answer: Answer) => this.#pending?.resolve(answer));
    this.#worker.on('error', (error) => {
      this.#error = error;
    });
    this.#exited = new Promise((resolve) => {
      this.#worker.once('exit', () => {
        this.#hasExited = true;
        this.#pending?.reject(this.#exitError());
        resolve();
      });
    });
  }

  /**
   * Starts `file`, which must call `serveOrders`. Message ports among the properties of `workerData` are
   * transferred. Resolves when the worker has opened its handler, and rejects if that fails.
   */
  static async start<Order, Answer>(
    file: URL,
    workerData: object,
  ): Promise<OrderThread<Order, Answer>> {
    const thread = new OrderThread<Order, Answer>(file, workerData);
    await thread.#nextMessage();
    return thread;
  }

  /** Sends an order and resolves to its answer. Rejects if the order fails or the thread exits first. */
  run(order: Order): Promise<Answer> {
    const answered = this.#nextMessage();
    this.#worker.postMessage(order);
    return answered;
  }

  /** Asks the worker to exit and waits for it. Rejects if the worker has failed. */
  async close(): Promise<void> {
    this.#worker.postMessage(CLOSE);
    await this.#exited;
    if (this.#error !== undefined) throw this.#error;
  }

  /** Terminates the worker, even in the middle of an order. */
  async kill(): Promise<void> {
    await this.#worker.terminate();
    await this.#exited;
  }

  #nextMessage(): Promise<Answer> {
    if (this.#hasExited) return Promise.reject(this.#exitError());
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
    });
  }

  #exitError(): unknown {
    return this.#error ?? new Error('a benchmark thread exited before it answered');
  }
}

/**
 * Opens a handler in the calling worker and executes orders until the thread is closed. Does nothing in the
 * main thread, which may import a worker's file for its constants.
 */
export async function serveOrders<Order, Answer = number>(
  open: () => Promise<OrderHandler<Order, Answer>>,
): Promise<void> {
  const port = parentPort;
  if (port === null) return;
  const handler = await open();
  port.on('message', async (order: Order | typeof CLOSE) => {
    if (order !== CLOSE) return port.postMessage(await handler.run(order));
    await handler[Symbol.asyncDispose]();
    port.close();
  });
  port.postMessage(READY);
}
