/** How many positions may be granted ahead of the disk: few, since a crash makes junk of them. */
import type { LogMemory } from '../../actors/log-memory.ts';

const FIRST_MAX = 1024;
const MOST_MAX = 32_768;
/** Of the positions that fit into memory. */
const FIRST_PART = 256;
const MOST_PART = 8;

export function firstWindow(memory: LogMemory): number {
  return Math.ceil(Math.min(FIRST_MAX, positionsOf(memory) / FIRST_PART));
}

/** The window after this one, if so many positions are ahead of the disk. */
export function nextWindow(memory: LogMemory, window: number, ahead: number): number {
  if (2 * ahead < window) return window;
  const most = Math.min(2 * window, MOST_MAX, positionsOf(memory) / MOST_PART);
  return Math.ceil(Math.max(window, most));
}

function positionsOf(memory: LogMemory): number {
  // Of one chain: the store may be opened with fewer chains next time.
  return memory.unit(0).slots.count;
}
