/** Starts and controls the thread or the process of one client. */
import { type ChildProcess, fork } from 'node:child_process';
import { extname } from 'node:path';
import { MessagePort, Worker } from 'node:worker_threads';
import type * as messages from './client-worker.ts';
import { LoadRecord } from './load-record.ts';
import { errorOf, type Failure, failureOf, inTime } from './module-calls.ts';
import type { TrialPlan } from './trial-plan.ts';

const ENTRY = new URL(`./client-worker${extname(import.meta.url)}`, import.meta.url);
const NOT_CLONEABLE = 'the result of setUp must be cloneable, so open objects in client';

export class TrialClient implements AsyncDisposable {
  /** The record of the last load. A thread's record is complete even if the thread was killed. */
  readonly record: LoadRecord;
  readonly #runner: Worker | ChildProcess;
  readonly #exited: Promise<void>;
  readonly #timeoutMs: number;
  #onReply = (_reply: messages.ClientReply): void => {};
  /** The first error. It also fails all later requests. */
  #failure: Failure | undefined;
  #isKilled = false;

  constructor(plan: TrialPlan, ms: number) {
    this.record = new LoadRecord({ ...plan, ms });
    this.#timeoutMs = plan.timeoutMs;
    this.#runner =
      plan.clientsAs === 'threads'
        ? new Worker(ENTRY, { name: 'benchmark', argv: ['client'] })
        : fork(ENTRY, ['client'], { serialization: 'advanced' });
    const receive = (reply: messages.ClientReply): void => {
      if ('error' in reply) this.#failure ??= reply;
      this.#onReply(reply);
    };
    const events: NodeJS.EventEmitter = this.#runner;
    events.on('message', receive);
    events.on('error', (error) =>
      receive({ ...failureOf(error), error: `a client failed: ${error.message}` }),
    );
    this.#exited = new Promise((resolve) => {
      events.once(this.#runner instanceof Worker ? 'exit' : 'close', (code, signal) => {
        receive({ error: `a client exited: ${signal ? `signal=${signal}` : `code=${code}`}` });
        resolve();
      });
    });
  }

  /** Opens the client. Ports at the top level of its data are transferred to a thread. */
  async open(request: messages.OpenRequest): Promise<void> {
    checkPlain(request.data);
    const buffer = this.#runner instanceof Worker ? this.record.buffer : undefined;
    const ports = Object.values(request.data ?? {}).filter((one) => one instanceof MessagePort);
    await inTime('client', this.#timeoutMs, this.#ask({ open: { ...request, buffer } }, ports));
  }

  /** Runs one load. Resolves to undefined if the client is killed meanwhile. */
  async load(load: messages.LoadRequest): Promise<messages.LoadAnswer | undefined> {
    const answer = await inTime('an operation', load.ms + this.#timeoutMs, this.#ask({ load }));
    if (answer?.record) new Uint8Array(this.record.buffer).set(answer.record);
    return answer;
  }

  async close(): Promise<void> {
    await inTime('closing a client', this.#timeoutMs, this.#ask({ close: true }));
    await this[Symbol.asyncDispose]();
  }

  /** Kills the client, even in the middle of a call, and resolves when it has exited. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isKilled = true;
    if (this.#runner instanceof Worker) await this.#runner.terminate();
    else this.#runner.kill('SIGKILL');
    await this.#exited;
  }

  async #ask(request: messages.ClientRequest, ports: MessagePort[] = []) {
    const reply = await new Promise<messages.ClientReply>((resolve) => {
      if (this.#failure !== undefined) return resolve(this.#failure);
      this.#onReply = resolve;
      try {
        if (this.#runner instanceof Worker) this.#runner.postMessage(request, ports);
        // Ignore a send error: if the process has died, its exit reports that.
        else this.#runner.send(request, () => {});
      } catch (error) {
        resolve({ error: `${NOT_CLONEABLE}: ${(error as Error).message}` });
      }
    });
    if ('answer' in reply) return reply.answer;
    if (!this.#isKilled) throw errorOf(reply);
    return undefined;
  }
}

/** Rejects instances of classes near the top of `value`, because a clone loses their methods. */
function checkPlain(value: unknown, depth = 2): void {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return;
  const name = value.constructor?.name ?? 'Object';
  if (!(name in globalThis)) throw new Error(`${NOT_CLONEABLE}: it contains a ${name}`);
  if (depth > 0) for (const part of Object.values(value)) checkPlain(part, depth - 1);
}
