/** A thread that joins a pool is either seen by the pool's stop, or learns that the pool is stopping. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { createMembers, joinPools, stopMembers } from './pool-members.ts';

const test = suite('pool members');

test('a stop returns the latest thread at each index, including threads in nested pools', () => {
  const [inner, outer] = [createMembers(4), createMembers(4)];
  assert.ok(joinPools([outer], 0, 7));
  assert.ok(joinPools([inner, outer], 3, 8));
  assert.ok(joinPools([inner, outer], 3, 9));
  assert.equal([stopMembers(inner), stopMembers(outer)], [[9], [7, 9]]);
});

test('a thread that joins after a stop learns of it', () => {
  const [inner, outer] = [createMembers(2), createMembers(2)];
  assert.equal(stopMembers(outer), []);
  assert.is(joinPools([inner, outer], 1, 5), false);
});

test.run();
