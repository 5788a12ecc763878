/**
 * The payloads of the kill stress: a value that is unique to each append, followed by bytes derived from
 * it. A payload that mixes two entries is therefore detectable.
 */
import { assert } from '../../../shared-memory/assert.ts';
import { highWord, joinWords, lowWord } from '../../../shared-memory/words.ts';

export const STREAMS = [1, 2, 3, 4] as const;

/** The value occupies two words. */
const HEAD_BYTES = 8;
export const ENTRY_BYTES_MIN = HEAD_BYTES;
export const ENTRY_BYTES_MAX = 400;

export function payloadOf(value: number, bytes: number): Uint8Array {
  const payload = new Uint8Array(bytes);
  const view = new DataView(payload.buffer);
  view.setInt32(0, lowWord(value));
  view.setInt32(4, highWord(value));
  for (let i = HEAD_BYTES; i < bytes; i++) payload[i] = byteAt(value, bytes, i);
  return payload;
}

/** Returns the value of an entry. Throws unless every byte matches `payloadOf`. */
export function valueIn(payload: Uint8Array): number {
  assert(payload.length >= HEAD_BYTES, 'an entry holds its value');
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length);
  const value = joinWords(view.getInt32(0), view.getInt32(4));
  for (let i = HEAD_BYTES; i < payload.length; i++) {
    if (payload[i] === byteAt(value, payload.length, i)) continue;
    throw new Error(`an entry is mixed of two: value=${value}, byte=${i} of ${payload.length}`);
  }
  return value;
}

function byteAt(value: number, bytes: number, index: number): number {
  return (lowWord(value) * 31 + bytes + index * 7) & 0xff;
}
