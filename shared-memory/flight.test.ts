import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Flight } from './flight.ts';
import { Quiescence } from './quiescence.ts';
import { inFlight } from './testing/flights.ts';
import { allocateThreadTable, ThreadTable } from './thread-table.ts';

const flights = suite('flight');

const THREAD = 1;

function fresh(): { table: ThreadTable; flight: Flight } {
  const table = new ThreadTable(allocateThreadTable(3));
  assert.is(table.claim(THREAD, THREAD + 1), THREAD);
  return { table, flight: new Flight(table, THREAD) };
}

flights('is announced from the first enter to the last leave', () => {
  const { table, flight } = fresh();
  const count = table.flight(THREAD);
  assert.equal([flight.depth > 0, inFlight(table, THREAD)], [false, false]);
  flight.enter();
  assert.equal([flight.depth > 0, inFlight(table, THREAD)], [true, true]);
  flight.enter();
  flight.leave();
  assert.equal([flight.depth > 0, inFlight(table, THREAD)], [true, true]);
  assert.is(table.flight(THREAD), count + 1, 'the table sees only the outermost one');
  flight.leave();
  assert.equal([flight.depth > 0, inFlight(table, THREAD)], [false, false]);
  assert.is(table.flight(THREAD), count + 2);
});

flights('does not affect other threads', () => {
  const { table, flight } = fresh();
  flight.enter();
  assert.equal(
    [0, 2].map((thread) => table.flight(thread)),
    [0, 0],
  );
});

flights('requires one leave for each enter', () => {
  const { table, flight } = fresh();
  assert.throws(() => flight.leave(), /must follow enter/);
  flight.enter();
  flight.leave();
  assert.throws(() => flight.leave(), /must follow enter/);
  assert.not(inFlight(table, THREAD));
});

flights('delays a wipe only until it ends once, however often it is entered again', () => {
  const { table, flight } = fresh();
  const quiescence = new Quiescence(table);
  flight.enter();
  flight.enter();
  quiescence.begin();
  flight.leave();
  assert.not(quiescence.passed());
  flight.leave();
  flight.enter();
  assert.ok(quiescence.passed());
});

flights('suspends the flight for application code, and restores its depth afterwards', () => {
  const { table, flight } = fresh();
  const quiescence = new Quiescence(table);
  for (let i = 0; i < 3; i++) flight.enter();
  quiescence.begin();
  const value = flight.runOutside(() => {
    assert.equal([flight.depth > 0, inFlight(table, THREAD)], [false, false]);
    assert.ok(quiescence.passed(), 'no thread waits for foreign code');
    return 42;
  });
  assert.is(value, 42);
  assert.ok(inFlight(table, THREAD));
  for (let i = 0; i < 2; i++) flight.leave();
  assert.ok(inFlight(table, THREAD));
  flight.leave();
  assert.not(inFlight(table, THREAD));
});

flights('resumes after application code that throws or enters its own flight', () => {
  const { table, flight } = fresh();
  flight.enter();
  const broken = (): never => {
    throw new Error('foreign');
  };
  assert.throws(() => flight.runOutside(broken), /foreign/);
  assert.ok(inFlight(table, THREAD));
  flight.runOutside(() => {
    flight.enter();
    assert.ok(inFlight(table, THREAD));
    flight.leave();
    assert.not(inFlight(table, THREAD));
  });
  assert.ok(inFlight(table, THREAD));
  flight.leave();
  flight.runOutside(() => assert.not(inFlight(table, THREAD)));
  assert.not(inFlight(table, THREAD), 'a thread that was not in flight does not enter a flight');
});

flights('stops writing to the thread table after end()', () => {
  const { table, flight } = fresh();
  flight.enter();
  flight.detach();
  assert.not(inFlight(table, THREAD), 'the end is a leave');
  const next = new Flight(table, THREAD);
  next.enter();
  const count = table.flight(THREAD);
  flight.leave();
  flight.enter();
  flight.runOutside(() => {});
  flight.detach();
  assert.is(table.flight(THREAD), count, 'the index has another tenant');
  next.leave();
  assert.not(inFlight(table, THREAD));
});

flights('continues from the count that the previous thread left', () => {
  const { table, flight } = fresh();
  flight.enter();
  const seen = table.flight(THREAD);
  table.markExited(THREAD, table.incarnation(THREAD));
  table.release(THREAD);
  table.claim(THREAD, THREAD + 1);
  const next = new Flight(table, THREAD);
  next.enter();
  assert.is.not(table.flight(THREAD), seen, 'no thread waits for a dead thread');
  assert.ok(inFlight(table, THREAD));
});

flights.run();
