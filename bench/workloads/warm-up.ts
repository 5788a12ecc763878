/** Warms up the clients of a trial by one of the rules of `WarmUpRule`, and records their rate. */

import type { RateSample, Trial, WarmUp } from '../sweep/trial.ts';
import type { ClientGroup, GroupLoad, LoadResult } from './client-group.ts';
import { SAMPLES_MAX } from './load-record.ts';
import type { TrialPlan } from './trial-plan.ts';
import { judgeWarmUp, STEADY } from './warm-up-rule.ts';

/** The short warm-up runs rounds until every client has completed `operations`. */
const SHORT = { operations: 20_000, roundMs: 300, rounds: 10 } as const;
/**
 * How long the extra client runs at full speed. Two busy threads leave V8's compiler little time on two
 * cores: the row "queue: push and take" of `tangolog bench objects` needs this long.
 */
const EXTRA_CLIENT_MS = 2000;
/** The cold metrics cover this first part of a warm-up of fixed duration. */
const COLD_MS_MAX = 5000;
/** With a target rate, a paced load of this length lets the background work of the warm-up finish. */
const SETTLE_MS = 100;
const NANOSECONDS_PER_US = 1000;

export class WarmUpRunner {
  /** The cold metrics, which only client processes with a warm-up of fixed duration have. */
  readonly figures: Record<string, number> = {};
  readonly #group: ClientGroup;
  readonly #plan: TrialPlan;
  readonly #trial: Trial;
  readonly #now: () => number;
  readonly #rates: RateSample[] = [];
  /** The duration of all loads so far. */
  #ms = 0;

  constructor(group: ClientGroup, plan: TrialPlan, trial: Trial, now = () => performance.now()) {
    this.#group = group;
    this.#plan = plan;
    this.#trial = trial;
    this.#now = now;
  }

  /** Also starts the extra client, if the plan has one. */
  async run(): Promise<WarmUp> {
    const rule = this.#plan.warmUpMs ?? (this.#trial.hasShortWarmUp ? 'short' : 'steady');
    let isRising = false;
    if (rule === 'steady') isRising = await this.#runUntilSteady();
    else if (rule === 'short') await this.#runShort();
    else await this.#runFixed(rule);
    return { rule, ms: Math.round(this.#ms), isRising, rates: this.#rates };
  }

  /** Resolves to true if the rate was still rising at the limit. */
  async #runUntilSteady(): Promise<boolean> {
    const includesUntimed = true;
    // The extra client starts first, so that the rounds have the same clients as the measurement.
    await this.#startExtra({ ms: EXTRA_CLIENT_MS, includesUntimed });
    const first = this.#rates.length;
    const startMs = this.#ms;
    const limitMs = STEADY.msMax - startMs - (this.#trial.rate ? SETTLE_MS : 0);
    for (;;) {
      await this.#load({ ms: STEADY.roundMs, includesUntimed });
      const rounds = this.#rates.slice(first).map((rate) => ({ ...rate, ms: rate.ms - startMs }));
      const verdict = judgeWarmUp(rounds, limitMs);
      if (verdict === 'continue') continue;
      await this.#settle({ includesUntimed });
      return verdict === 'rising';
    }
  }

  async #runShort(): Promise<void> {
    const done: number[] = new Array(this.#plan.clients).fill(0);
    for (let round = 0; round < SHORT.rounds && Math.min(...done) < SHORT.operations; round++) {
      const { records } = await this.#load({ ms: SHORT.roundMs });
      for (const [i, { operations }] of records.entries()) done[i] += operations;
    }
    await this.#settle();
    await this.#startExtra({ ms: EXTRA_CLIENT_MS, isPaced: true });
  }

  async #runFixed(ms: number): Promise<void> {
    if (ms > 0) {
      const cold = await this.#load({ ms: Math.min(COLD_MS_MAX, ms) });
      if (this.#plan.clientsAs === 'processes') Object.assign(this.figures, coldFiguresOf(cold));
      if (ms > COLD_MS_MAX) await this.#load({ ms: ms - COLD_MS_MAX });
      await this.#settle();
    }
    await this.#startExtra({ ms, isPaced: true });
  }

  async #settle(options: Partial<GroupLoad> = {}): Promise<void> {
    if (this.#trial.rate) await this.#load({ ...options, ms: SETTLE_MS, isPaced: true });
  }

  async #startExtra(load: GroupLoad): Promise<void> {
    if (!this.#plan.extraClientRate) return;
    await this.#group.startExtra();
    // The other clients run too. Otherwise, they would begin the measurement with all of the extra client's
    // changes to play, and with cold code for playing them.
    if (load.ms > 0) await this.#load({ ...load, isExtraUnpaced: true });
  }

  async #load(load: GroupLoad): Promise<LoadResult> {
    const samples = Math.max(1, Math.min(SAMPLES_MAX, Math.round(load.ms / STEADY.roundMs)));
    const beganMs = this.#now();
    const result = await this.#group.load({ ...load, samples });
    const sampleMs = (this.#now() - beganMs) / samples;
    for (let i = 0; i < samples; i++) {
      this.#ms += sampleMs;
      const perSecond = result.answers.reduce((sum, { rates }) => sum + rates[i], 0);
      this.#rates.push({ ms: Math.round(this.#ms), perSecond: Number(perSecond.toPrecision(4)) });
    }
    return result;
  }
}

function coldFiguresOf(cold: LoadResult): Record<string, number> {
  const elapsedMs = Math.max(...cold.answers.map((answer) => answer.elapsedMs));
  return {
    cold_rate_per_s: (1000 * cold.operations) / elapsedMs,
    cold_latency_max_us: cold.totals().latency.maxValue / NANOSECONDS_PER_US,
    cold_slowest_share: cold.slowestShare,
  };
}
