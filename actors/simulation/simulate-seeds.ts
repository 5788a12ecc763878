/**
 * Runs a simulation for many seeds. A failure reports the seed, the last steps and the command that
 * reproduces it. If the environment variable SEED is set, only that seed runs.
 *
 *   const report = runSeeds({ name: 'append', count: 2000, file: import.meta.url,
 *     run: (seed, createSimulation) => { const world = createSimulation({ faults: { killable: [3] } }); … },
 *   });
 *   report.expectMarks(['filler won', 'actors killed']);
 */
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

export interface SeedOptions extends SeedRun {
  /** The first seed. Defaults to the environment variable FIRST_SEED, or 1. */
  readonly from?: number;
  /** The number of seeds. */
  readonly count: number;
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

/** The number of trace lines retained when SEED selects a single seed. */
const SINGLE_SEED_TRACE_LINES = 400;

export class SeedReport {
  /** The number of seeds in the range. */
  seeds = 0;
  /** True if SEED selected a single seed. */
  readonly single: boolean;
  readonly marks = new Map<string, number>();
  readonly #options: SeedRun;

  constructor(options: SeedRun, single: boolean) {
    this.#options = single ? { traceLines: SINGLE_SEED_TRACE_LINES, ...options } : options;
    this.single = single;
  }

  /** Runs a seed and counts its marks. */
  run(seed: number): void {
    const { marks, worlds } = runSeed(seed, this.#options);
    if (marks !== undefined) this.#add(marks);
    for (const world of worlds) {
      this.#add(world.marks);
      this.#add(faultsOf(world));
    }
  }

  #add(marks: Marks): void {
    const entries = marks instanceof Map ? marks.entries() : Object.entries(marks);
    for (const [mark, hits] of entries) this.marks.set(mark, (this.marks.get(mark) ?? 0) + hits);
  }

  /**
   * Throws if one of the marks was never hit. A range may miss a rare mark by chance, so the mark is then
   * sought in as many seeds from 1. The check is skipped if SEED selected a single seed.
   */
  expectMarks(names: readonly string[]): void {
    if (this.single) return;
    const isMissing = (mark: string): boolean => !this.marks.get(mark);
    for (let seed = 1; seed <= this.seeds && names.some(isMissing); seed++) this.run(seed);
    const missing = names.filter(isMissing);
    if (missing.length === 0) return;
    const list = missing.map((mark) => `'${mark}'`).join(', ');
    throw new Error(`${this.#options.name}: never happened in ${this.seeds} seeds: ${list}`);
  }
}

/**
 * Runs the seeds [from, from + count), or only SEED if it is set. Throws SeedFailure at the first failure.
 */
export function runSeeds(options: SeedOptions): SeedReport {
  const chosen = process.env.SEED;
  const report = new SeedReport(options, chosen !== undefined);
  const from = Number(chosen ?? options.from ?? process.env.FIRST_SEED ?? 1);
  const end = chosen === undefined ? from + options.count : from + 1;
  for (let seed = from; seed < end; seed++) {
    report.run(seed);
    report.seeds += 1;
  }
  return report;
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
