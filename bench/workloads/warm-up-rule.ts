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
  /**
   * The warm-up usually lasts at least two spans. If no round of the last span is below `levelShare` of its
   * best round, there is no stall to wait for, and `levelMsMin` is enough.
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
  const verdict = hasStoppedRising(rates, recent.length) ? 'steady' : 'rising';
  // A slow first call, which may open or load something, does not count towards the minimum.
  const observedMs = ms - rounds[0].ms + STEADY.roundMs;
  const msMin = isLevel ? STEADY.levelMsMin : 2 * STEADY.spanMs;
  if (verdict === 'steady' && observedMs >= msMin) return verdict;
  // A round waits for its last call, so slow calls prolong it. One long stall must not end the warm-up.
  const nextMs = Math.min(STEADY.spanMs, ms - (rounds.at(-2)?.ms ?? 0));
  return ms + nextMs <= limitMs ? 'continue' : verdict;
}

/** If there are too few rounds for two spans, compares the two halves. */
function hasStoppedRising(rates: readonly number[], roundsPerSpan: number): boolean {
  const length = Math.min(roundsPerSpan, Math.floor(rates.length / 2));
  if (length === 0) return false;
  const [earlier, later] = [rates.slice(-2 * length, -length), rates.slice(-length)];
  return sumOf(later) <= (1 + STEADY.rise) * sumOf(earlier);
}

function sumOf(rates: readonly number[]): number {
  return rates.reduce((sum, rate) => sum + rate, 0);
}
