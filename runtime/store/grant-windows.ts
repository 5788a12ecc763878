/**
 * Sizes the grant window: how many positions the sequencer may grant beyond the durable mark. The window
 * starts small and grows under load, because a crash turns all its positions into junk.
 */
import type { LogMemory } from '../../actors/log-memory.ts';

const INITIAL_WINDOW_MAX = 1024;
const WINDOW_MAX = 32_768;
/** The initial and maximum windows are also limited to 1/256 and 1/8 of the positions that fit in memory. */
const INITIAL_DIVISOR = 256;
const MAX_DIVISOR = 8;

export function firstWindow(memory: LogMemory): number {
  return Math.ceil(Math.min(INITIAL_WINDOW_MAX, positionsOf(memory) / INITIAL_DIVISOR));
}

/**
 * Returns the next window. `ahead` is the number of granted positions beyond the batch that is being written.
 * If they fill at least half of the window, it doubles, up to the maximum.
 */
export function nextWindow(memory: LogMemory, window: number, ahead: number): number {
  if (2 * ahead < window) return window;
  const limit = Math.min(2 * window, WINDOW_MAX, positionsOf(memory) / MAX_DIVISOR);
  return Math.ceil(Math.max(window, limit));
}

function positionsOf(memory: LogMemory): number {
  // Count one chain only, because the store may be reopened with fewer chains.
  return memory.unit(0).slots.count;
}
