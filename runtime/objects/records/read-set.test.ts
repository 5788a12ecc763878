/** Checks that a read set finds the same conflicts whether it is scanned or indexed. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ReadSet, SCANNED_READS_MAX } from './read-set.ts';
import { RELOCATION_KEYS } from './record.ts';
import { updateWith } from './record-writer.ts';

const readSet = suite('read-set');

for (const size of [1, SCANNED_READS_MAX, SCANNED_READS_MAX + 1]) {
  readSet(`finds exactly the conflicts of ${size} reads`, () => {
    const others = Array.from({ length: size - 1 }, (_, i) => ({ object: 3, key: `n${i}` }));
    const conflicts = (key: string | undefined, object: number) => {
      const reads = new ReadSet([...others, { object: 1, key }]);
      assert.equal([reads.has(1), reads.has(2)], [true, false]);
      return [[], ['sa'], ['sb', 'sa'], ['n0'], RELOCATION_KEYS].map((keys) =>
        reads.conflictsWith(updateWith(object, keys, Uint8Array.of(1))),
      );
    };
    assert.equal(conflicts('sa', 1), [true, true, true, false, false]);
    assert.equal(conflicts(undefined, 1), [true, true, true, true, false]);
    for (const key of ['sa', undefined]) assert.not(conflicts(key, 2).includes(true));
  });
}

readSet.run();
