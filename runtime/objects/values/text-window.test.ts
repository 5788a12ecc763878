/** Compares a TextWindow, and the shaped objects decoded through it, with direct decoding. */
import { deepStrictEqual } from 'node:assert';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { shapeOf } from './shape-cache.ts';
import { TextWindow } from './text-window.ts';
import { decodeFrozen, encodeValue } from './value-codec.ts';

const textWindow = suite('text-window');

textWindow('returns the same strings as Buffer.toString(), in both directions', () => {
  const bytes = Buffer.from(Array.from({ length: 3500 }, (_, i) => i % 251));
  const offsets = [...bytes.keys()];
  for (const length of [0, 1, 12, 13, 14, 128, 129, 1200]) {
    const window = new TextWindow(bytes);
    const random = new TextWindow(bytes, bytes.length, true);
    for (const from of [...offsets, ...offsets.slice().reverse()]) {
      if (from + length > bytes.length) continue;
      const expected = bytes.toString('latin1', from, from + length);
      assert.is(window.tryCopy(from, length) ?? expected, expected);
      assert.is(window.read(from, length), expected);
      if (length <= 128) assert.is(window.tryCopy(from, length), expected);
      assert.is(random.read(from, length), expected);
    }
  }
});

textWindow('decodes shaped objects of any width, with and without a window', () => {
  const samples = ['a', 'x'.repeat(64), 1.5, 'é', 'y'.repeat(2000), null, 'z'.repeat(40)];
  for (const first of ['first', '7', '__proto__']) {
    for (let width = 0; width <= 14; width++) {
      const names = Array.from({ length: width }, (_, i) => (i === 0 ? first : `p${i}`));
      const values = names.map((_, i) => samples[i % samples.length]);
      const bytes = Buffer.concat(values.map((value) => encodeValue(value, 'a value')));
      for (const window of [undefined, new TextWindow(bytes)]) {
        const object = decodeFrozen(bytes, 0, bytes.length, shapeOf(names), Object.freeze, window);
        deepStrictEqual(
          Object.entries(object as object),
          names.map((name, i) => [name, values[i]]),
        );
        assert.ok(Object.isFrozen(object));
      }
    }
  }
});

textWindow.run();
