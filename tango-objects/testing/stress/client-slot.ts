/** A slot for one client: a journal, and the successive threads that write to it. */
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { HangWatch } from '../../../shared-memory/testing/load-aware-deadline.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import {
  allocateJournal,
  JournalReader,
  type RecordedOperation,
  type StartedOperation,
} from './journal.ts';
import type { ClientRecord } from './object-history.ts';
import type { StressCommand, StressReport, StressWorkerData } from './stress-worker.ts';

const ENTRY = new URL(`./stress-worker${extname(import.meta.url)}`, import.meta.url);
/** The timeout for a thread to start, exit or reply. */
const TIMEOUT_MS = 30_000;

export type SlotData = Omit<StressWorkerData, 'journal'>;

export class ClientSlot {
  readonly name: string;
  /** The operations of this slot's threads in completion order, until the harness removes them. */
  readonly records: ClientRecord[] = [];
  readonly #journal = allocateJournal();
  readonly #reader = new JournalReader(this.#journal);
  readonly #onDeath: (error: Error) => void;
  readonly #hangs: HangWatch;
  #worker: Worker | undefined;
  #client = 0;
  #isKilled = false;
  #failure: unknown;
  #exited: Promise<void> = Promise.resolve();
  #working: Promise<unknown> = Promise.resolve();
  #answer: ((report: StressReport) => void) | undefined;

  /** @param onDeath Called if the thread exits unexpectedly. */
  constructor(name: string, hangMs: number, onDeath: (error: Error) => void) {
    this.name = name;
    this.#hangs = new HangWatch(hangMs);
    this.#onDeath = onDeath;
  }

  /** Starts a thread without waiting for it. The previous thread must have exited. */
  spawn(data: SlotData): void {
    const workerData: StressWorkerData = { ...data, journal: this.#journal };
    const worker = new Worker(ENTRY, { name: `${this.name} as ${data.client}`, workerData });
    this.#client = data.client;
    this.#worker = worker;
    this.#isKilled = false;
    worker.on('message', (report: StressReport) => this.#answer?.(report));
    worker.on('error', (error) => {
      this.#failure = error;
    });
    this.#exited = new Promise((resolve) => {
      worker.once('exit', (code) => {
        if (!this.#isKilled) this.#died(code);
        resolve();
      });
    });
    this.#working = this.#answered('to begin');
    // The thread may be killed before it starts working. A caller of `working()` still gets the rejection.
    this.#working.catch(() => {});
  }

  /** Resolves once the thread has started working, and rejects if it exits first. */
  async working(): Promise<void> {
    await this.#working;
  }

  /** Terminates the thread. Resolves after its remaining records have been collected. */
  async kill(): Promise<void> {
    this.#isKilled = true;
    const ended = Promise.resolve(this.#worker?.terminate());
    await within(TIMEOUT_MS, `the exit of ${this.name}`, ended);
    await this.#exited;
    this.#worker = undefined;
    if (this.#failure !== undefined) this.#died(0);
    this.#store(this.#reader.collectDead());
  }

  /** Drains the journal, unless the thread is being killed. */
  collect(): void {
    if (!this.#isKilled) this.#store(this.#reader.collect());
  }

  /** Returns the thread's in-flight operations. */
  open(): StartedOperation[] {
    return this.#isKilled ? [] : this.#reader.open();
  }

  /** Returns an operation that has been in flight for too long, if any. Poll this method regularly. */
  hanging(): StartedOperation | undefined {
    const [oldest] = this.open();
    return this.#hangs.hangs(oldest?.call) ? oldest : undefined;
  }

  /** Describes the slot and its current thread, for an error message. */
  describe(): string {
    return `${this.name} as ${this.#client}, ${this.records.length} operations have ended`;
  }

  /** Waits for the thread to finish its operations and start no more. Keep calling `collect()` meanwhile. */
  async stop(): Promise<void> {
    await this.working();
    await this.#ask('stop');
  }

  resume(): void {
    this.#worker?.postMessage('start' satisfies StressCommand);
  }

  /** Returns the digest of the thread's views at the tail of the log. */
  async digest(): Promise<string> {
    const answer = await this.#ask('digest');
    if (typeof answer === 'string') throw new Error(`${this.name} reported no digest: ${answer}`);
    return answer.digest;
  }

  #ask(command: StressCommand): Promise<StressReport> {
    const answered = this.#answered(`its answer to ${command}`);
    this.#worker?.postMessage(command);
    return answered;
  }

  #answered(what: string): Promise<StressReport> {
    const answer = new Promise<StressReport>((resolve) => {
      this.#answer = resolve;
    });
    const exit = this.#exited.then(() => {
      throw new Error(`${this.name} has exited: ${this.#failure}`);
    });
    return within(TIMEOUT_MS, `${this.name}: ${what}`, Promise.race([answer, exit]));
  }

  /** Reports that the thread crashed, even if it was killed just afterwards. */
  #died(code: number): void {
    const text = `${this.name} has died by itself: exit code=${code}, ${this.#failure}`;
    this.#onDeath(new Error(text, { cause: this.#failure }));
  }

  #store(records: readonly RecordedOperation[]): void {
    for (const record of records) this.records.push({ ...record, client: this.#client });
  }
}
