import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateVerdicts, VerdictCache } from './verdict-cache.ts';

const test = suite('verdict cache');

function cached(committed: readonly boolean[]): (boolean | undefined)[] {
  const cache = new VerdictCache(allocateVerdicts());
  cache.put(2 ** 41, committed);
  return committed.map((_, index) => cache.get(2 ** 41, index));
}

test('holds all verdicts of an entry whose first records have committed', () => {
  for (const count of [0, 1, 11, 63, 64]) {
    const committed = Array.from({ length: 64 }, (_, index) => index < count);
    assert.equal(cached(committed), committed);
  }
});

test('holds the first ten verdicts of any other entry', () => {
  const withGap = Array.from({ length: 12 }, (_, index) => index !== 3);
  for (const committed of [withGap, Array(1024).fill(true)]) {
    const expected = committed.map((verdict, index) => (index < 10 ? verdict : undefined));
    assert.equal(cached(committed), expected);
  }
});

test.run();
