/**
 * ActorContext.when() for simulated threads, which have no doorbells. A wait ends whether or not its
 * condition holds, so the actor meets both spurious and late wake-ups. The wake-ups of real threads are
 * explored in shared-memory/testing/interleavings/.
 */
import type { Condition } from '../actor.ts';

/** The delay doubles within these bounds while an actor waits for the same condition. */
const [FIRST_DELAY_MS, DELAY_MS_MAX] = [0.02, 1];

const nextDelays = new WeakMap<Condition, number>();

/** Returns the time after which a simulated wait for `condition` ends. */
export function wakeUpDelayMs(condition: Condition, timeoutMs: number): number {
  const delayMs = nextDelays.get(condition) ?? FIRST_DELAY_MS;
  nextDelays.set(condition, Math.min(2 * delayMs, DELAY_MS_MAX));
  return Math.min(delayMs, timeoutMs);
}
