/**
 * Decides when the default warm-up ends. It runs in rounds, and compares two spans of them after each round:
 *
 *   rounds   | | | | | | | | | | | | | | | | | | | | | | | | |
 *                    └───── earlier ─────┴────── later ──────┘
 */
import type { RateSample } from '../sweep/trial.ts';

export const STEADY = {
  roundMs: 250,
  msMax: 10_000,
  /**
   * The first checkpoints can hold down a rising rate for more than a second, and a shorter span would
   * end the warm-up there. See the series in testing/recorded-rates.ts.
   */
  spanMs: 2500,
  /** The rate is rising if the mean of the later span exceeds that of the earlier span by this fraction. */
  rise: 0.05,
  /** Replaces `rise` at the limit if the rate had stopped rising before: a smaller rise is probably noise. */
  secondRise: 0.2,
  /**
   * If no round of the last span is below `levelShare` of its best round, there is no dip to wait for, and
   * `levelMsMin` is enough.
   */
  levelShare: 0.8,
  levelMsMin: 3000,
} as const;

/** `steady` and `rising` end the warm-up. `rising` means that it has reached its limit. */
export type WarmUpVerdict = 'continue' | 'steady' | 'rising';

/** Judges the rounds so far, of which there is at least one. */
export function judgeWarmUp(
  rounds: readonly RateSample[],
  limitMs: number = STEADY.msMax,
): WarmUpVerdict {
  const { ms } = rounds[rounds.length - 1];
  const rates = rounds.map(({ perSecond }) => perSecond);
  const recent = rates.filter((_rate, i) => rounds[i].ms > ms - STEADY.spanMs);
  const isLevel = Math.min(...recent) >= STEADY.levelShare * Math.max(...recent);
  const isSteadyAfter = (count: number, rise: number = STEADY.rise): boolean =>
    hasStoppedRising(rates.slice(0, count), recent.length, rise);
  // A slow first call, which may open or load something, does not count towards the minimum.
  const observedMs = ms - rounds[0].ms + STEADY.roundMs;
  const msMin = isLevel ? STEADY.levelMsMin : unevenMsMin(rounds, sumOf(recent) / recent.length);
  if (isSteadyAfter(rounds.length) && observedMs >= msMin) return 'steady';
  // A round waits for its last call, so slow calls prolong it. One long stall must not end the warm-up.
  const nextMs = Math.min(STEADY.spanMs, ms - (rounds.at(-2)?.ms ?? 0));
  if (ms + nextMs <= limitMs) return 'continue';
  const wasSteady = rounds.some((_round, i) => i >= 2 * recent.length && isSteadyAfter(i));
  return isSteadyAfter(rounds.length, wasSteady ? STEADY.secondRise : STEADY.rise)
    ? 'steady'
    : 'rising';
}

/**
 * Returns the shortest warm-up for a rate that is not level. After its climb to `recentRate`, the rate may
 * dip while V8 optimizes the code again. A slow machine prolongs both, so the dip is allowed as much time as
 * the climb. The two spans follow it.
 */
function unevenMsMin(rounds: readonly RateSample[], recentRate: number): number {
  const top = rounds.find(({ perSecond }) => perSecond >= recentRate) ?? rounds[0];
  const climbMs = top.ms - rounds[0].ms;
  return 2 * climbMs + 2 * STEADY.spanMs;
}

/** If there are too few rounds for two spans, compares the two halves. */
function hasStoppedRising(rates: readonly number[], roundsPerSpan: number, rise: number): boolean {
  const length = Math.min(roundsPerSpan, Math.floor(rates.length / 2));
  if (length === 0) return false;
  const [earlier, later] = [rates.slice(-2 * length, -length), rates.slice(-length)];
  return sumOf(later) <= (1 + rise) * sumOf(earlier);
}

function sumOf(rates: readonly number[]): number {
  return rates.reduce((sum, rate) => sum + rate, 0);
}
