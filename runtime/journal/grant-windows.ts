/**
 * Sizes the grant window: how many positions the sequencer may grant beyond the durable mark. The window
 * starts small and grows under load, because a crash turns all its positions into junk.
 */
import type { LogMemory } from '../../actors/log-memory.ts';

const FIRST_MAX = 1024;
const MOST_MAX = 32_768;
/** The initial and maximum windows are also limited to 1/256 and 1/8 of the positions that fit in memory. */
const FIRST_PART = 256;
const MOST_PART = 8;

export function firstWindow(memory: LogMemory): number {
  return Math.ceil(Math.min(FIRST_MAX, positionsOf(memory) / FIRST_PART));
}

/** Returns the next window. It doubles, up to the maximum, if `ahead` positions fill half of this one. */
export function nextWindow(memory: LogMemory, window: number, ahead: number): number {
  if (2 * ahead < window) return window;
  const most = Math.min(2 * window, MOST_MAX, positionsOf(memory) / MOST_PART);
  return Math.ceil(Math.max(window, most));
}

function positionsOf(memory: LogMemory): number {
  // Count one chain only, because the store may be reopened with fewer chains.
  return memory.unit(0).slots.count;
}
