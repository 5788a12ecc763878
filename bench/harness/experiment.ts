/**
 * The interface of an experiment, and the function that runs one.
 *
 *     const parameters = { records: { quick: 10_000, full: 1_000_000 } };
 *     export const experiment: Experiment<typeof parameters> = {
 *       name: 'one-to-one-mailbox-throughput', title: '…', description: '…', parameters,
 *       async run({ records }, report) { report.add({ name: '…', … }, { succeeded: …, threads: 2 }); },
 *     };
 */
import { type Machine, readMachine } from '../../common/text/machine.ts';
import { type Evidence, evidenceOf, type Work } from './evidence.ts';
import { describeFailure, type PeerFailure, type PeerTrial, runPeerTrial } from './peer-trial.ts';

export type ParameterValue = number | string | boolean | readonly number[] | readonly string[];

/** `quick` is for a smoke test, `default` ends within a minute, and `full` has no time limit. */
export type Size = 'quick' | 'default' | 'full';

/** The time after which the trial of a peer counts as hanging. */
const PEER_MS_MAX = { quick: 60_000, default: 300_000, full: 900_000 };

/** The value of each parameter for each size. A parameter without a `default` uses its `full` value. */
export type Parameters = Readonly<
  Record<string, Record<'quick' | 'full', ParameterValue> & { default?: ParameterValue }>
>;

/** The parameter values of one run, by name. */
export type ParameterValues<P extends Parameters> = {
  readonly [Name in keyof P]: NonNullable<P[Name][keyof P[Name]]>;
};

/** One measured value. */
export interface Result {
  readonly name: string;
  /** For example `records/s` or `ns`. */
  readonly unit: string;
  readonly value: number;
  /**
   * A reference value in the same unit: usually the best that this machine could reach (see limits.ts),
   * otherwise a target rate or a result from the papers.
   */
  readonly limit?: number;
  /** `value / limit`. Filled in automatically if there is a limit. */
  readonly ratio?: number;
  /** The parameters that distinguish this result from others with the same name. */
  readonly parameters: Readonly<Record<string, ParameterValue>>;
  /** Additional values, such as min and max, or p50 and p99. */
  readonly details?: Readonly<Record<string, number>>;
  /** The unit of `details`, if it is not `unit`: for example, if `value` is the ratio of two details. */
  readonly detailsUnit?: string;
  /**
   * Values for comparison from the same run, by name and in the same unit. They come from other stores, or
   * from a control such as the same load without a failure.
   */
  readonly peers?: Readonly<Record<string, number>>;
  /** Short texts to show beside the values, by the name of the peer or `tangolog`. */
  readonly remarks?: Readonly<Record<string, string>>;
  /** Filled in by `Report.add`. */
  readonly evidence?: Evidence;
}

/** Receives the results and notes of an experiment. */
export interface Report {
  /** Adds a result with the work that yielded it. Throws if no operation succeeded. */
  add(result: Result, work: Work): void;
  /** Shows what the experiment is doing. */
  progress(status: string): void;
  /** Adds a sentence that is printed below the results. */
  note(sentence: string): void;
  /**
   * Runs a trial of the peer with this name in `Result.peers`. A trial that fails or hangs is reported, and
   * repeated once. Resolves to undefined if the repeat fails too.
   */
  tryPeer<T>(peer: string, trial: PeerTrial<T>): Promise<T | undefined>;
}

export interface Experiment<P extends Parameters = Parameters> {
  /** The name on the command line. An experiment in the file `x.bench.ts` must be named `x`. */
  readonly name: string;
  readonly title: string;
  readonly description: string;
  readonly parameters: P;
  // Declared as a method, so that an experiment with specific parameters is assignable to `Experiment`.
  run(parameters: ParameterValues<P>, report: Report): Promise<void>;
}

export interface ExperimentRun {
  readonly name: string;
  readonly title: string;
  readonly quick: boolean;
  readonly size?: Size;
  readonly parameters: Readonly<Record<string, ParameterValue>>;
  readonly machine: Machine;
  readonly results: readonly Result[];
  readonly notes: readonly string[];
  /** Each failure also has a note. */
  readonly peerFailures?: readonly PeerFailure[];
  readonly seconds: number;
}

/** Returns true if the result matches a selector such as `get` or `get [keys=1000 link=direct]`. */
export function isSelected(result: Pick<Result, 'name' | 'parameters'>, selector: string): boolean {
  const [name, wanted = ''] = selector.split(/ \[|\]/);
  const pairs = Object.entries(result.parameters).map(([key, value]) => `${key}=${value}`);
  return name === result.name && wanted.split(' ').every((pair) => !pair || pairs.includes(pair));
}

/** Returns false if the run has the parameter `only`, a list of selectors, and none matches the result. */
export function isWanted(result: Pick<Result, 'name' | 'parameters'>, values: object): boolean {
  const { only } = values as { only?: readonly string[] };
  return only?.some((selector) => isSelected(result, selector)) ?? true;
}

/**
 * Runs an experiment with the parameters of the given size. Rejects if the experiment fails.
 * @param share The fraction of its usual time that the experiment should take: see `shorten`.
 */
export async function runExperiment(
  experiment: Experiment,
  size: Size,
  progress: Report['progress'] = () => {},
  overrides: Result['parameters'] = {},
  share = 1,
): Promise<ExperimentRun> {
  const results: Result[] = [];
  const notes: string[] = [];
  const add: Report['add'] = (result, work) => {
    const { name, value, limit } = result;
    const ratio = limit === undefined ? {} : { ratio: value / limit };
    results.push({ ...result, ...ratio, evidence: evidenceOf(name, work) });
    progress(`result ${results.length}: ${name}`);
  };
  const peerFailures: PeerFailure[] = [];
  const note = (sentence: string): void => void notes.push(sentence);
  const tryPeer: Report['tryPeer'] = (peer, trial) =>
    runPeerTrial(peer, trial, PEER_MS_MAX[size], (failure) => {
      peerFailures.push(failure);
      note(describeFailure(failure));
    });
  const parameters = Object.fromEntries(
    Object.entries(experiment.parameters).map(([name, by]) => [name, by[size] ?? by.full]),
  );
  Object.assign(parameters, overrides);
  shorten(parameters, share);
  const startMs = performance.now();
  await experiment.run(parameters, { add, progress, note, tryPeer });
  const seconds = (performance.now() - startMs) / 1000;
  const { name, title } = experiment;
  const quick = size === 'quick';
  const machine = readMachine();
  return { name, title, quick, size, parameters, machine, results, notes, peerFailures, seconds };
}

/** Shortens an experiment of workload trials: it gets fewer repeats, or shorter trials if it has just one. */
function shorten(values: Record<string, ParameterValue>, share: number): void {
  if (share === 1 || !values.budgetSeconds) return;
  const name = values.repeats === 1 ? 'seconds' : 'budgetSeconds';
  values[name] = Math.ceil(Number(values[name]) * share);
}
