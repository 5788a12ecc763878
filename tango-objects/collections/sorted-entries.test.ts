/** Tests the order of keys, and SortedEntries with keys of every type. */
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { encodeKey } from '../../runtime/objects/values/object-key.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { canonicalKey, compareKeys, normalizeKey } from './key-order.ts';
import { SortedEntries } from './sorted-entries.ts';
import { type Cursor, mapCursor } from './versioned-entries.ts';

const sorted = suite('sorted entries');

const leaf = fc.oneof(
  fc.constantFrom(
    null,
    true,
    false,
    0,
    -0,
    Number.NaN,
    Number.POSITIVE_INFINITY,
    '',
    '\uffff',
    '😀',
  ),
  fc.integer({ min: -3, max: 3 }),
  fc.double(),
  fc.bigInt({ min: -3n, max: 3n }),
  fc.string({ maxLength: 2 }),
  fc.uint8Array({ maxLength: 2 }),
  fc.uint8Array({ maxLength: 2 }).map((bytes) => Buffer.from(bytes)),
  fc.integer({ min: -3, max: 3 }).map((ms) => new Date(ms)),
);
const { key: keys } = fc.letrec((tie) => ({
  key: fc.oneof({ maxDepth: 2 }, leaf, fc.array(tie('key'), { maxLength: 3 })),
}));

sorted('keys are totally ordered, and are equal exactly if their encodings are equal', async () => {
  const triple = fc.tuple(keys, keys, keys).map((three) => three.map(normalizeKey));
  await fc.assert(
    fc.property(triple, ([a, b, c]) => {
      const order = Math.sign(compareKeys(a, b));
      assert.is(order + Math.sign(compareKeys(b, a)), 0, 'either way round');
      assert.is(compareKeys(a, normalizeKey(a)), 0);
      assert.is(
        order === 0,
        encodeKey(canonicalKey(a)) === encodeKey(canonicalKey(b)),
        'equal, and in conflict',
      );
      if (order <= 0 && compareKeys(b, c) <= 0) assert.ok(compareKeys(a, c) <= 0, 'transitive');
    }),
    { numRuns: 3000 },
  );
});

sorted('orders keys by type, then by value', () => {
  const inOrder = [
    null,
    false,
    true,
    Number.NEGATIVE_INFINITY,
    -1,
    0,
    0.5,
    2 ** 60,
    Number.POSITIVE_INFINITY,
    Number.NaN,
    -(2n ** 80n),
    1n,
    2n ** 80n,
    '',
    '10',
    '9',
    'a',
    'ab',
    // A surrogate pair sorts before U+FF5E by code unit, although its code point is higher.
    '😀',
    '\uff5e',
    new Uint8Array(0),
    Uint8Array.of(1),
    Buffer.of(1, 0),
    Uint8Array.of(2),
    new Date(-1),
    new Date(5),
    new Date(Number.NaN),
    [],
    [1],
    [1, 'a'],
    ['a'],
    [[]],
  ].map(normalizeKey);
  for (let i = 0; i < inOrder.length; i++) {
    for (let j = 0; j < inOrder.length; j++) {
      assert.is(Math.sign(compareKeys(inOrder[i], inOrder[j])), Math.sign(i - j), `${i}, ${j}`);
    }
  }
});

sorted('rejects keys that cannot be ordered', async () => {
  const cyclic: unknown[] = [];
  cyclic.push(cyclic);
  for (const key of [
    undefined,
    {},
    Symbol('s'),
    () => {},
    new Map(),
    new Uint16Array(1),
    [undefined],
    [[{}]],
    // biome-ignore lint/suspicious/noSparseArray: the test needs a sparse array
    [, 1],
    cyclic,
  ]) {
    assert.is(await codeOf(() => normalizeKey(key)), 'ERR_INVALID_ARGUMENT');
  }
});

