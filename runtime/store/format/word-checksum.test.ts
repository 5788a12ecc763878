import { crc32 } from 'node:zlib';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { wordChecksum } from './word-checksum.ts';

const test = suite('wordChecksum');

test('equals the CRC-32 of node:zlib for short and long ranges, with any seed', () => {
  const all = Int32Array.from({ length: 100 }, (_, i) => Math.imul(i + 1, 0x9e37_79b1));
  const words = all.subarray(2);
  for (const seed of [0, 1, -1, 0x8000_0000]) {
    for (let end = 4; end <= words.length; end++) {
      const expected = crc32(Buffer.from(words.slice(3, end).buffer), seed >>> 0) | 0;
      assert.is(wordChecksum(words, 3, end, seed), expected, `end=${end}, seed=${seed}`);
    }
  }
});

test.run();
