import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { Queue, type QueueNode } from './queue.ts';

const test = suite('queue');

test('has the same order as an array, whichever element is removed', () => {
  const random = new Random(7);
  const queue = new Queue<number>();
  let expected: number[] = [];
  const nodes = new Map<number, QueueNode<number>>();
  const left = { front: 0, middle: 0 };
  for (let i = 0; i < 2000; i++) {
    const kind = random.below(8);
    if (kind < 3) {
      nodes.set(i, queue.add(i));
      expected.push(i);
    } else if (kind === 3) {
      nodes.set(i, queue.addFirst(i));
      expected.unshift(i);
    } else if (kind < 6) {
      assert.is(queue.take(), expected.shift());
      left.front++;
    } else if (expected.length > 0) {
      const [element] = expected.splice(random.below(expected.length), 1);
      const place = nodes.get(element) as QueueNode<number>;
      assert.equal([queue.delete(place), queue.delete(place)], [true, false]);
      left.middle++;
    }
    if (i % 500 === 499) {
      assert.equal(queue.takeAll(), expected);
      expected = [];
    }
    assert.is(queue.first, expected[0]);
    assert.is(queue.length, expected.length);
    assert.equal([...queue], expected);
  }
  assert.ok(left.front > 100 && left.middle > 100);
});

test.run();