sorted('limits a key to 100 levels and 65,536 elements', async () => {
  let key: unknown[] = [];
  for (let i = 1; i < 100; i++) key = [key];
  assert.equal(normalizeKey(key), key);
  assert.throws(() => normalizeKey([key]), /^key must be nested at most 100 deep/);
  let many: unknown[] = [1, 1];
  for (let i = 0; i < 60; i++) many = [many, many];
  assert.throws(() => normalizeKey(many), /^key must be at most 65536 bytes long/);
});

sorted('a key shares nothing with the caller', () => {
  const inner = [1];
  const bytes = Buffer.of(1);
  const key = normalizeKey([inner, inner, bytes]);
  inner.push(2);
  bytes[0] = 9;
  assert.equal(key, [[1], [1], Buffer.of(1)]);
  assert.is(encodeKey(canonicalKey(key)), encodeKey(normalizeKey([[1], [1], Uint8Array.of(1)])));
  assert.ok(Object.is(normalizeKey(-0), 0));
});

sorted('sets, finds and deletes keys of every type', async () => {
  await fc.assert(
    fc.property(fc.array(keys, { maxLength: 80 }), (some) => {
      const entries = new SortedEntries<unknown, number>();
      const plain = new Map<string, unknown>();
      for (const key of some.map(normalizeKey)) {
        // Of two equal keys, the first one stays.
        const encoded = encodeKey(canonicalKey(key));
        if (!plain.has(encoded)) plain.set(encoded, key);
        entries.set(key, 1, 1);
      }
      const inOrder = [...plain.values()].sort(compareKeys);
      assert.equal([...mapCursor(entries.cursor(), ({ key }) => key)], inOrder);
      for (const key of inOrder) {
        assert.is(entries.rank(key), 0);
        assert.is(entries.delete(key), true);
        assert.is(entries.has(key), false);
      }
      assert.is(entries.size, 0);
    }),
    { numRuns: 300 },
  );
});

const STEPS = ['set', 'delete', 'open', 'release', 'try out', 'undo'] as const;

sorted('a cursor reads its snapshot, whichever other cursors are released', async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom(...STEPS), fc.nat(20)), { minLength: 60 });
  await fc.assert(
    fc.property(steps, (all) => {
      const entries = new SortedEntries<number, number>(compareKeys, 4);
      let model = new Map<number, number>();
      const from = (gte: number) => [...model].filter(([key]) => key >= gte).sort(compareKeys);
      const read = (cursor: Cursor<number, number>) => [
        ...mapCursor(cursor, ({ key, value }) => [key, value]),
      ];
      const cursors: [Cursor<number, number>, expected: unknown][] = [];
      const scopes: [undo: () => void, before: typeof model][] = [];
      for (const [i, [step, n]] of all.entries()) {
        if (step === 'set') entries.set(n, model.set(n, i).get(n)!, i);
        if (step === 'delete') assert.is(entries.delete(n), model.delete(n));
        if (step === 'open') cursors.push([entries.rangeCursor({ gte: n }, true), from(n)]);
        if (step === 'release') cursors.splice(-1 - (n % 3), 1)[0]?.[0].release?.();
        if (step === 'try out') scopes.push([entries.tryOut(), new Map(model)]);
        if (step !== 'undo' || scopes.length === 0) continue;
        const [undo, before] = scopes.pop()!;
        undo();
        model = before;
      }
      for (const [cursor, expected] of cursors) assert.equal(read(cursor), expected);
      assert.equal(read(entries.cursor()), from(0));
    }),
    { numRuns: 500 },
  );
});

sorted('a change copies no node for an empty range or a released cursor', () => {
  const entries = new SortedEntries<number, number>();
  const { root } = entries;
  entries.rangeCursor({ gte: 0 }, true);
  entries.set(1, 1, 1);
  entries.rangeCursor({ gte: 0 }, true).release?.();
  entries.set(2, 2, 2);
  assert.is(entries.root, root);
});

sorted.run();
