/** The clients of a trial. They warm up and run the measured load together. */

import type { RunningLoad } from '../define-workload.ts';
import { processMs } from '../harness/service-gaps.ts';
import type { Trial } from '../sweep/trial.ts';
import type { LoadAnswer, LoadRequest } from './client-worker.ts';
import { type Counts, sumByName } from './evidence.ts';
import { emptyTotals } from './load-record.ts';
import type { TrialClient } from './trial-client.ts';
import type { TrialPlan } from './trial-plan.ts';

/**
 * The default warm-up runs rounds until every client has completed `operations`. By then, V8 has optimized
 * the code, and the time of a call is stable. A store that is too slow for that hardly depends on V8.
 */
const WARM_UP = { operations: 20_000, roundMs: 300, rounds: 10 } as const;
/**
 * The default warm-up of the clients together with the extra client. Two busy threads leave V8's compiler
 * little time on two cores: the row "queue: push and take" of `tangolog bench objects` needs this long.
 */
const JOINT_WARM_UP_MS = 2000;
/** The cold metrics cover this first part of a warm-up of fixed duration. */
const COLD_MS_MAX = 5000;
/** With a target rate, a paced load of this length lets the background work of the warm-up finish. */
const SETTLE_MS = 100;
/** The load starts this long after it is requested, so that all clients can start together. */
const START_DELAY_MS = { threads: 5, processes: 20 } as const;
const NANOSECONDS_PER_US = 1000;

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

  /** Starts the clients one after the other, and warms them up. */
  async warmUp(): Promise<void> {
    const { clients, window, warmUpMs, extraClientRate } = this.#plan;
    for (let index = 0; index < clients; index++) this.#clients.push(await this.#start(index));
    if (warmUpMs === undefined) {
      const done = this.#clients.map(() => 0);
      for (
        let round = 0;
        round < WARM_UP.rounds && Math.min(...done) < WARM_UP.operations;
        round++
      ) {
        await this.#run(() => ({ ms: WARM_UP.roundMs, window }));
        for (const [i, { record }] of this.#clients.entries()) done[i] += record.operations;
      }
    } else if (warmUpMs > 0) {
      const { answers, totals, operations, slowestShare } = await this.#run(() => ({
        ms: Math.min(COLD_MS_MAX, warmUpMs),
        window,
      }));
      if (this.#plan.clientsAs === 'processes') {
        const elapsedMs = Math.max(...answers.map((answer) => answer.elapsedMs));
        this.figures.cold_rate_per_s = (1000 * operations) / elapsedMs;
        this.figures.cold_latency_max_us = totals().latency.maxValue / NANOSECONDS_PER_US;
        this.figures.cold_slowest_share = slowestShare;
      }
      if (warmUpMs > COLD_MS_MAX) await this.#run(() => ({ ms: warmUpMs - COLD_MS_MAX, window }));
    }
    if (this.#trial.rate && warmUpMs !== 0)
      await this.#run((index) => this.#requestOf(index, SETTLE_MS));
    if (!extraClientRate) return;
    this.#extra = await this.#start(clients);
    // The other clients run too. Otherwise, they would begin the measurement with all of the extra client's
    // changes to play, and with cold code for playing them.
    const ms = warmUpMs ?? JOINT_WARM_UP_MS;
    const [extra] = await Promise.all([
      this.#extra.load({ ms, window: 1 }),
      this.#run((index) => this.#requestOf(index, ms)),
    ]);
    this.#addCounts([extra]);
  }

  async measure(during: (load: Omit<RunningLoad, 'tango'>) => Promise<unknown>) {
    const { clientsAs, extraClientRate: perSecond = 0 } = this.#plan;
    const ms = this.#trial.seconds * 1000;
    const startMs = processMs() + START_DELAY_MS[clientsAs];
    const share = { perSecond, clients: 1, client: 0 };
    const [measured, extra] = await Promise.all([
      this.#run(
        (index) => ({ ...this.#requestOf(index, ms), startMs }),
        (replaceClient) => during({ startMs, endMs: startMs + ms, replaceClient }),
      ),
      this.#extra?.load({ startMs, ms, window: 1, share }),
    ]);
    this.#addCounts([extra]);
    if (clientsAs === 'processes') {
      this.figures.rss_bytes = Math.max(...measured.answers.map(({ rssBytes }) => rssBytes));
      this.figures.slowest_share = measured.slowestShare;
    }
    return { ...measured, extraOperations: this.#extra?.record.operations ?? 0 };
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients, this.#extra].map((client) => client?.close()));
  }

  #requestOf(client: number, ms: number): LoadRequest {
    const { clients, window, calls } = this.#plan;
    const { rate: perSecond } = this.#trial;
    return { ms, window, calls, share: perSecond ? { perSecond, clients, client } : undefined };
  }

  /** Runs one load on every measured client. Rejects with the first error. */
  async #run(
    requestOf: (index: number) => LoadRequest,
    during?: (replaceClient: RunningLoad['replaceClient']) => Promise<unknown>,
  ) {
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
    return { answers, operations, totals, slowestShare };
  }

  #addCounts(answers: readonly (LoadAnswer | undefined)[]): void {
    this.allCounts = sumByName([this.allCounts, ...answers.map((answer) => answer?.counts ?? {})]);
  }
}
