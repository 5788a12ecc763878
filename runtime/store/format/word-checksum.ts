/**
 * Computes the CRC-32 of a range of words. For a short range, a subarray and a call of node:zlib cost more
 * than the checksum itself. For the gain, see `tangolog bench processes --durability later`.
 */
import { crc32 } from 'node:zlib';
import { WORD_BYTES } from '../../../shared-memory/words.ts';

export const CRC32_POLYNOMIAL = 0xedb8_8320;
const SHORT_WORDS_MAX = 64;

/** The effect of each byte value, for each of the four places in a word. */
let table: Int32Array | undefined;

/** Returns `crc32(bytes, seed) | 0` for the little-endian bytes of words [from, end). */
export function wordChecksum(words: Int32Array, from: number, end: number, seed: number): number {
  if (end - from > SHORT_WORDS_MAX) return nativeChecksum(words, from, end, seed);
  const effects = (table ??= newTable());
  let state = ~seed;
  for (let i = from; i < end; i++) {
    state ^= words[i];
    state =
      effects[0x300 + (state & 0xff)] ^
      effects[0x200 + ((state >>> 8) & 0xff)] ^
      effects[0x100 + ((state >>> 16) & 0xff)] ^
      effects[state >>> 24];
  }
  return ~state;
}

function nativeChecksum(words: Int32Array, from: number, end: number, seed: number): number {
  const start = words.byteOffset + from * WORD_BYTES;
  return crc32(new Uint8Array(words.buffer, start, (end - from) * WORD_BYTES), seed >>> 0) | 0;
}

function newTable(): Int32Array {
  const effects = new Int32Array(0x400);
  for (let byte = 0; byte < 0x100; byte++) {
    let state = byte;
    for (let bit = 0; bit < 8; bit++) state = (state >>> 1) ^ (state & 1 ? CRC32_POLYNOMIAL : 0);
    effects[byte] = state;
  }
  for (let i = 0x100; i < effects.length; i++)
    effects[i] = (effects[i - 0x100] >>> 8) ^ effects[effects[i - 0x100] & 0xff];
  return effects;
}
