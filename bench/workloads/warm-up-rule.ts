/**
 * Decides when the default warm-up ends. It runs in rounds, and compares two spans of them after each round:
 *
 *   rounds   | | | | | | | | | | | | | | | | | | | | | | | | |
 *                    └───── earlier ─────┴────── later ──────┘
 */
import type { RateSample } from '../sweep/trial.ts';

export const STEADY = {
  roundMs: 250,
  msMin: 3000,
  msMax: 10_000,
  /**
   * While V8 is still optimizing, the rate can stall or fall for more than a second, and a shorter span would
   * end the warm-up there. See the series in testing/recorded-rates.ts.
   */
  spanMs: 2500,
  /** The rate is rising if the mean of the later span exceeds that of the earlier span by this fraction. */
  rise: 0.05,
} as const;

/** `steady` and `rising` end the warm-up. `rising` means that it has reached its limit. */
export type WarmUpVerdict = 'continue' | 'steady' | 'rising';

/** Judges the rounds so far, of which there is at least one. */
export function judgeWarmUp(
  rounds: readonly RateSample[],
  limitMs: number = STEADY.msMax,
): WarmUpVerdict {
  const { ms } = rounds[rounds.length - 1];
  const isSteady = hasStoppedRising(rounds, ms);
  if (isSteady && ms >= STEADY.msMin) return 'steady';
  // A round waits for its last call, so slow calls prolong it. One long stall must not end the warm-up.
  const nextMs = Math.min(STEADY.spanMs, ms - (rounds.at(-2)?.ms ?? 0));
  return ms + nextMs <= limitMs ? 'continue' : 'rising';
}

function hasStoppedRising(rounds: readonly RateSample[], nowMs: number): boolean {
  const recent = rounds.filter(({ ms }) => ms > nowMs - STEADY.spanMs);
  const length = Math.min(recent.length, Math.floor(rounds.length / 2));
  if (length === 0) return false;
  const [earlier, later] = [rounds.slice(-2 * length, -length), rounds.slice(-length)];
  return sumOf(later) <= (1 + STEADY.rise) * sumOf(earlier);
}

function sumOf(rounds: readonly RateSample[]): number {
  return rounds.reduce((sum, { perSecond }) => sum + perSecond, 0);
}
