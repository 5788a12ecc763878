/** Plans which thread to kill and when. The plan depends only on the seed, so it is reproducible. */
import type { Random } from '../../../actors/simulation/random.ts';

export const VICTIM_KINDS = ['client', 'units', 'sequencer', 'monitor'] as const;
export type VictimKind = (typeof VICTIM_KINDS)[number];

const WEIGHTS: Readonly<Record<VictimKind, number>> = {
  client: 50,
  units: 20,
  sequencer: 15,
  monitor: 15,
};

export const LOAD_MS_MIN = 1;
export const LOAD_MS_MAX = 30;
/**
 * The probability that a victim may be killed during startup. Otherwise the kill waits until it is working.
 */
const EARLY_CHANCE = 0.1;

export interface PlannedKill {
  readonly kind: VictimKind;
  /** Selects the victim within its kind: a non-negative integer, used modulo the number of candidates. */
  readonly choice: number;
  /** How long the workload runs before the kill. */
  readonly loadMs: number;
  /** If true, a client is killed even if it has not started working. */
  readonly early: boolean;
}

export function planKill(random: Random): PlannedKill {
  const loadMs = LOAD_MS_MIN + random.below(LOAD_MS_MAX - LOAD_MS_MIN + 1);
  const kind = drawKind(random.next());
  const choice = random.below(2 ** 16);
  return { kind, choice, loadMs, early: random.chance(EARLY_CHANCE) };
}

function drawKind(drawn: number): VictimKind {
  let left = drawn * VICTIM_KINDS.reduce((sum, kind) => sum + WEIGHTS[kind], 0);
  for (const kind of VICTIM_KINDS) {
    left -= WEIGHTS[kind];
    if (left < 0) return kind;
  }
  return 'monitor';
}
