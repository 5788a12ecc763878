import fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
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

growing('matches a Map at every size, including the order', () => {
  fc.assert(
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

growing('grows beyond one Map, and shrinks back when most entries are deleted', () => {
  const count = IS_LONG ? 300_000 : 30_000;
  const map = IS_LONG ? new GrowingMap<string, number>() : new GrowingMap<string, number>(19_000);
  const plain = new Map<string, number>();
  for (const one of [map, plain]) {
    for (let i = 0; i < count; i++) one.set(`/service/${i}/instance`, i);
    for (let i = 0; i < count; i += 3) assert.ok(one.delete(`/service/${i}/instance`));
    for (let i = 0; i < count; i += 6) one.set(`/service/${i}/instance`, -i);
  }
  const same = (): void => assert.ok(isSameInOrder(map, plain));
  same();
  for (let i = 0; i < count; i++) {
    const key = `/service/${i}/instance`;
    assert.is(map.get(key), plain.get(key));
    if (i % 20 !== 0) assert.is(map.delete(key), plain.delete(key));
    if (i % (count / 6) === 0) same();
  }
  same();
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

function isSameInOrder<K, V>(one: Iterable<[K, V]>, other: Iterable<[K, V]>): boolean {
  const rest = other[Symbol.iterator]();
  for (const [key, value] of one) {
    const next = rest.next();
    if (next.done || !Object.is(next.value[0], key) || next.value[1] !== value) return false;
  }
  return rest.next().done === true;
}

growing.run();
