/**
 * Priority-based scheduling, after PCT (probabilistic concurrency testing, Burckhardt et al.). Events of a
 * low-priority actor are delayed, so that actors of higher priority run first. At a few steps chosen in
 * advance, the actor that is about to run drops to the lowest priority, which lets the others run for a long
 * time between two of its steps.
 *
 * A priority is modelled as a bounded lag in virtual time, so no actor starves.
 */
import type { Faults } from './faults.ts';
import type { Counts } from './options.ts';
import type { Random } from './random.ts';
import type { SimulatedActor } from './simulated-actor.ts';

/** Priority changes happen within this many steps, which is roughly the length of a run. */
const STEPS_OF_RUN = 600;
const LAG_MIN_MS = 0.01;
/** Bounds for how long an actor pauses when it drops to the lowest priority. */
const DEMOTION_MIN_MS = 1;
const DEMOTION_MAX_MS = 300;

export class Priorities {
  readonly #counts: Counts;
  readonly #random: Random;
  #lagMs: number;
  /** The step numbers at which a priority changes, in descending order. */
  readonly #changes: number[];

  constructor(counts: Counts, random: Random, { lagMs, priorityChanges }: Faults) {
    this.#counts = counts;
    this.#random = random;
    this.#lagMs = lagMs;
    const changes = lagMs > 0 ? priorityChanges : 0;
    this.#changes = Array.from({ length: changes }, () => 1 + random.below(STEPS_OF_RUN));
    this.#changes.sort((a, b) => b - a);
  }

  /** Draws the lag of a new actor. Half of the actors have none. */
  initialLag(): number {
    const lagMs = this.#lagMs;
    if (lagMs === 0 || this.#random.chance(0.5)) return 0;
    return this.#random.logarithmic(LAG_MIN_MS, Math.max(LAG_MIN_MS, lagMs));
  }

  /** Returns whether the actor's current event is deferred. If so, it runs at `instance.deferredTo`. */
  defers(instance: SimulatedActor, now: number): boolean {
    if (this.#counts.steps >= (this.#changes.at(-1) ?? Number.POSITIVE_INFINITY)) {
      this.#changes.pop();
      this.#counts.priorityChanges += 1;
      instance.lagMs = this.#lagMs;
      const fallMs = this.#random.logarithmic(DEMOTION_MIN_MS, DEMOTION_MAX_MS);
      instance.deferredTo = Math.max(instance.deferredTo, now + fallMs);
    }
    if (instance.lagMs === 0 && instance.deferredTo < now) return false;
    this.#counts.deferred += 1;
    instance.deferredTo = Math.max(instance.deferredTo, now + instance.lagMs);
    return true;
  }

  /** Cancels the remaining priority changes, and gives new actors no lag. */
  stop(): void {
    this.#lagMs = 0;
    this.#changes.length = 0;
  }
}
