/** Limits how long a transaction and the other processes of a shared store delay each other. */
import { type LogClient, RESERVED_MS_MAX } from '../records/log.ts';

/** The shortest time for which a transaction that has had a conflict asks other processes to wait. */
const RESERVE_MS_MIN = 20;

/**
 * Returns the reservation for the next attempt, given the previous reservation and the duration of the failed
 * attempt. The result may exceed RESERVED_MS_MAX: SharedStoreCalls.reserve() caps it. Returns 0 if the
 * attempt took longer than that maximum, because a reservation would then only delay other processes.
 */
export function nextReserveMs(reserveMs: number, attemptMs: number): number {
  return attemptMs > RESERVED_MS_MAX ? 0 : Math.max(RESERVE_MS_MIN, 2 * reserveMs, 2 * attemptMs);
}

/**
 * Counts a read-only transaction in SharedStoreCalls.waitingReads, until the returned function is called.
 * Returns undefined for other transactions, and if the store is not shared.
 */
export function beginWaitingRead(
  { sharedStore }: LogClient,
  readOnly: boolean | undefined,
): (() => void) | undefined {
  if (sharedStore === undefined || readOnly !== true) return undefined;
  sharedStore.waitingReads++;
  return () => void sharedStore.waitingReads--;
}
