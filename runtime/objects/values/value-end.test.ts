/** Compares endOfValue() with the lengths of random encoded values. */
import * as fc from 'fast-check';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { SEED } from '../../../shared-memory/testing/amounts.ts';
import { encodeValue } from './value-codec.ts';
import { endOfValue } from './value-end.ts';

const test = suite('value end');
const anything = fc.anything({
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withTypedArray: true,
  withSparseArray: true,
  stringUnit: 'binary',
});

function checkEnd(value: unknown): void {
  const bytes = encodeValue(value, 'a value');
  const padded = Buffer.concat([Uint8Array.of(0), bytes, Uint8Array.of(0x80, 0x80)]);
  assert.is(endOfValue(padded, 1, padded.length, true), 1 + bytes.length);
  assert.is(endOfValue(padded, 1, bytes.length, true), -1);
}

test('finds the end of every kind of value, and rejects a truncated one', async () => {
  await fc.assert(fc.property(anything, checkEnd), { seed: SEED });
  const long = ['\ud800', 'é'.repeat(200), /a/g, -(2n ** 99n), Array(200).fill(1)];
  for (const value of [long, [{ a: 1 }, { b: [] }, { a: 2 }]]) checkEnd(value);
});

test('rejects references, and objects unless they are allowed', () => {
  const shared = [1];
  const [references, object] = [[shared, shared], { a: 1 }].map((one) => encodeValue(one, ''));
  assert.is(endOfValue(references, 0, references.length, true), -1);
  assert.is(endOfValue(object, 0, object.length, false), -1);
});

test.run();
