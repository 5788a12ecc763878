/**
 * Divides each event-loop tick among the callers that have yielded. Such a caller is usually a loop of
 * awaited calls, which runs in microtasks until it has to yield again. If all loops shared one time slice,
 * the first loop would use it up in every tick, and each other loop would make one call per tick.
 *
 *   tick: │ timers and I/O │ slice of loop 1 │ slice of loop 2 │      the slices add up to SLICE_MS
 */
import { performance, setImmediate } from '../../shared-memory/real-time.ts';

/** The time that a tick spends on long work, which is how long timers and I/O may have to wait. */
export const SLICE_MS = 2;

/** The end of the current slice. Undefined if no slice has begun in this tick. */
let endMs: number | undefined;
/** Whether the current slice is known to be over, which saves reading the clock. */
let isOver = false;
/** Whether the current slice belongs to a task of inNextSlice(). */
let isOfTask = false;
/** How many tasks wait for the next tick, and how many have yet to run in this tick. */
let waitingCount = 0;
let dueCount = 0;
/** The length of the slice of each task in this tick. */
let shareMs = SLICE_MS;

/**
 * Returns whether the current time slice is used up, so the caller should await yieldToEventLoop(). Begins a
 * slice if this tick has none.
 */
export function isSliceOver(): boolean {
  if (endMs === undefined) beginSlice(SLICE_MS);
  else isOver ||= performance.now() >= endMs;
  return isOver;
}

/** Returns whether the caller has yielded earlier, and now runs in a slice of its own that is not used up. */
export function hasOwnSlice(): boolean {
  return isOfTask && !isSliceOver();
}

/** Returns whether a caller has yielded, and still waits for its time slice. */
export const hasYieldedCallers = (): boolean => waitingCount + dueCount > 0;

/** Calls `task` in the next event-loop tick, in a time slice of its own. */
export function inNextSlice(task: () => void): void {
  waitingCount++;
  setImmediate(() => {
    if (dueCount === 0) {
      dueCount = waitingCount;
      waitingCount = 0;
      shareMs = SLICE_MS / dueCount;
    }
    dueCount--;
    beginSlice(shareMs);
    isOfTask = true;
    task();
  });
}

function beginSlice(lengthMs: number): void {
  // Scheduled BEFORE any task that yields in this tick, so that it does not end the slice of that task.
  if (endMs === undefined) setImmediate(endTick);
  endMs = performance.now() + lengthMs;
  isOver = false;
}

function endTick(): void {
  endMs = undefined;
  isOfTask = false;
}
