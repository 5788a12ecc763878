/**
 * Tests that isDeepEqual() agrees with util.isDeepStrictEqual, and does not compare shared objects
 * repeatedly.
 */
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { isDeepEqual, roundTrip } from './same-value.ts';

const same = suite('same-value');

/** A small set of leaves, so that two generated values are often equal. */
const leaf = fc.constantFrom<() => unknown>(
  () => 0,
  () => -0,
  () => Number.NaN,
  () => 'a',
  () => 1n,
  () => null,
  () => undefined,
  () => new Date(5),
  () => new Date(Number.NaN),
  () => /a/g,
  () => Uint8Array.of(0),
  () => Buffer.of(0),
  () => Float64Array.of(-0),
  () => [],
  () => new Array(1),
  () => ({}),
);

const value = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    { weight: 3, arbitrary: leaf.map((make) => make()) },
    fc.array(tie('value'), { maxLength: 2 }),
    fc.dictionary(fc.constantFrom('a', 'b'), tie('value'), {
      maxKeys: 2,
      noNullPrototype: true,
    }),
    fc.array(tie('value'), { maxLength: 3 }).map((all) => new Set(all)),
    fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 2 }).map((all) => new Map(all)),
  ),
})).value;

/** Returns an equal value in which the order of properties, Map entries and Set elements is reversed. */
function reordered(one: unknown): unknown {
  if (Array.isArray(one)) return one.map(reordered);
  if (one instanceof Set) return new Set([...one].reverse().map(reordered));
  if (one instanceof Map) {
    return new Map([...one].reverse().map(([key, inner]) => [reordered(key), reordered(inner)]));
  }
  if (typeof one !== 'object' || one === null || Object.getPrototypeOf(one) !== Object.prototype) {
    return one;
  }
  const entries = Object.entries(one).reverse();
  return Object.fromEntries(entries.map(([name, inner]) => [name, reordered(inner)]));
}

same('agrees with util.isDeepStrictEqual, also for values with shared objects', async () => {
  let equal = 0;
  await fc.assert(
    fc.property(value, value, fc.boolean(), (one, other, isCopy) => {
      const compared = isCopy ? reordered(roundTrip(one)) : other;
      const expected = isDeepStrictEqual([one], [compared]);
      if (expected) equal++;
      assert.is(isDeepEqual([one], [compared]), expected);
      assert.is(isDeepEqual([one, [one]], [compared, [compared]]), expected);
    }),
    { numRuns: 1000 },
  );
  assert.ok(equal > 100, `equal=${equal}`);
});

interface Node {
  readonly isSet: boolean;
  readonly label: number;
  /** The indexes of the nodes that this node refers to. */
  readonly to: readonly number[];
}

const graph: fc.Arbitrary<Node[]> = fc.array(
  fc.record({ isSet: fc.boolean(), label: fc.nat(1), to: fc.tuple(fc.nat(3), fc.nat(3)) }),
  { minLength: 4, maxLength: 4 },
);

function buildGraph(nodes: readonly Node[]): object[] {
  const all = nodes.map(({ isSet, label }) => (isSet ? new Set<unknown>([label]) : { label }));
  for (const [i, one] of all.entries()) {
    const [first, second] = nodes[i].to.map((to) => all[to]);
    if (one instanceof Set) one.add(first).add(second);
    else Object.assign(one, { first, second });
  }
  return all;
}

/** Computes which nodes are equal. Starts with all pairs, and removes differing pairs until none is left. */
function equalPairs(nodes: readonly Node[]): boolean[][] {
  let pairs = nodes.map(() => nodes.map(() => true));
  for (;;) {
    const next = pairs.map((row, i) => row.map((_, j) => isAlike(nodes[i], nodes[j], pairs)));
    if (isDeepStrictEqual(next, pairs)) return pairs;
    pairs = next;
  }
}

function isAlike(one: Node, other: Node, pairs: readonly (readonly boolean[])[]): boolean {
  if (one.isSet !== other.isSet || one.label !== other.label) return false;
  const [a, b] = one.to;
  const [c, d] = other.to;
  if (!one.isSet) return pairs[a][c] && pairs[b][d];
  if ((a === b) !== (c === d)) return false;
  return (pairs[a][c] && pairs[b][d]) || (pairs[a][d] && pairs[b][c]);
}

same('treats cyclic values as equal if their structures are indistinguishable', async () => {
  let equal = 0;
  await fc.assert(
    fc.property(graph, (nodes) => {
      const [expected, objects] = [equalPairs(nodes), buildGraph(nodes)];
      for (const [i, one] of objects.entries()) {
        for (const [j, other] of objects.entries()) {
          if (i !== j && expected[i][j]) equal++;
          assert.is(isDeepEqual(one, other), expected[i][j], `${i} and ${j}`);
        }
      }
    }),
    { numRuns: 300 },
  );
  assert.ok(equal > 50, `equal=${equal}`);
});

/**
 * Builds a value in which each level refers to the next one four times. `visits` counts Object.keys() calls.
 */
function nestedSharedValue(count: number, innermost: unknown, visits: { count: number }): unknown {
  let one = innermost;
  for (let i = 0; i < count; i++) {
    one = new Proxy(
      [
        { a: one, b: one },
        new Set([
          [one, 1],
          [one, 2],
        ]),
      ],
      {
        ownKeys(target) {
          if (++visits.count > 10_000) throw new Error('the object is visited too often');
          return Reflect.ownKeys(target);
        },
      },
    );
  }
  return one;
}

same('compares a shared object once, however often it occurs', () => {
  const visits = { count: 0 };
  assert.ok(isDeepEqual(nestedSharedValue(90, 1, visits), nestedSharedValue(90, 1, visits)));
  assert.not(isDeepEqual(nestedSharedValue(90, [1], visits), nestedSharedValue(90, [2], visits)));
});

same.run();
