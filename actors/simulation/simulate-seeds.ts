/** Runs one seed of a simulation. A failure reports the last steps and the command that reproduces it. */
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { SimulationError, type SimulationOptions, STEPS_MAX } from './options.ts';
import { Simulation } from './simulation.ts';

/** Coverage marks: how often each named situation occurred. */
export type Marks = Readonly<Record<string, number>> | ReadonlyMap<string, number>;

/** Creates a Simulation with this run's seed. Its marks, counts and trace are included in the report. */
export type CreateSimulation = (options?: Omit<SimulationOptions, 'seed'>) => Simulation;

/** How one seed is run. */
export interface SeedRun {
  readonly name: string;
  /** The test's import.meta.url, for the command that reproduces a failure. Defaults to the main script. */
  readonly file?: string;
  /**
   * Stops a simulation after this many events. The seed does not fail, but the remaining checks are skipped.
   */
  readonly steps?: number;
  /** The number of trace lines that each Simulation retains. */
  readonly traceLines?: number;
  /** Simulates one seed and throws if anything is wrong. */
  readonly run: (seed: number, createSimulation: CreateSimulation) => Marks | undefined;
}

/** The result of a seed that did not fail. */
export interface SeedOutcome {
  /** The simulations that the run created. */
  readonly worlds: readonly Simulation[];
  /** What `run` returned. */
  readonly marks: Marks | undefined;
  /** The total number of events in all of those simulations. */
  readonly steps: number;
  /** True if the limit `SeedRun.steps` stopped the run. */
  readonly cutShort: boolean;
}

export class SeedFailure extends Error {
  override readonly name = 'SeedFailure';
  readonly seed: number;
  /** The message of the underlying error. */
  readonly reason: string;
  /** The retained lines of the trace. */
  readonly trace: string;

  constructor(seed: number, options: SeedRun, trace: string, cause: unknown) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    const lines = [
      `${options.name}: seed ${seed} fails: ${reason}`,
      ...(trace === '' ? [] : ['the last steps, in virtual time:', trace]),
      `repeat: SEED=${seed} node ${script(options.file)}`,
    ];
    super(lines.join('\n'), { cause });
    this.seed = seed;
    this.reason = reason;
    this.trace = trace;
  }
}

/** Runs one seed, ignoring SEED. Throws SeedFailure if it fails. */
export function runSeed(seed: number, options: SeedRun): SeedOutcome {
  const { steps = Number.POSITIVE_INFINITY, traceLines } = options;
  const worlds: Simulation[] = [];
  const createSimulation: CreateSimulation = (given) => {
    const stepsMax = Math.min(steps, given?.stepsMax ?? STEPS_MAX);
    const traceOptions = traceLines === undefined ? {} : { traceLines };
    const world = new Simulation({ ...traceOptions, ...given, stepsMax, seed });
    worlds.push(world);
    return world;
  };
  let marks: Marks | undefined;
  let cutShort = false;
  try {
    marks = options.run(seed, createSimulation);
  } catch (error) {
    // An event beyond the limit is never run, so an error at that step can only report the limit.
    cutShort = error instanceof SimulationError && error.step > steps;
    if (!cutShort) throw new SeedFailure(seed, options, traceOf(worlds), error);
  }
  const totalSteps = worlds.reduce((sum, { counts }) => sum + Math.min(counts.steps, steps), 0);
  return { worlds, marks, steps: totalSteps, cutShort };
}

export function traceOf(worlds: readonly Simulation[]): string {
  return worlds.map((world) => world.traceText()).join('\n--- next world\n');
}

/** How often each kind of fault happened. */
export function faultsOf(world: Simulation): Readonly<Record<string, number>> {
  const { lost, duplicated, vanished, overtaken, stalls, kills, killsInStep } = world.counts;
  const { deferred, priorityChanges } = world.counts;
  return {
    'messages lost': lost,
    'messages duplicated': duplicated,
    'messages vanished': vanished,
    'messages overtaken': overtaken,
    'actors stalled': stalls,
    'steps deferred by priority': deferred,
    'priorities changed': priorityChanges,
    'actors killed': kills,
    'actors killed within a step': killsInStep,
  };
}

function script(file: string | undefined): string {
  const path = file === undefined ? (process.argv[1] ?? '') : fileURLToPath(file);
  return relative(process.cwd(), path);
}
