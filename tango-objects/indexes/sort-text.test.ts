import { inspect } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { encodeKey } from '../../runtime/objects/values/object-key.ts';
import { INSTANTS, PLAIN_DATES } from '../../runtime/testing/temporal-samples.ts';
import { compareKeys } from '../collections/key-order.ts';
import { isAbove } from '../collections/key-range.ts';
import { sortTextAfter, sortTextAfterPrefix, sortTextOf } from './sort-text.ts';

const test = suite('sort text');
const STRINGS = [
  '',
  '\0',
  '\0\0',
  '\0\x01',
  '\x01',
  'a',
  'a\0',
  'ab',
  'a\uffff',
  '\ud800',
  '\uffff',
];
const BYTES = [[], [0], [0, 0], [0, 1], [1], [255], [255, 0]].map((bytes) =>
  Uint8Array.from(bytes),
);
const SIMPLE = [
  ...[null, false, true, -Infinity, -2, -1.5, -5e-324, 0, 5e-324, 1, 2 ** 53, Infinity, Number.NaN],
  ...[-257n, -256n, -255n, -16n, -15n, -1n, 0n, 9n, 10n, 16n, 2n ** 70n, Buffer.of(1)],
  ...[...STRINGS, ...BYTES, new Date(-1), new Date(0), new Date(Number.NaN)],
  ...[...INSTANTS, ...PLAIN_DATES],
];
const ARRAYS = [[], [[]], ...SIMPLE.flatMap((key) => [[key], [key, null], [[key], 1]])];
const KEYS = [...SIMPLE, ...ARRAYS];

test('orders all kinds of keys like compareKeys()', () => {
  for (const one of KEYS) {
    for (const other of KEYS) {
      const [text, order] = [sortTextOf(one), compareKeys(one, other)];
      if (text < sortTextOf(other) !== order < 0 || text < sortTextAfter(other) !== order <= 0)
        assert.unreachable(inspect([one, other]));
    }
  }
});

test('ends a prefix where a range does', () => {
  for (const prefix of [...STRINGS, ...BYTES, ...ARRAYS]) {
    for (const key of KEYS) {
      if (sortTextOf(key) >= sortTextAfterPrefix(prefix) !== isAbove(key, { prefix }))
        assert.unreachable(inspect([prefix, key]));
    }
  }
});

test('the sort text of a string is its encoded key', () => {
  for (const key of STRINGS) assert.is(sortTextOf(key), encodeKey(key));
});

test.run();
