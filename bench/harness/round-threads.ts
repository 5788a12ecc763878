/**
 * A group of threads that work in rounds. In each round, a thread executes at most one request, and the round
 * ends when the last request is answered. By default, an answer is a count of operations.
 */
import { RequestThread } from './request-thread.ts';

export class RoundThreads<Request, Answer = number> implements AsyncDisposable {
  readonly #threads: RequestThread<Request, Answer>[] = [];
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
      for (const workerData of data)
        group.#threads.push(await RequestThread.start(file, workerData));
      return group;
    } catch (error) {
      await group.#killAll();
      throw error;
    }
  }

  /**
   * Sends `requests[i]` to thread i and resolves to the answers. Threads without a request stay idle. Rejects
   * with the first error of a thread.
   */
  async ask(requests: readonly Request[]): Promise<Answer[]> {
    this.#isBusy = true;
    const answers = await Promise.all(requests.map((request, i) => this.#threads[i].run(request)));
    this.#isBusy = false;
    return answers;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // After a failure, other threads may still be executing their requests and would not react to close().
    if (this.#isBusy) await this.#killAll();
    else await Promise.all(this.#threads.map((thread) => thread.close()));
  }

  async #killAll(): Promise<void> {
    await Promise.all(this.#threads.map((thread) => thread.kill()));
  }
}
