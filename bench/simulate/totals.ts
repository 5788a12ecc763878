/**
 * Statistics summed over the seeds of a run. A seed runs one or more `Simulation`s, called its worlds. A step
 * is one simulated event, and a mark is the name under which a world counts a rare event.
 */
import { faultsOf, type SeedOutcome } from '../../actors/simulation/simulate-seeds.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';

/** How often one kind of fault or rare event occurred. */
export interface Tally {
  times: number;
  /** The number of seeds in which it occurred. */
  seeds: number;
}

/** FNV-1a, 64 bits. */
const FNV_OFFSET_BASIS = 0xcbf29ce484222325n;
const FNV_PRIME = 0x100000001b3n;

export class Totals {
  seeds = 0;
  /** The number of events in all simulated worlds. */
  steps = 0;
  virtualMs = 0;
  /** The number of seeds that reached the event limit. */
  cutShort = 0;
  /** Includes the kinds of fault that never occurred, with a count of zero. */
  readonly faults = new Map<string, Tally>();
  /** The rare events. */
  readonly marks = new Map<string, Tally>();
  #hash = FNV_OFFSET_BASIS;

  /** The given `marks` are listed even if they never occur. */
  constructor(marks: readonly string[] = []) {
    for (const mark of marks) this.marks.set(mark, { times: 0, seeds: 0 });
  }

  /** A hash of all events, as 16 hexadecimal digits. Identical runs have equal hashes. */
  get traceHash(): string {
    return this.#hash.toString(16).padStart(16, '0');
  }

  add({ worlds, marks, steps, cutShort }: SeedOutcome): void {
    this.seeds += 1;
    this.steps += steps;
    if (cutShort) this.cutShort += 1;
    for (const simulation of worlds) {
      this.virtualMs += simulation.now();
      for (const digit of simulation.traceHash) {
        const mixed = (this.#hash ^ BigInt(digit.charCodeAt(0))) * FNV_PRIME;
        this.#hash = BigInt.asUintN(64, mixed);
      }
    }
    tally(this.faults, worlds.map(faultsOf).map(Object.entries));
    const returned = marks instanceof Map ? marks.entries() : Object.entries(marks ?? {});
    tally(this.marks, [...worlds.map((simulation: Simulation) => simulation.marks), returned]);
  }
}

/** Adds one seed's counts. A seed with several worlds still counts as one seed. */
function tally(into: Map<string, Tally>, parts: Iterable<[string, number]>[]): void {
  const seen = new Set<string>();
  for (const part of parts) {
    for (const [name, times] of part) {
      const sum = into.get(name) ?? { times: 0, seeds: 0 };
      into.set(name, sum);
      sum.times += times;
      if (times > 0 && !seen.has(name)) sum.seeds += 1;
      if (times > 0) seen.add(name);
    }
  }
}
