/**
 * Runs a simulation for many seeds. A failure reports the seed, the last steps and the command that
 * reproduces it. If the environment variable SEED is set, only that seed runs.
 *
 *   const report = runSeeds({ name: 'append', count: 2000, file: import.meta.url,
 *     run: (seed, createSimulation) => { const world = createSimulation({ faults: { killable: [3] } }); … },
 *   });
 *   report.expectMarks(['filler won', 'actors killed']);
 */
import { faultsOf, type Marks, runSeed, type SeedRun } from '../simulation/simulate-seeds.ts';

export interface SeedOptions extends SeedRun {
  /** The first seed. Defaults to the environment variable FIRST_SEED, or 1. */
  readonly from?: number;
  /** The number of seeds. */
  readonly count: number;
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
