import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { heapBytes } from '../testing/support/heap-bytes.ts';
import { GrowingMap } from './growing-map.ts';

const MIB = 1024 * 1024;

const growing = suite('growing map');

type Step = readonly ['set' | 'delete', number];

const steps = fc.array(
  fc.tuple(fc.constantFrom('set', 'set', 'delete'), fc.nat(60)) as fc.Arbitrary<Step>,
  { maxLength: 300, size: 'max' },
);

const KEYS: readonly ((number: number) => unknown)[] = [
  (number) => `key-${number}`,
  (number) => 'x'.repeat(number),
  (number) => number,
  (number) => number / 7 - 4,
  (number) => BigInt(number) * 2n ** 70n,
  (number) => [undefined, null, true, false, Number.NaN, 0, -0, '', 'a', 'ab'][number % 10],
];

growing('matches a Map at every size, including the order', async () => {
  await fc.assert(
    fc.property(steps, fc.constantFrom(...KEYS), fc.nat(40), (done, keyOf, mapMax) => {
      const plain = new Map<unknown, number | undefined>();
      const map = new GrowingMap<unknown, number | undefined>(mapMax);
      for (const [i, [what, number]] of done.entries()) {
        const key = keyOf(number);
        // A value may be undefined.
        const value = i % 3 === 0 ? undefined : i;
        if (what === 'set') for (const one of [map, plain]) one.set(key, value);
        else assert.is(map.delete(key), plain.delete(key));
        assert.is(map.size, plain.size);
        assert.equal([map.has(key), map.get(key)], [plain.has(key), plain.get(key)]);
        assert.equal([...map], [...plain]);
      }
      assert.equal([...map.keys()], [...plain.keys()]);
      for (const [key, value] of plain) assert.is(map.get(key), value);
    }),
    { numRuns: 300 },
  );
});

growing('does not retain deleted entries', () => {
  const before = heapBytes();
  const map = new GrowingMap<string, unknown>();
  for (let i = 0; i < 300_000; i++) {
    map.set(`key-${i}`, { number: i });
    if (i >= 100) map.delete(`key-${i - 100}`);
  }
  const retained = heapBytes() - before;
  assert.is(map.size, 100);
  assert.ok(retained < 4 * MIB, `${retained} bytes`);
});

growing.run();
