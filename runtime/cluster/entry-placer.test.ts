import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Deferred } from '../log/deferred.ts';
import { readPosition } from '../log/read.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import type { ClusterEntry } from './entry-batch.ts';
import { EntryPlacer } from './entry-placer.ts';

const placing = suite('placing entries');

function entryOf(number: number): ClusterEntry {
  const payload = Uint8Array.from({ length: number % 200 }, () => number);
  return { kind: 0, writer: 70_000, sequence: number, streams: [1, 2 + (number % 3)], payload };
}

placing(
  'a gateway that dies between two replicas leaves an entry that the next one completes',
  () => {
    const client = clientOfLog(0);
    const placer = new EntryPlacer(client, function* () {});
    const run = <T>(procedure: Parameters<typeof client.run<T>>[0]): T => {
      const result = new Deferred<T>();
      client.run(procedure, result);
      return result.take();
    };
    const { slots } = client.memory.unit(1);
    const write = slots.tryWriteGranted.bind(slots);
    for (let position = 0; position < 30; position++) {
      if (position % 3 === 1) {
        slots.tryWriteGranted = () => {
          throw new Error('it dies');
        };
        assert.throws(() => run(placer.place(position, entryOf(position))), /it dies/);
        assert.is(client.tail(), position);
        slots.tryWriteGranted = write;
      }
      run(placer.place(position, entryOf(position)));
      assert.is(client.tail(), position + 1);
      // Placing the same entry again changes nothing.
      run(placer.place(position, entryOf(position)));
    }
    for (let position = 0; position < 30; position++) {
      const { payload, streams, sequence } = entryOf(position);
      const writer = { thread: 70_000, sequence };
      const entry = { kind: 'data', position, payload, streams, writer };
      assert.equal(run(readPosition(client, position)), entry);
    }
  },
);

placing.run();
