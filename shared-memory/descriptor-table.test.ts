import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateDescriptorTable, DescriptorTable } from './descriptor-table.ts';

const descriptors = suite('descriptor table');

descriptors('returns the descriptors of one thread, once', () => {
  const buffer = allocateDescriptorTable(2);
  const [own, other] = [new DescriptorTable(buffer), new DescriptorTable(buffer)];
  const highest = 2 ** 31 - 1;
  own.add(1, 0);
  own.add(highest, highest);
  own.add(1, 7);
  assert.equal([other.take(2), other.take(1), own.take(1)], [[], [0, 7], []]);
  assert.equal(other.take(highest), [highest]);
});

descriptors('reuses its slots', () => {
  const table = new DescriptorTable(allocateDescriptorTable(1));
  for (let incarnation = 1; incarnation <= 100; incarnation++) {
    table.add(incarnation, 5);
    assert.equal(table.take(incarnation), [5]);
  }
});

descriptors.run();
