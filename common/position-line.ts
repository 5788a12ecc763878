/**
 * Bounds the positions that a log may have issued since it was copied
 * (docs/reference/format.md#restored-stores). The log is assumed to stay below a line:
 *
 *   position = POSITIONS_PER_MS × (time − origin)
 */
import { clockMs } from './dates.ts';

const POSITIONS_PER_MS = 4000;
/** Allows for bursts, and for clocks that differ. */
export const MARGIN = 1e10;
/** The start of 2026. No store is older. It is also the origin of an export that states none. */
export const EPOCH_MS = 1_767_225_600_000;
/** Leaves 2^51 positions to a store whose clock is far in the future. */
const LINE_MAX = 2 ** 52 + 2 ** 51;

/** Returns the origin of the line that passes through `position` at the time `atMs`. It is at least 1. */
export function originOf(position: number, atMs = clockMs()): number {
  return Math.max(1, Math.floor(Math.max(atMs, EPOCH_MS) - position / POSITIONS_PER_MS));
}

/** Returns the position that the line has reached by now. */
export function lineAt(originMs: number): number {
  return Math.max(0, Math.min(LINE_MAX, POSITIONS_PER_MS * Math.ceil(clockMs() - originMs)));
}
