/** The client processes of a trial of the `processes` workload. They run each load together. */
import { type ChildProcess, fork } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import type {
  LoadReport,
  ProcessLoad,
  ProcessReply,
  ProcessRequest,
  ProcessTask,
} from './client-process.ts';

const PROCESS = fileURLToPath(
  new URL(`./client-process${extname(import.meta.url)}`, import.meta.url),
);

export class ClientProcesses implements AsyncDisposable {
  readonly #clients: ClientProcess[] = [];

  /** Starts one process for each task, and resolves when all have opened the store. */
  static async start(tasks: readonly ProcessTask[]): Promise<ClientProcesses> {
    const group = new ClientProcesses();
    try {
      for (const _ of tasks) group.#clients.push(new ClientProcess());
      await group.#ask((client) => ({ kind: 'open', task: tasks[client] }));
      return group;
    } catch (error) {
      await group[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Runs one load in every process. Rejects with the first error of a process. */
  async run(loadOf: (client: number) => ProcessLoad): Promise<LoadReport[]> {
    const reports = await this.#ask((client) => ({ kind: 'load', load: loadOf(client) }));
    return reports.filter((report) => report !== undefined);
  }

  /** Closes the store in every process. */
  async closeStores(): Promise<void> {
    await this.#ask(() => ({ kind: 'close' }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.kill()));
  }

  #ask(requestOf: (client: number) => ProcessRequest): Promise<(LoadReport | undefined)[]> {
    return Promise.all(this.#clients.map((client, index) => client.ask(requestOf(index))));
  }
}

class ClientProcess {
  readonly #child: ChildProcess = fork(PROCESS, {
    serialization: 'advanced',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  /** Resolves when the process has exited or has failed to start. */
  readonly #exited = new Promise<ProcessReply>((resolve) => {
    this.#child.once('exit', (code, signal) => {
      resolve({ error: `it exited: code=${code}, signal=${signal}` });
    });
    this.#child.on('error', ({ message }) => resolve({ error: message }));
  });

  /** Sends a request. Rejects if the request fails or the process exits first. */
  async ask(request: ProcessRequest): Promise<LoadReport | undefined> {
    const replied = new Promise<ProcessReply>((resolve) => {
      this.#child.once('message', (message) => resolve(message as ProcessReply));
    });
    // Ignore a send error: if the process has died, its exit reports that.
    this.#child.send(request, () => {});
    const reply = await Promise.race([replied, this.#exited]);
    if ('error' in reply) throw new Error(`a client process failed: ${reply.error}`);
    return reply.report;
  }

  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}
