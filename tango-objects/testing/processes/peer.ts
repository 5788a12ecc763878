/**
 * Another process or thread that a test controls.
 *
 *     const peer = await Peer.inProcess().open({ directory, processes: true });
 *     await peer.run(async ({ tango }, key) => (await tango.map('m')).get(key), 'a');
 *
 * A function is sent as source text, so it can use only its arguments and globals, and no `using`.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import type { AttachOptions, TangoHandle } from 'tangolog';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { freeze, unfreeze, untilFrozen } from '../../../shared-memory/testing/freeze.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { PeerReply, PeerRequest, PeerScope } from './peer-worker.ts';

const ENTRY = new URL(`./peer-worker${extname(import.meta.url)}`, import.meta.url);
const CALL_MS_MAX = 60_000;
const EXITED: PeerReply = { error: { code: 'EXITED', message: 'the peer has exited' } };

type PeerCall<Args extends unknown[], Result> = (scope: PeerScope, ...args: Args) => Result;

function inShell(commands: string): string[] {
  return ['bash', '-c', `${commands}; exec "$0" "$@"`];
}

export class Peer {
  /** Resolves when the process or thread has exited. */
  readonly exited: Promise<void>;
  /** The values that the peer has passed to `report()`. */
  readonly reports: unknown[] = [];
  readonly host: ChildProcess | Worker;
  readonly #calls = new Map<number, (reply: PeerReply) => void>();
  #lastId = 0;
  #hasExited = false;

  private constructor(host: ChildProcess | Worker) {
    this.host = host;
    host.on('message', (reply: PeerReply) => {
      if (reply.id === undefined) this.reports.push(reply.value);
      else this.#calls.get(reply.id)?.(reply);
    });
    this.exited = new Promise((resolve) => host.once('exit', () => resolve()));
    void this.exited.then(() => {
      this.#hasExited = true;
      for (const settle of this.#calls.values()) settle(EXITED);
    });
  }

  /** @param fileKibibytes The size to which the process can grow a file. It simulates a full disk. */
  static inProcess(fileKibibytes?: number): Peer {
    return Peer.under(fileKibibytes ? inShell(`trap '' XFSZ; ulimit -f ${fileKibibytes}`) : []);
  }

  static withDescriptorsMax(count: number): Peer {
    return Peer.under(inShell(`ulimit -n ${count}`));
  }

  /** @param prefix A command that runs the rest of its arguments. */
  static under(prefix: readonly string[]): Peer {
    const [command, ...args] = [...prefix, process.execPath, fileURLToPath(ENTRY)];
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
    return this.host instanceof Worker ? process.pid : Number(this.host.pid);
  }

  /** Calls `call` in the peer. Rejects with its error's code and message, or with EXITED. */
  run<Args extends unknown[], Result>(
    call: PeerCall<Args, Result>,
    ...args: Args
  ): Promise<Awaited<Result>> {
    return within(CALL_MS_MAX, String(call), this.#send(String(call), args)) as Promise<
      Awaited<Result>
    >;
  }

  /** Starts a call that may last until the peer is killed. Any other error is an unhandled rejection. */
  start<Args extends unknown[]>(call: PeerCall<Args, unknown>, ...args: Args): this {
    this.#send(String(call), args).catch((error) => {
      if (error.code !== 'EXITED') throw error;
    });
    return this;
  }

  /** Waits until the peer has made `count` reports in all, and resolves to the last of them. */
  async reported(count = 1): Promise<unknown> {
    await until(`report ${count} of a peer`, () => this.reports.length >= count);
    return this.reports[count - 1];
  }

  async #send(source: string, args: unknown[]): Promise<unknown> {
    const request: PeerRequest = { id: ++this.#lastId, source, args };
    const replied = new Promise<PeerReply>((resolve) => this.#calls.set(request.id, resolve));
    if (this.host instanceof Worker) this.host.postMessage(request);
    else this.host.send(request, () => {});
    const { value, error } = this.#hasExited ? EXITED : await replied;
    this.#calls.delete(request.id);
    if (error !== undefined) throw Object.assign(new Error(error.message), error);
    return value;
  }

  async attach(handle: TangoHandle, options?: AttachOptions): Promise<this> {
    await this.run(
      async (scope, handle, options) => {
        scope.tango = await scope.library.attach(handle, options);
      },
      handle,
      options,
    );
    return this;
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
    if (this.host instanceof Worker) void this.host.terminate();
    else this.host.kill('SIGKILL');
    await within(CALL_MS_MAX, 'the exit of a peer', this.exited);
  }

  stop(): Promise<void> {
    return freeze(this.pid);
  }

  untilStopped(): Promise<void> {
    return untilFrozen(this.pid);
  }

  resume(): void {
    unfreeze(this.pid);
  }
}

/** Returns the URL that a peer passes to `load()`. `path` is relative to `tango-objects/testing/`. */
export function moduleUrl(path: string): string {
  return new URL(`../${path}${extname(import.meta.url)}`, import.meta.url).href;
}
