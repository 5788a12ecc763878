/**
 * Builds an experiment from workload points (a point is one combination of a workload's knob values). A
 * "row" describes one result: a point and the metric to report. Rows with the same point share its trials.
 * As in a sweep, every trial has its own process, and the trials of different points are interleaved. The
 * exception is a smoke test (see `SMOKE_SECONDS_LIMIT`).
 *
 *   rows ──▶ distinct points ──▶ trial, trial, trial … ──▶ one result per row
 */
import hdr from 'hdr-histogram-js';
import { interruptible } from '../../common/interrupts.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { sumOfWork, type Work } from '../harness/evidence.ts';
import type { Experiment, ParameterValues, Report, Result } from '../harness/experiment.ts';
import { isWanted } from '../harness/experiment.ts';
import { latencyFromPercentiles, spreadOf } from '../harness/measure.ts';
import { mergeNotes } from '../sweep/measured-run.ts';
import type { Trial, TrialResult } from '../sweep/trial.ts';
import { labelOf } from '../sweep/trial.ts';
import { orderTrials, runTrial } from '../sweep/trial-runner.ts';
import { SHORT_WARM_UP } from '../sweep/warm-up-text.ts';
import { type Knobs, pointOf } from '../workloads/workload.ts';
import { workloadNamed } from '../workloads/workloads.ts';

/** A point to measure. */
export interface PointSpec {
  readonly workload: string;
  /** The knobs that differ from their defaults. */
  readonly knobs: Knobs;
  /** The target rate in operations per second. If absent, the clients run at full speed. */
  readonly rate?: number;
}

/** The metrics of a trial, by name. */
type Metrics = TrialResult['figures'];

/** Describes one result of the experiment. */
export interface Row extends Pick<Result, 'name' | 'unit' | 'parameters'>, PointSpec {
  /**
   * The metric to report, by its name in `TrialResult.figures`. Defaults to the rate or, if the unit is
   * `ns`, to the percentiles of `histogram`.
   */
  readonly figure?: string;
  /** The histogram to report if the unit is `ns` and there is no `figure`. Defaults to `latency`. */
  readonly histogram?: string;
  /** Returns a short text to show beside the value of tangolog, and beside that of each peer. */
  readonly remark?: (figures: Metrics) => string;
  /** The metric is multiplied by this factor. */
  readonly factor?: number;
  /**
   * The reference value that the result is compared with: a number in the row's unit, another point to
   * measure, or a function of the median metrics of this row's trials.
   */
  readonly limit?: number | PointSpec | ((figures: Metrics) => number | Promise<number>);
  /**
   * Points whose value is reported for comparison. A peer is omitted if it is not installed, does not support
   * the knobs, or fails in every trial and its repeat.
   */
  readonly peers?: Readonly<Record<string, PointSpec>>;
}

/** The parameters that every such experiment has. An experiment may override them and add its own. */
const TRIALS = {
  /** The duration of a trial. */
  seconds: { quick: 0.03, full: 0.5 },
  /** The duration of the warm-up, for every store. With 0, it is short, unless the point sets one. */
  warmUpMs: { quick: 0, full: 0 },
  /** The maximum number of trials per point. */
  repeats: { quick: 1, full: 3 },
  /** The points are not repeated if that would exceed this total time. 0 means no limit. */
  budgetSeconds: { quick: 0, default: 52, full: 0 },
} as const;

type ExperimentParameters = Experiment['parameters'];

export interface RowsPlan<P extends ExperimentParameters> extends Omit<Experiment<P>, 'run'> {
  /** Returns the rows to measure. May also measure limits and add results of its own. */
  rows(values: ParameterValues<P>, report: Report): readonly Row[] | Promise<readonly Row[]>;
}

/**
 * A run is a smoke test if `repeats` is 1 and `seconds` is below this value. tangolog's trials run in this
 * process, because starting a new process would take longer than a trial. A peer could crash or block it.
 */
const SMOKE_SECONDS_LIMIT = 1;
const SMOKE_WARM_UP_MS = 5;
/** A smoke trial without a result is repeated with increasing durations, up to this maximum. */
const SMOKE_RETRY_SECONDS_MAX = 10;
const INTERRUPTS = ['SIGINT', 'SIGTERM'] as const;
const SEED_LIMIT = 2 ** 32;

export function pointsExperiment<P extends ExperimentParameters>(
  plan: RowsPlan<P>,
): Experiment<P & typeof TRIALS> {
  return {
    ...plan,
    parameters: { ...TRIALS, ...plan.parameters },
    async run(values, report) {
      const { seconds, warmUpMs, repeats, budgetSeconds } = values as ParameterValues<
        typeof TRIALS
      >;
      const deadlineMs = performance.now() + 1000 * (budgetSeconds || Number.POSITIVE_INFINITY);
      const rows = await plan.rows(values as ParameterValues<P>, report);
      const points = new Points(report);
      const measured = rows.filter((row) => isWanted(row, values) && points.add(row));
      for (const { peers = {}, limit } of measured) {
        if (typeof limit === 'object') points.add(limit);
        for (const [name, peer] of Object.entries(peers)) points.add(peer, name);
      }
      if (repeats === 1 && seconds < SMOKE_SECONDS_LIMIT)
        await points.runSmokeTrials(seconds, measured);
      else await points.measure({ seconds, warmUpMs, repeats, deadlineMs }, measured);
      for (const row of measured) {
        const trials = points.trialsOf(row) ?? [];
        const work = sumOfWork(trials.map((trial) => workOf(row, trial, seconds)));
        report.add(await resultOf(row, trials, points), work);
      }
      for (const note of points.notes()) report.note(note);
    },
  };
}

