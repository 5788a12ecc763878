/**
 * A worker thread that executes requests, called orders, and returns an answer for each. It is a
 * `ControlledThread` whose only method is `run`.
 */
import { ControlledThread, serveControl } from '../../cli/run/controlled-thread.ts';

/** The worker's side: holds what the thread has opened, and executes orders. */
export interface OrderHandler<Order, Answer> extends AsyncDisposable {
  run(order: Order): Answer | Promise<Answer>;
}

export class OrderThread<Order, Answer> extends ControlledThread<OrderHandler<Order, Answer>> {
  /** Starts `file`, which must call `serveOrders`, and resolves when the worker has opened its handler. */
  static async start<Order, Answer>(
    file: URL,
    workerData: object,
  ): Promise<OrderThread<Order, Answer>> {
    const thread = new OrderThread<Order, Answer>(file, workerData, 'benchmark');
    await thread.ready();
    return thread;
  }

  /** Sends an order and resolves to its answer. Rejects if the order fails or the thread exits first. */
  run(order: Order): Promise<Answer> {
    return this.call<Answer>((handler) => handler.run(order));
  }
}

/** Opens a handler in the calling worker and executes orders until the thread is closed. */
export const serveOrders: <Order, Answer = number>(
  open: () => Promise<OrderHandler<Order, Answer>>,
) => Promise<void> = serveControl;
