/**
 * The interface of an experiment, and the function that runs one.
 *
 *     const parameters = { records: { quick: 10_000, full: 1_000_000 } };
 *     export const experiment: Experiment<typeof parameters> = {
 *       name: 'one-to-one-mailbox-throughput', title: '…', description: '…', parameters,
 *       async run({ records }, report) { report.add({ name: '…', unit: 'records/s', value: … }); },
 *     };
 */
import { availableParallelism } from 'node:os';
import { count } from '../../cli/text/counts.ts';
import { type Machine, readMachine } from '../../cli/text/machine.ts';

export type ParameterValue = number | string | boolean | readonly number[] | readonly string[];

/** Each parameter has a `quick` value, for a smoke test of about a second, and a `full` value. */
export type Parameters = Readonly<
  Record<string, { readonly quick: ParameterValue; readonly full: ParameterValue }>
>;

/** The parameter values of one run, by name. */
export type ParameterValues<P extends Parameters> = {
  readonly [Name in keyof P]: P[Name]['quick'] | P[Name]['full'];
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
}

/** Receives the results and notes of an experiment. */
export interface Report {
  add(result: Result): void;
  /** Adds a sentence that is printed below the results. */
  note(sentence: string): void;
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
  readonly parameters: Readonly<Record<string, ParameterValue>>;
  readonly machine: Machine;
  readonly results: readonly Result[];
  readonly notes: readonly string[];
  readonly seconds: number;
}

/** Runs an experiment with its quick or full parameters. Rejects if the experiment fails. */
export async function runExperiment(
  experiment: Experiment,
  options: { readonly quick: boolean },
): Promise<ExperimentRun> {
  const results: Result[] = [];
  const notes: string[] = [];
  const report: Report = {
    add: (result) => {
      results.push(withRatio(result));
    },
    note: (sentence) => {
      notes.push(sentence);
    },
  };
  const parameters = chooseParameters(experiment.parameters, options.quick);
  const startMs = performance.now();
  await experiment.run(parameters, report);
  const seconds = (performance.now() - startMs) / 1000;
  const { name, title } = experiment;
  const machine = readMachine();
  return { name, title, quick: options.quick, parameters, machine, results, notes, seconds };
}

/** Returns the quick or the full value of every parameter. */
export function chooseParameters(
  parameters: Parameters,
  quick: boolean,
): Record<string, ParameterValue> {
  return Object.fromEntries(
    Object.entries(parameters).map(([name, value]) => [name, quick ? value.quick : value.full]),
  );
}

/** Adds a note if the experiment runs more busy threads than the machine has cores. */
export function noteCoreContention(
  report: Pick<Report, 'note'>,
  threads: number,
  cores = availableParallelism(),
): void {
  if (threads > cores) report.note(`Up to ${threads} threads compete for ${count(cores, 'core')}.`);
}

function withRatio(result: Result): Result {
  if (result.limit === undefined || result.ratio !== undefined) return result;
  return { ...result, ratio: result.value / result.limit };
}
