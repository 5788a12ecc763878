/**
 * Another process or thread that a test controls.
 *
 *     const peer = await Peer.inProcess().open({ directory, processes: true });
 *     await peer.run(async ({ tango }, key) => (await tango.map('m')).get(key), 'a');
 *
 * A function is sent as source text, so it can use only its arguments and globals.
 */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { PeerReply, PeerRequest, PeerScope } from './peer-worker.ts';

const ENTRY = new URL(`./peer-worker${extname(import.meta.url)}`, import.meta.url);
const CALL_MS_MAX = 60_000;

export class Peer {
  /** Resolves when the process or thread has exited. */
  readonly exited: Promise<void>;
  readonly #host: ChildProcess | Worker;
  readonly #calls = new Map<number, (reply: PeerReply) => void>();
  #lastId = 0;

  private constructor(host: ChildProcess | Worker) {
    this.#host = host;
    host.on('message', (reply: PeerReply) => this.#calls.get(reply.id)?.(reply));
    this.exited = new Promise((resolve) => host.once('exit', () => resolve()));
    const error = { code: 'EXITED', message: 'the peer has exited' };
    void this.exited.then(() => {
      for (const [id, settle] of this.#calls) settle({ id, error });
    });
  }

  /** @param fileKibibytes The size to which the process can grow a file. It simulates a full disk. */
  static inProcess(fileKibibytes?: number): Peer {
    return Peer.#spawn(fileKibibytes ? `trap '' XFSZ; ulimit -f ${fileKibibytes}` : undefined);
  }

  static withDescriptorsMax(count: number): Peer {
    return Peer.#spawn(`ulimit -n ${count}`);
  }

  /** @param limits Shell commands that run before Node. */
  static #spawn(limits: string | undefined): Peer {
    const node = [process.execPath, fileURLToPath(ENTRY)];
    const [command, ...args] = limits ? ['bash', '-c', `${limits}; exec "$0" "$@"`, ...node] : node;
    return new Peer(
      spawn(command, args, {
        stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
        serialization: 'advanced',
      }),
    );
  }

  static inThread(): Peer {
    return new Peer(new Worker(ENTRY));
  }

  get pid(): number {
    return this.#host instanceof Worker ? process.pid : Number(this.#host.pid);
  }

  /** Calls `call` in the peer. Rejects with its error's code and message, or with EXITED. */
  async run<Args extends unknown[], Result>(
    call: (scope: PeerScope, ...args: Args) => Result,
    ...args: Args
  ): Promise<Awaited<Result>> {
    const request: PeerRequest = { id: ++this.#lastId, source: String(call), args };
    const replied = new Promise<PeerReply>((resolve) => this.#calls.set(request.id, resolve));
    if (this.#host instanceof Worker) this.#host.postMessage(request);
    else this.#host.send(request, () => {});
    const { value, error } = await within(CALL_MS_MAX, request.source, replied);
    this.#calls.delete(request.id);
    if (error !== undefined) throw Object.assign(new Error(error.message), error);
    return value as Awaited<Result>;
  }

  async open(options: OpenOptions): Promise<this> {
    await this.run(async (scope, options) => {
      scope.tango = await scope.library.open(options);
    }, options);
    return this;
  }

  closeLog(): Promise<void> {
    return this.run(({ tango }) => tango.close());
  }

  /** Kills the process with SIGKILL, or terminates the thread. */
  async kill(): Promise<void> {
    if (this.#host instanceof Worker) void this.#host.terminate();
    else this.#host.kill('SIGKILL');
    await within(CALL_MS_MAX, 'the exit of a peer', this.exited);
  }

  async stop(): Promise<void> {
    process.kill(this.pid, 'SIGSTOP');
    await this.untilStopped();
  }

  untilStopped(): Promise<void> {
    const state = (): string => `${execFileSync('ps', ['-o', 'state=', '-p', `${this.pid}`])}`;
    return until('the process has stopped', () => state().includes('T'));
  }

  resume(): void {
    process.kill(this.pid, 'SIGCONT');
  }
}
