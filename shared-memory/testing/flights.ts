/** Wraps the real Flight class for tests that act on behalf of several threads, identified by index. */
import { assert } from '../assert.ts';
import { Flight } from '../flight.ts';
import type { ThreadIndex, ThreadTable } from '../thread-table.ts';
import { isOn } from '../thread-table-layout.ts';

const flights = new WeakMap<ThreadTable, Map<ThreadIndex, Flight>>();

export function enterFlight(table: ThreadTable, thread: ThreadIndex): void {
  const flight = new Flight(table, thread);
  flights.set(table, (flights.get(table) ?? new Map()).set(thread, flight));
  flight.enter();
}

export function leaveFlight(table: ThreadTable, thread: ThreadIndex): void {
  const flight = flights.get(table)?.get(thread);
  assert(flight !== undefined, 'leave() must follow enter()');
  flight.leave();
}

export function inFlight(table: ThreadTable, thread: ThreadIndex): boolean {
  return isOn(table.flight(thread));
}
