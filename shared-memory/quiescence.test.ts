import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Quiescence } from './quiescence.ts';
import { enterFlight, inFlight, leaveFlight } from './testing/flights.ts';
import { allocateThreadTable, ThreadTable } from './thread-table.ts';

const THREADS = 4;

const quiescence = suite('quiescence');

function fresh(): [Quiescence, ThreadTable] {
  const table = new ThreadTable(allocateThreadTable(THREADS));
  return [new Quiescence(table), table];
}

quiescence('has passed when no thread was in flight', () => {
  const [wait, table] = fresh();
  wait.begin();
  enterFlight(table, 0);
  assert.ok(wait.passed(), 'later flights are not waited for');
});

quiescence('waits for every thread that was in flight', () => {
  const [wait, table] = fresh();
  enterFlight(table, 0);
  enterFlight(table, 3);
  wait.begin();
  assert.not.ok(wait.passed());
  leaveFlight(table, 0);
  assert.not.ok(wait.passed());
  leaveFlight(table, 3);
  assert.ok(wait.passed());
});

quiescence('does not wait for a thread that died in flight', () => {
  const [wait, table] = fresh();
  table.claim(1, 2);
  enterFlight(table, 1);
  wait.begin();
  assert.not.ok(wait.passed());
  table.markExited(1, table.incarnation(1));
  assert.ok(wait.passed());
});

quiescence('does not wait for the next tenant of an index whose thread died in flight', () => {
  const [wait, table] = fresh();
  table.claim(1, 2);
  enterFlight(table, 1);
  wait.begin();
  table.release(1);
  table.claim(1, 2);
  enterFlight(table, 1);
  assert.ok(wait.passed());
});

quiescence('passes exactly when the flights at the time of begin() have ended', async () => {
  const anyThread = fc.nat(THREADS - 1);
  const anyStep = fc.tuple(fc.constantFrom('toggle', 'toggle', 'begin', 'look'), anyThread);
  await fc.assert(
    fc.property(fc.array(anyStep, { maxLength: 60 }), (steps) => {
      const [wait, table] = fresh();
      const awaited = new Set<number>();
      for (const [step, thread] of steps) {
        if (step === 'begin') {
          awaited.clear();
          for (let other = 0; other < THREADS; other++) {
            if (inFlight(table, other)) awaited.add(other);
          }
          wait.begin();
        } else if (step === 'look') {
          assert.is(wait.passed(), awaited.size === 0);
        } else if (!inFlight(table, thread)) {
          enterFlight(table, thread);
        } else {
          leaveFlight(table, thread);
          awaited.delete(thread);
        }
      }
    }),
    { numRuns: 500 },
  );
});

quiescence.run();
