import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../actors/simulation/random.ts';
import { SEED } from '../../shared-memory/testing/amounts.ts';
import { HashedRows } from './hashed-rows.ts';

const test = suite('hashed rows');
const HASHES = [-(2 ** 31), -1, 0, 1, 16, 77, 2 ** 31 - 1];

test('finds exactly the current rows while the table grows and shrinks', () => {
  const [random, rows] = [new Random(SEED), new HashedRows()];
  const model = Array.from({ length: 60 }, (): number[] => []);
  for (let step = 0; step < 3000; step++) {
    const owner = random.below(model.length);
    rows.remove(owner, model[owner].length);
    const length = random.below(step % 1500 < 200 ? 8 : 2);
    model[owner] = Array.from({ length }, () => random.pick(HASHES));
    for (const [place, hash] of model[owner].entries()) rows.add(hash, owner, place);
    const [hash, found] = [random.pick(HASHES), [] as string[]];
    rows.visit(hash, (owner, place) => found.push(`${owner} ${place}`));
    const expected = model.flatMap((hashes, owner) =>
      hashes.flatMap((one, place) => (one === hash ? [`${owner} ${place}`] : [])),
    );
    assert.equal(found.sort(), expected.sort(), `again with: SEED=${SEED} node ${process.argv[1]}`);
  }
});

test.run();
