/**
 * The client threads of a trial, together with the records of their operations. The initial clients form a
 * group that runs each load together. Clients that join later are controlled individually.
 */
import { extname } from 'node:path';
import { OrderThread } from '../harness/order-thread.ts';
import { RoundThreads } from '../harness/round-threads.ts';
import type { ClientAnswer, ClientData, LoadOrder } from './client-orders.ts';
import type { ClientTask } from './client-tasks.ts';
import { LoadRecord, type LoadTotals, type RecordPlan } from './load-record.ts';

const WORKER = new URL(`./client-worker${extname(import.meta.url)}`, import.meta.url);

export type ClientThread = OrderThread<LoadOrder, ClientAnswer>;

/** Starts a single client, which records its operations in `record`. */
export function startClient(
  task: ClientTask,
  plan: RecordPlan,
  record = new LoadRecord(plan),
): Promise<ClientThread> {
  return OrderThread.start(WORKER, dataOf(task, plan, record));
}

export class ClientThreads implements AsyncDisposable {
  readonly #group: RoundThreads<LoadOrder, ClientAnswer>;
  readonly #plan: RecordPlan;
  /** The records of the group's clients, followed by the records of the clients that joined later. */
  readonly #records: LoadRecord[];
  readonly #groupSize: number;
  readonly #joined: ClientThread[] = [];

  private constructor(
    group: RoundThreads<LoadOrder, ClientAnswer>,
    plan: RecordPlan,
    records: LoadRecord[],
  ) {
    this.#group = group;
    this.#plan = plan;
    this.#records = records;
    this.#groupSize = records.length;
  }

  static async start(tasks: readonly ClientTask[], plan: RecordPlan): Promise<ClientThreads> {
    const records = tasks.map(() => new LoadRecord(plan));
    const data = tasks.map((task, client) => dataOf(task, plan, records[client]));
    return new ClientThreads(await RoundThreads.start(WORKER, data), plan, records);
  }

  /** Runs one load on every client of the group. Rejects with the first error of a client. */
  run(orderOf: (client: number) => LoadOrder): Promise<readonly ClientAnswer[]> {
    return this.#group.ask(Array.from({ length: this.#groupSize }, (_, client) => orderOf(client)));
  }

  /** Starts an extra client. The caller sends it orders and may kill it; `run()` does not wait for it. */
  async join(task: ClientTask): Promise<ClientThread> {
    const record = new LoadRecord(this.#plan);
    const thread = await startClient(task, this.#plan, record);
    this.#records.push(record);
    this.#joined.push(thread);
    return thread;
  }

  /** Adds the record of each client's last load to `totals`, even if the client was killed. */
  addTo(totals: LoadTotals): void {
    for (const record of this.#records) record.addTo(totals);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#joined.map((thread) => thread.kill()));
    await this.#group[Symbol.asyncDispose]();
  }
}

function dataOf(task: ClientTask, plan: RecordPlan, record: LoadRecord): ClientData {
  return { ...task, plan, record: record.buffer };
}
