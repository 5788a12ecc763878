/**
 * Selects a run's faults and their rates from the seed (swarm testing). Each kind of fault is disabled for
 * about half of the seeds, and has a random rate for the others. A run in which everything fails all the
 * time would never reach the states that a single kind of fault reaches.
 */
import type { ActorId } from '../message.ts';
import type { Random } from './random.ts';

export interface Faults {
  /** The minimum delay of a message in milliseconds. Must be above zero. */
  readonly delayMinMs: number;
  /** The mean delay. The part above the minimum is exponential; if both are equal, the delay is constant. */
  readonly delayMeanMs: number;
  /** If true, messages may overtake each other. Otherwise they are FIFO for each pair of actors. */
  readonly reorder: boolean;
  /** Probability that a message is lost. */
  readonly lossRate: number;
  /** Probability that a message arrives twice. The duplicate has an independent delay. */
  readonly duplicateRate: number;
  /** Probability that an actor stalls before it handles a message or a timer. */
  readonly stallRate: number;
  /** The duration of a stall is log-uniform between `stallMinMs` and `stallMaxMs`. */
  readonly stallMinMs: number;
  readonly stallMaxMs: number;
  /** Probability, before each effect of a killable actor, that its thread is killed there. */
  readonly killRate: number;
  /** The actors that may be killed at random. */
  readonly killable: readonly ActorId[];
  /** The maximum number of random kills in a run. Explicit kills do not count. */
  readonly killsMax: number;
  /** The maximum lag of a low-priority actor in milliseconds. With 0, all actors have equal priority. */
  readonly lagMs: number;
  /** How many times in a run some actor drops to the lowest priority. */
  readonly priorityChanges: number;
  /** Milliseconds from an actor's death until the onKilled listeners are called. */
  readonly detectionMs: number;
}

const DELAY_MIN_MS = 0.01;
const STALL_MIN_MS = 1;
const STALL_MAX_MS = 10_000;
const DETECTION_MS = 1;
/** In PCT (kernel.ts), two changes suffice for a bug that depends on the order of three event pairs. */
const PRIORITY_CHANGES = 2;

/** No faults: constant delay, FIFO delivery, and no losses, stalls or kills. */
export const NO_FAULTS: Faults = Object.freeze({
  delayMinMs: DELAY_MIN_MS,
  delayMeanMs: DELAY_MIN_MS,
  reorder: false,
  lossRate: 0,
  duplicateRate: 0,
  stallRate: 0,
  stallMinMs: STALL_MIN_MS,
  stallMaxMs: STALL_MAX_MS,
  killRate: 0,
  killable: [],
  killsMax: 0,
  lagMs: 0,
  priorityChanges: 0,
  detectionMs: DETECTION_MS,
});

/**
 * Draws each kind of fault from its own random stream, and then applies the overrides in `fixed`.
 * Overriding one kind therefore does not affect the others. `killable` without `killsMax` allows at most
 * one kill.
 */
export function drawFaults(random: Random, fixed: Partial<Faults> = {}): Faults {
  const drawn: Faults = {
    ...drawDelay(random.fork('delay')),
    reorder: random.fork('reorder').chance(0.5),
    lossRate: drawRate(random.fork('loss'), 0.001, 0.3),
    duplicateRate: drawRate(random.fork('duplicates'), 0.002, 0.2),
    stallRate: drawRate(random.fork('stall'), 0.0005, 0.05),
    stallMinMs: STALL_MIN_MS,
    stallMaxMs: STALL_MAX_MS,
    killRate: drawRate(random.fork('kill'), 0.002, 0.2),
    killable: NO_FAULTS.killable,
    killsMax: fixed.killable === undefined ? 0 : 1,
    lagMs: drawRate(random.fork('priorities'), 0.1, 8),
    priorityChanges: PRIORITY_CHANGES,
    detectionMs: drawDetection(random.fork('detection')),
  };
  return { ...drawn, ...fixed };
}

/** Draws the delay of one message in milliseconds. */
export function drawMessageDelay(faults: Faults, random: Random): number {
  const spread = faults.delayMeanMs - faults.delayMinMs;
  return spread > 0 ? faults.delayMinMs + random.exponential(spread) : faults.delayMinMs;
}

/** Draws the duration of one stall in milliseconds. */
export function drawStall(faults: Faults, random: Random): number {
  return random.logarithmic(faults.stallMinMs, faults.stallMaxMs);
}

/** Draws the number of the effect before which an actor is killed. */
export function drawKillEffect(faults: Faults, random: Random): number {
  if (faults.killRate >= 1) return 1;
  return 1 + Math.floor(Math.log(1 - random.next()) / Math.log(1 - faults.killRate));
}

function drawDelay(random: Random): Pick<Faults, 'delayMinMs' | 'delayMeanMs'> {
  const varies = random.chance(0.5);
  const delayMinMs = random.logarithmic(DELAY_MIN_MS, 1);
  const spread = random.logarithmic(0.05, 20);
  return { delayMinMs, delayMeanMs: delayMinMs + (varies ? spread : 0) };
}

function drawRate(random: Random, low: number, high: number): number {
  const enabled = random.chance(0.5);
  const rate = random.logarithmic(low, high);
  return enabled ? rate : 0;
}

function drawDetection(random: Random): number {
  return random.chance(0.5) ? DETECTION_MS : random.logarithmic(DETECTION_MS, 1000);
}
