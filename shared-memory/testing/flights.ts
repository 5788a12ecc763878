/** The product's flights, for tests that act for several threads by their indexes. */
import { assert } from '../assert.ts';
import { Flight } from '../flight.ts';
import type { ThreadIndex, ThreadTable } from '../thread-table.ts';
import { isOn } from '../thread-table-layout.ts';

const flights = new WeakMap<ThreadTable, Map<ThreadIndex, Flight>>();

export function announce(table: ThreadTable, thread: ThreadIndex): void {
  const flight = new Flight(table, thread);
  flights.set(table, (flights.get(table) ?? new Map()).set(thread, flight));
  flight.enter();
}

export function leave(table: ThreadTable, thread: ThreadIndex): void {
  const flight = flights.get(table)?.get(thread);
  assert(flight !== undefined, 'only a thread that has entered leaves');
  flight.leave();
}

export function inFlight(table: ThreadTable, thread: ThreadIndex): boolean {
  return isOn(table.flight(thread));
}
