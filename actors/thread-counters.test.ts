import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Counter, Tally, THREAD_COUNTERS } from './thread-counters.ts';

const counters = suite('thread-counters');

counters('each constant is the index of the counter with the same name', () => {
  const expected = THREAD_COUNTERS.map((name, index) => [
    name.replace(/[A-Z]/g, '_$&').toUpperCase(),
    index,
  ]);
  assert.equal(Object.entries(Counter), expected);
});

counters('tallies count separately, and add to their shared record until they detach', () => {
  const record = new Float64Array(THREAD_COUNTERS.length);
  const [first, second] = [new Tally(record), new Tally(record)];
  first.add(Counter.READS);
  second.add(Counter.READS, 2);
  second.set(Counter.READS, 5);
  first.detach();
  first.add(Counter.READS, 10);
  assert.equal(
    [first.get(Counter.READS), second.get(Counter.READS), record[Counter.READS]],
    [11, 5, 6],
  );
});

counters.run();
