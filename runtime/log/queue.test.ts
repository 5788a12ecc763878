import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/testing/simulation/random.ts';
import { Line, type Place } from './queue.ts';

const line = suite('queue');

line('has the same order as an array, whichever element is removed', () => {
  const random = new Random(7);
  const one = new Line<number>();
  let expected: number[] = [];
  const places = new Map<number, Place<number>>();
  const left = { front: 0, middle: 0 };
  for (let i = 0; i < 2000; i++) {
    const kind = random.below(8);
    if (kind < 3) {
      places.set(i, one.add(i));
      expected.push(i);
    } else if (kind === 3) {
      places.set(i, one.addFirst(i));
      expected.unshift(i);
    } else if (kind < 6) {
      assert.is(one.take(), expected.shift());
      left.front++;
    } else if (expected.length > 0) {
      const [element] = expected.splice(random.below(expected.length), 1);
      const place = places.get(element) as Place<number>;
      assert.equal([one.delete(place), one.delete(place)], [true, false]);
      left.middle++;
    }
    if (i % 500 === 499) {
      assert.equal(one.takeAll(), expected);
      expected = [];
    }
    assert.is(one.first, expected[0]);
    assert.is(one.length, expected.length);
    assert.equal([...one], expected);
  }
  assert.ok(left.front > 100 && left.middle > 100);
});

line.run();
