/** The clients of a trial. They run each load together. */

import type { RunningLoad } from '../define-workload.ts';
import { processMs } from '../harness/service-gaps.ts';
import type { Trial } from '../sweep/trial.ts';
import type { LoadAnswer, LoadRequest } from './client-worker.ts';
import { type Counts, sumByName } from './evidence.ts';
import { emptyTotals, type LoadRecord, type LoadTotals } from './load-record.ts';
import type { TrialClient } from './trial-client.ts';
import type { TrialPlan } from './trial-plan.ts';

/** The load starts this long after it is requested, so that all clients can start together. */
const START_DELAY_MS = { threads: 5, processes: 20 } as const;

export interface GroupLoad
  extends Pick<LoadRequest, 'ms' | 'startMs' | 'samples' | 'includesUntimed'> {
  /** If true, the measured clients follow the trial's target rate, if it has one, and `Settings.calls`. */
  readonly isPaced?: boolean;
  /** If true, the extra client runs at full speed instead of at its target rate. */
  readonly isExtraUnpaced?: boolean;
}

/** The result of the measured clients. The next load overwrites `records`, which `totals` reads. */
export interface LoadResult {
  readonly answers: readonly LoadAnswer[];
  readonly records: readonly LoadRecord[];
  readonly operations: number;
  /** The operations of the slowest client, as a share of the mean. */
  readonly slowestShare: number;
  totals(): LoadTotals;
}

type During = (replaceClient: RunningLoad['replaceClient']) => Promise<unknown>;

export class ClientGroup {
  /** The operations of the measured clients, and the counts of all clients, in all loads so far. */
  operations = 0;
  allCounts: Counts = {};
  /** Results that only client processes have. */
  readonly figures: Record<string, number> = {};
  readonly #plan: TrialPlan;
  readonly #trial: Trial;
  readonly #start: (index: number) => Promise<TrialClient>;
  readonly #clients: TrialClient[] = [];
  #extra: TrialClient | undefined;

  constructor(plan: TrialPlan, trial: Trial, start: (index: number) => Promise<TrialClient>) {
    this.#plan = plan;
    this.#trial = trial;
    this.#start = start;
  }

  /** Starts the measured clients one after the other. */
  async start(): Promise<void> {
    const { clients } = this.#plan;
    for (let index = 0; index < clients; index++) this.#clients.push(await this.#start(index));
  }

  /** Starts the client of `Settings.extraClientRate`, which takes part in all later loads. */
  async startExtra(): Promise<void> {
    this.#extra = await this.#start(this.#plan.clients);
  }

  /** Runs one load on all clients that have started. */
  async load(
    { isPaced, isExtraUnpaced, ...load }: GroupLoad,
    during?: During,
  ): Promise<LoadResult> {
    const { clients, window, calls, extraClientRate = 0 } = this.#plan;
    const { rate: perSecond } = this.#trial;
    const requestOf = (client: number): LoadRequest => {
      const share = perSecond ? { perSecond, clients, client } : undefined;
      return { ...load, window, ...(isPaced && { calls, share }) };
    };
    const share = isExtraUnpaced
      ? undefined
      : { perSecond: extraClientRate, clients: 1, client: 0 };
    const [result, extra] = await Promise.all([
      this.#run(requestOf, during),
      this.#extra?.load({ ...load, window: 1, share }),
    ]);
    this.#addCounts([extra]);
    return result;
  }

  async measure(during: (load: Omit<RunningLoad, 'tango'>) => Promise<unknown>) {
    const { clientsAs } = this.#plan;
    const ms = this.#trial.seconds * 1000;
    const startMs = processMs() + START_DELAY_MS[clientsAs];
    const measured = await this.load({ ms, startMs, isPaced: true }, (replaceClient) =>
      during({ startMs, endMs: startMs + ms, replaceClient }),
    );
    if (clientsAs === 'processes') {
      this.figures.rss_bytes = Math.max(...measured.answers.map(({ rssBytes }) => rssBytes));
      this.figures.slowest_share = measured.slowestShare;
    }
    return { ...measured, extraOperations: this.#extra?.record.operations ?? 0 };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients, this.#extra].map((client) => client?.close()));
  }

  /** Runs one load on every measured client. Rejects with the first error. */
  async #run(requestOf: (index: number) => LoadRequest, during?: During): Promise<LoadResult> {
    const records = this.#clients.map(({ record }) => record);
    const loads = this.#clients.map((client, index) => client.load(requestOf(index)));
    const replaceClient = async (index: number): Promise<void> => {
      const beginMs = processMs();
      await this.#clients[index][Symbol.asyncDispose]();
      const client = await this.#start(index);
      this.#clients[index] = client;
      records.push(client.record);
      const load = client.load({ ...requestOf(index), beginMs });
      // The error of this load is reported below, when `during` has finished.
      load.catch(() => {});
      loads.push(load);
    };
    await Promise.all([...loads, during?.(replaceClient)]);
    const answers = (await Promise.all(loads)).filter((answer) => answer !== undefined);
    const operations = records.reduce((sum, record) => sum + record.operations, 0);
    this.operations += operations;
    this.#addCounts(answers);
    const totals = () => {
      const sums = emptyTotals();
      for (const record of records) record.addTo(sums);
      return sums;
    };
    const fewest = Math.min(...records.map((record) => record.operations));
    const slowestShare = (fewest * records.length) / (operations || 1);
    return { answers, records, operations, totals, slowestShare };
  }

  #addCounts(answers: readonly (LoadAnswer | undefined)[]): void {
    this.allCounts = sumByName([this.allCounts, ...answers.map((answer) => answer?.counts ?? {})]);
  }
}
