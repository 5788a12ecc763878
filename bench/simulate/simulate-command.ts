/** The `tangolog simulate` command: its options, its help, and the loop over the seeds. */
import { basename, relative } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { Command } from 'commander';
import {
  runSeed,
  SeedFailure,
  type SeedOutcome,
  type SeedRun,
  traceOf,
} from '../../actors/simulation/simulate-seeds.ts';
import { interruptible } from '../../common/interrupts.ts';
import { integerOption, UsageError } from '../../common/text/option-values.ts';
import { Progress, type ProgressStream } from '../../common/text/progress.ts';
import {
  describeProgress,
  explainFailure,
  formatHeader,
  type SimulateOptions,
  type SimulateReport,
  summarise,
  Totals,
} from './simulate-report.ts';

const DEFAULT_SEEDS = 2000;

/** The options as parsed by commander. */
interface SimulateFlags {
  readonly seed?: number;
  readonly seeds?: number;
  readonly steps?: number;
  readonly trace?: boolean;
}

export function simulateCommand(): Command {
  const command = new Command('simulate');
  command
    .description('runs the log in a deterministic simulator, for many seeds or a single seed')
    .summary('run the log in a deterministic simulator');
  const add = (flag: string, what: string, min: number, max: number): void => {
    const range = `${what}, from ${min} to ${max}`;
    command.option(`${flag} <n>`, range, integerOption(flag, { min, max }));
  };
  add('--seed', 'run this seed only', 0, Number.MAX_SAFE_INTEGER);
  add('--seeds', `run seeds 1 to n (default: ${DEFAULT_SEEDS})`, 1, 1_000_000_000);
  add('--steps', 'stop each seed after n events', 1, 1_000_000);
  command.option('--trace', 'with --seed: print the last events even if the seed passes');
  command.addHelpText('after', HELP);
  return command.action(async (flags: SimulateFlags) => {
    const options = checkFlags(flags);
    // Imported lazily, because the other commands do not need the simulator.
    const { simulateLog } = await import('../../runtime/simulation/simulated-workload.ts');
    const { RARE_EVENTS } = await import('../../runtime/simulation/simulated-observer.ts');
    const simulation = { run: simulateLog, rareEvents: RARE_EVENTS };
    await interruptible(['SIGINT'], (stop) =>
      simulateAndReport(options, simulation, process.stdout, stop),
    );
  });
}

const HELP = `
Each seed runs a separate log, with clients that append, read, fill, trim and play streams. Everything
runs on one thread in virtual time, while messages are delayed, reordered and lost, and threads stall
and die. The history is checked against the log's contract. A seed always produces the same run.

The report counts the faults, and the rare events: unusual situations, each of which should occur at
least once in a run of many seeds. Runs with equal trace hashes are identical. The command stops at
the first failing seed or on an interrupt, and reports the seeds completed so far.
Exit: 0 success, 1 a seed failed, 2 usage error.`;

/** Validates the options that depend on each other. Throws UsageError. */
export function checkFlags({ seed, seeds, steps, trace = false }: SimulateFlags): SimulateOptions {
  const limit = steps === undefined ? {} : { steps };
  if (seed === undefined) {
    if (trace) throw new UsageError('--trace needs --seed');
    return { from: 1, seeds: seeds ?? DEFAULT_SEEDS, single: false, trace, ...limit };
  }
  if (seeds !== undefined) {
    throw new UsageError(`--seed and --seeds cannot be combined: --seed=${seed}`);
  }
  return { from: seed, seeds: 1, single: true, trace, ...limit };
}

/** The system under simulation. */
export interface Simulation {
  readonly run: SeedRun['run'];
  /** The names of the rare events, which the report lists even if they never occurred. */
  readonly rareEvents: readonly string[];
}

/**
 * The number of events that --trace prints. With --seed alone, a failure shows a tenth as many.
 */
const TRACE_LINES = 400;

/**
 * Runs seeds until one fails, all are done, or `signal` is aborted. It yields to the event loop between
 * seeds, for the progress line and for interrupts; this does not affect any seed. A failed seed is returned
 * in the report, not thrown.
 */
export async function simulate(
  { from, seeds, steps, trace }: SimulateOptions,
  { run, rareEvents }: Simulation,
  stream: ProgressStream,
  signal: AbortSignal,
): Promise<SimulateReport> {
  const limits = { ...(trace && { traceLines: TRACE_LINES }), ...(steps && { steps }) };
  const seedRun: SeedRun = { name: 'simulate', run, ...limits };
  const totals = new Totals(rareEvents);
  let last: SeedOutcome | undefined;
  let failure: SeedFailure | undefined;
  const begin = performance.now();
  const seconds = (): number => (performance.now() - begin) / 1000;
  const progress = new Progress(stream, () => describeProgress(totals, seeds, seconds()));
  try {
    for (let done = 0; done < seeds && !signal.aborted; done++) {
      last = runSeed(from + done, seedRun);
      totals.add(last);
      await setImmediate();
    }
  } catch (error) {
    if (!(error instanceof SeedFailure)) throw error;
    failure = error;
    last = undefined;
  } finally {
    progress.stop();
  }
  const stoppedEarly = failure === undefined && totals.seeds < seeds;
  return { totals, seconds: seconds(), stoppedEarly, last, failure };
}

/**
 * Runs the simulation and prints its report. If a seed fails, throws an error with the reason, the seed and
 * the command that reproduces it.
 */
export async function simulateAndReport(
  options: SimulateOptions,
  simulation: Simulation,
  out: ProgressStream,
  signal: AbortSignal,
): Promise<void> {
  out.write(`${formatHeader(options)}\n`);
  const report = await simulate(options, simulation, out, signal);
  const { failure, last } = report;
  if (options.trace && last !== undefined) out.write(`${traceOf(last.worlds)}\n`);
  const summary = summarise(options, report);
  if (summary !== '') out.write(`${summary}\n`);
  if (failure === undefined) return;
  const limit = options.steps === undefined ? '' : ` --steps ${options.steps}`;
  const command = `${commandAsTyped()} simulate --seed ${failure.seed}${limit}`;
  throw new Error(explainFailure(failure, command, options.single));
}

/** Returns the command that started this process, for use in a command that reproduces a failure. */
export function commandAsTyped(
  script = process.argv[1] ?? '',
  environment: Readonly<Record<string, string | undefined>> = process.env,
): string {
  if (basename(script) !== 'tangolog') return `node ${relative(process.cwd(), script)}`;
  return environment.npm_command === 'exec' ? 'npx tangolog' : 'tangolog';
}
