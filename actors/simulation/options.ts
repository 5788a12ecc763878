/** The options and the results of a simulation. */
import type { Faults } from './faults.ts';

export interface SimulationOptions {
  /** A non-negative safe integer. */
  readonly seed: number;
  /** Overrides for the faults that the seed would select. Pass NO_FAULTS to disable all faults. */
  readonly faults?: Partial<Faults>;
  /** The number of trace lines to retain. Infinity retains all. */
  readonly traceLines?: number;
  /** The number of events after which the run fails as a livelock. */
  readonly stepsMax?: number;
}

export const TRACE_LINES = 40;
export const STEPS_MAX = 1_000_000;

export interface RunOptions {
  /** Runs all events up to and including this virtual time in milliseconds, and sets the clock to it. */
  readonly untilMs?: number;
  /** The maximum number of events to run. */
  readonly steps?: number;
  /** Stops the run when it returns true. It is called before each event. */
  readonly until?: () => boolean;
}

/** Why a run ended: 'idle' if no events are left, and otherwise the option that stopped it. */
export type RunEnd = 'idle' | 'time' | 'steps' | 'until';

/** Counts of what happened in a simulation. */
export class Counts {
  steps = 0;
  sent = 0;
  /** Messages that the network lost. */
  lost = 0;
  /** Messages that the network duplicated. */
  duplicated = 0;
  /** Messages that arrived at a dead or unknown actor. */
  vanished = 0;
  /** Messages that overtook an earlier message between the same actors. */
  overtaken = 0;
  timers = 0;
  stalls = 0;
  /** Events that waited for actors of higher priority. */
  deferred = 0;
  /** Actors that fell to the lowest priority. */
  priorityChanges = 0;
  kills = 0;
  /** Kills that interrupted a step. */
  killsInStep = 0;
  /** KillSignals that an actor caught, or replaced by another error. */
  swallowed = 0;
}

/** Reports that a run failed because an actor or a test callback threw. */
export class SimulationError extends Error {
  override readonly name = 'SimulationError';
  readonly step: number;

  constructor(cause: unknown, who: string, seed: number, timeMs: number, step: number) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    const where = `seed=${seed}, time=${timeMs.toFixed(3)} ms, step=${step}`;
    super(`${who}: ${reason}: ${where}`, { cause });
    this.step = step;
  }
}
