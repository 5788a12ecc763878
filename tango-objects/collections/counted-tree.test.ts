import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { heapBytes } from '../testing/support/heap-bytes.ts';
import { CountedTree } from './counted-tree.ts';

const counted = suite('counted tree');

/** An operation, and its position as a fraction of the length. */
type Step = readonly ['push' | 'insert' | 'delete' | 'drain' | 'set' | 'fork' | 'back', number];

const kinds = ['push', 'push', 'insert', 'insert', 'delete', 'delete', 'set'] as const;
const step = fc.tuple(
  fc.oneof(
    { weight: 9, arbitrary: fc.constantFrom(...kinds) },
    { weight: 1, arbitrary: fc.constantFrom('fork', 'back', 'drain') },
  ),
  fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
) as fc.Arbitrary<Step>;

class TreeAndModel {
  tree: CountedTree<number>;
  plain: number[];
  #next = 1000;

  constructor(tree: CountedTree<number>, plain: number[]) {
    this.tree = tree;
    this.plain = plain;
  }

  make([what, where]: Step): void {
    const { tree, plain } = this;
    const element = this.#next++;
    const inside = Math.floor(where * plain.length);
    if (what === 'push') {
      tree.push(element);
      plain.push(element);
    } else if (what === 'insert') {
      const index = Math.floor(where * (plain.length + 1));
      tree.insert(index, element);
      plain.splice(index, 0, element);
    } else if (what === 'drain') {
      // Delete a run of elements, so that nodes are merged and removed.
      for (let i = plain.length - inside; i > 0; i--) {
        assert.is(tree.delete(inside), plain.splice(inside, 1)[0]);
      }
    } else if (plain.length === 0) return;
    else if (what === 'delete') assert.is(tree.delete(inside), plain.splice(inside, 1)[0]);
    else if (what === 'set') {
      tree.set(inside, element);
      plain[inside] = element;
    }
  }

  check(): void {
    const { tree, plain } = this;
    assert.is(tree.length, plain.length);
    assert.equal(tree.slice(), plain);
    for (const [i, element] of plain.entries()) assert.is(tree.at(i), element);
    const middle = plain.length >> 1;
    assert.equal(tree.slice(1, middle), plain.slice(1, middle));
    assert.equal(tree.slice(middle), plain.slice(middle));
  }
}

counted(
  'matches an array under random operations, and a fork does not affect the original',
  async () => {
    await fc.assert(
      fc.property(fc.nat(60), fc.constantFrom(4, 5, 8), fc.array(step), (length, width, steps) => {
        const elements = Array.from({ length }, (_, i) => i);
        const both = new TreeAndModel(new CountedTree(elements, width), elements.slice());
        const below: [CountedTree<number>, number[]][] = [];
        for (const one of steps) {
          if (one[0] === 'fork') {
            below.push([both.tree, both.plain]);
            both.tree = both.tree.fork();
            both.plain = both.plain.slice();
          } else if (one[0] === 'back') {
            const back = below.pop();
            if (back !== undefined) [both.tree, both.plain] = back;
          } else both.make(one);
          both.check();
        }
        for (const [tree, plain] of below) new TreeAndModel(tree, plain).check();
      }),
      { numRuns: 300 },
    );
  },
);

counted('inserts and deletes in the middle of many elements', () => {
  const count = 20_000;
  const tree = new CountedTree(Array.from({ length: count }, (_, i) => i));
  for (let i = 0; i < count; i++) tree.insert(2 * i, -i);
  assert.is(tree.length, 2 * count);
  for (let i = 0; i < count; i++) assert.equal(tree.slice(2 * i, 2 * i + 2), [-i, i]);
  for (let i = count - 1; i >= 0; i--) assert.is(tree.delete(2 * i), -i);
  assert.is(tree.at(12_345), 12_345);
  while (tree.length > 0) tree.delete(tree.length >> 1);
  tree.push(7);
  assert.equal(tree.slice(), [7]);
});

counted('does not retain replaced elements across repeated forks', () => {
  const count = 100_000;
  let tree = new CountedTree(Array.from({ length: count }, (_, i) => ({ number: i })));
  const before = heapBytes();
  for (let fork = 0; fork < 200; fork++) {
    tree = tree.fork();
    for (let i = 0; i < 500; i++) tree.set((i * 7919 + fork * 104_729) % count, { number: -i });
  }
  const retained = heapBytes() - before;
  assert.ok(retained < 4 * 1024 * 1024, `${retained} bytes`);
  assert.is(tree.length, count);
});

counted.run();