interface Schedule {
  readonly seconds: number;
  readonly warmUpMs: number;
  readonly repeats: number;
  readonly deadlineMs: number;
}

/** The distinct points of all rows, and their trials. */
class Points {
  readonly #report: Report;
  readonly #rejected = new Set<string>();
  readonly #points = new Map<string, Pick<Trial, 'point' | 'rate'>>();
  readonly #trials = new Map<string, TrialResult[]>();
  /** The names of the points that measure another store. */
  readonly #peers = new Map<string, string>();

  constructor(report: Report) {
    this.#report = report;
  }

  /**
   * Adds a point. If the workload rejects the point, for example because its store is not installed or does
   * not support the knobs, reports the reason in a note and returns false.
   */
  add(spec: PointSpec, name?: string): boolean {
    const key = keyOf(spec);
    if (this.#points.has(key)) return true;
    const workload = workloadNamed(spec.workload);
    const point = pointOf(workload, spec.knobs);
    try {
      workload.check(point, spec.rate);
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      const { message } = error;
      if (!this.#rejected.has(message)) this.#report.note(`Left out: ${message}.`);
      this.#rejected.add(message);
      return false;
    }
    const { rate, knobs } = spec;
    if (name && (knobs.store ?? 'tangolog') !== 'tangolog') this.#peers.set(key, name);
    this.#points.set(key, { point, ...(rate === undefined ? {} : { rate }) });
    return true;
  }

  /** Returns the merged notes of all trials. */
  notes(): readonly string[] {
    const trials = [...this.#trials.values()].flat();
    const isShort = trials.some(({ warmUp }) => warmUp?.rule === 'short');
    const short = `${SHORT_WARM_UP} A sweep warms up until its rate stops rising.`;
    return [...mergeNotes(trials), ...(isShort ? [short] : [])];
  }

  /** Returns undefined if the point was omitted or all its trials failed. */
  trialsOf(spec: PointSpec): readonly TrialResult[] | undefined {
    return this.#trials.get(keyOf(spec));
  }

  async runSmokeTrials(seconds: number, rows: readonly Row[]): Promise<void> {
    for (const [key, trial] of this.#points) {
      this.#report.progress(`point ${this.#trials.size + 1} of ${this.#points.size}`);
      const workload = workloadNamed(trial.point.workload);
      const run = async (trialSeconds: number): Promise<TrialResult | undefined> => {
        const short = { ...trial, repeat: 1, seconds: trialSeconds };
        if (!this.#peers.has(key)) return workload.run(short, SMOKE_WARM_UP_MS);
        return this.#runInNewProcess(key, short, SMOKE_WARM_UP_MS, rows);
      };
      let result = await run(seconds);
      // On a busy machine, such a short trial may complete no operation. Retry with longer trials.
      const isEmpty = (one: TrialResult): boolean =>
        one.figures.count === 0 ||
        one.figures.rate_per_s === 0 ||
        rows.some((row) => usesPoint(row, key) && !hasValue(row, one));
      for (let next = 0.1; result && isEmpty(result) && next < SMOKE_RETRY_SECONDS_MAX; next *= 4)
        result = await run(next);
      if (result) this.#trials.set(key, [result]);
    }
  }

  /** Runs every point once, and repeats all points while another repeat fits before the deadline. */
  async measure(schedule: Schedule, rows: readonly Row[]): Promise<void> {
    const { seconds, warmUpMs, repeats, deadlineMs } = schedule;
    const all = [...this.#points];
    for (let repeat = 1; repeat <= repeats; repeat++) {
      const startMs = performance.now();
      const order = orderTrials(all.length, 1, Math.floor(Math.random() * SEED_LIMIT));
      for (const [i, planned] of order.entries()) {
        const [key, trial] = all[planned.point];
        this.#report.progress(`point ${i + 1} of ${all.length}, repeat ${repeat}`);
        const short = { ...trial, repeat, seconds, hasShortWarmUp: true };
        const result = await this.#runInNewProcess(key, short, warmUpMs || undefined, rows);
        if (result) this.#trials.set(key, [...(this.#trials.get(key) ?? []), result]);
      }
      const repeatMs = performance.now() - startMs;
      if (repeat < repeats && performance.now() + repeatMs > deadlineMs)
        return this.#report.note(`The time budget allowed ${repeat} of ${repeats} repeats.`);
    }
  }

  /**
   * Rejects if the trial of a row fails, and on an interrupt. The trial of a peer is repeated once. Any other
   * failure becomes a note, and resolves to undefined.
   */
  async #runInNewProcess(
    key: string,
    trial: Trial,
    warmUpMs: number | undefined,
    rows: readonly Row[],
  ): Promise<TrialResult | undefined> {
    const peer = this.#peers.get(key);
    const label = `${trial.point.workload} ${labelOf(trial.point, Object.keys(trial.point.knobs))}`;
    const outcome = await interruptible(INTERRUPTS, (stop) => {
      if (peer === undefined) return runTrial(trial, { stop, warmUpMs });
      return this.#report.tryPeer(peer, async (signal) => {
        const one = await runTrial(trial, { stop: AbortSignal.any([stop, signal]), warmUpMs });
        if (one !== 'interrupted' && 'failure' in one) throw new Error(`${label} ${one.failure}`);
        return one;
      });
    });
    if (outcome === 'interrupted') throw new Error('the experiment was interrupted');
    if (outcome === undefined || 'result' in outcome) return outcome?.result;
    const failure = `The trial ${label} ${outcome.failure}.`;
    if (rows.some((row) => keyOf(row) === key)) throw new Error(failure);
    return void this.#report.note(failure);
  }
}

/** A row of the additional writer counts the writer's operations instead of the clients' operations. */
function workOf({ figure }: Row, { figures }: TrialResult, seconds: number): Work {
  const { succeeded, failed, retried, messages_per_operation: perOperation } = figures;
  const messages = perOperation * (succeeded + failed);
  const count = figure === 'writes_per_s' ? Math.ceil(figures[figure] * seconds) : succeeded;
  return { succeeded: count, failed, retried, messages, threads: figures.busy_threads };
}

function keyOf({ workload, knobs, rate }: PointSpec): string {
  return JSON.stringify([workload, knobs, rate]);
}

function usesPoint(row: Row, key: string): boolean {
  return [row, ...Object.values(row.peers ?? {})].some((point) => keyOf(point) === key);
}

/** Returns true if the trial has a value for the row. A short trial may miss rare events. */
function hasValue({ unit, figure, histogram = 'latency' }: Row, trial: TrialResult): boolean {
  if (figure === undefined) return histogram in trial.histograms;
  return unit === '%' || trial.figures[figure] > 0;
}

async function resultOf(row: Row, trials: readonly TrialResult[], points: Points): Promise<Result> {
  const { name, unit, parameters, limit, peers = {} } = row;
  const measuredValue = (point: PointSpec): number | undefined => {
    const measured = points.trialsOf(point);
    return measured && summarize(row, measured).value;
  };
  const peerValues: Record<string, number> = {};
  for (const [peer, point] of Object.entries(peers)) {
    const value = measuredValue(point);
    if (value !== undefined) peerValues[peer] = value;
  }
  const remarks: Record<string, string> = {};
  for (const [store, point] of Object.entries({ tangolog: row, ...peers })) {
    const measured = points.trialsOf(point);
    if (row.remark && measured?.length) remarks[store] = row.remark(mediansOf(measured));
  }
  const given = typeof limit === 'object' ? measuredValue(limit) : limit;
  const limitValue = typeof given === 'function' ? await given(mediansOf(trials)) : given;
  return {
    name,
    unit,
    parameters,
    ...summarize(row, trials),
    ...(limitValue === undefined ? {} : { limit: limitValue }),
    ...(peers === row.peers ? { peers: peerValues } : {}),
    ...(row.remark && { remarks }),
  };
}

/**
 * If the unit is `ns` and the row has no `figure`, merges the histograms of all trials. Otherwise, returns
 * the median of the trials and, unless the unit is `%`, their minimum and maximum.
 */
function summarize(
  { name, unit, parameters, figure, histogram = 'latency', factor = 1 }: Row,
  trials: readonly TrialResult[],
): Pick<Result, 'value' | 'details'> {
  if (unit === 'ns' && figure === undefined) {
    const encoded = trials.flatMap(({ histograms }) => histograms[histogram] ?? []);
    if (encoded.length === 0)
      throw new Error(
        `the trials were too short to yield a result: name=${name}; run without --quick`,
      );
    const all = encoded.map((base64) => hdr.decodeFromCompressedBase64(base64));
    for (const other of all.slice(1)) all[0].add(other);
    const { value, details = {} } = latencyFromPercentiles(
      name,
      all[0].totalCount,
      parameters,
      (percent) => Math.max(1, all[0].getValueAtPercentile(percent)),
    );
    return { value, details };
  }
  const values = trials.map(
    ({ figures }) => factor * (figures[figure ?? 'rate_per_s'] ?? Number.NaN),
  );
  const { median, min, max } = spreadOf(values);
  return unit === '%' ? { value: median } : { value: median, details: { min, max } };
}

function mediansOf(trials: readonly TrialResult[]): Metrics {
  const names = Object.keys(trials[0].figures);
  const median = (name: string) => spreadOf(trials.map(({ figures }) => figures[name])).median;
  return Object.fromEntries(names.map((name) => [name, median(name)]));
}
