/**
 * A worker thread that executes requests and returns an answer for each. It is a
 * `ControlledThread` whose only method is `run`.
 */
import { ControlledThread, serveControl } from '../run/controlled-thread.ts';

/** The worker's side: holds what the thread has opened, and executes requests. */
export interface RequestHandler<Request, Answer> extends AsyncDisposable {
  run(request: Request): Answer | Promise<Answer>;
}

export class RequestThread<Request, Answer> extends ControlledThread<
  RequestHandler<Request, Answer>
> {
  /** Starts `file`, which must call `serveRequests`, and resolves when the worker has opened its handler. */
  static async start<Request, Answer>(
    file: URL,
    workerData: object,
  ): Promise<RequestThread<Request, Answer>> {
    const thread = new RequestThread<Request, Answer>(file, workerData, 'benchmark');
    await thread.ready();
    return thread;
  }

  /** Sends a request and resolves to its answer. Rejects if the request fails or the thread exits first. */
  run(request: Request): Promise<Answer> {
    return this.call<Answer>((handler) => handler.run(request));
  }
}

/** Opens a handler in the calling worker and executes requests until the thread is closed. */
export const serveRequests: <Request, Answer = number>(
  open: () => Promise<RequestHandler<Request, Answer>>,
) => Promise<void> = serveControl;
