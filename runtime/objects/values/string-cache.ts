/**
 * A cache of recently decoded short strings. Most are keys or property names, which recur.
 *
 * Benchmark: `tangolog bench checkpoints`, row "played, object values".
 */

/** Longer strings bypass the cache. */
export const CACHED_STRING_LENGTH_MAX = 24;
const CACHE_SLOTS = 2048;
/** A hash table without chaining: a string replaces the previous string in its slot. */
const cache: string[] = new Array(CACHE_SLOTS).fill('');

/** Decodes bytes [from, from + length) as a Latin-1 string. Returns the cached string if there is one. */
export function decodeLatin1(bytes: Buffer, from: number, length: number): string {
  if (length > CACHED_STRING_LENGTH_MAX) return bytes.toString('latin1', from, from + length);
  let hash = length;
  for (let i = 0; i < length; i++) hash = (Math.imul(hash, 31) + bytes[from + i]) | 0;
  const slot = (hash ^ (hash >>> 11)) & (CACHE_SLOTS - 1);
  const cached = cache[slot];
  // Count the leading characters that match. If the lengths differ, start beyond the end to force a miss.
  let matched = cached.length === length ? 0 : length + 1;
  while (matched < length && cached.charCodeAt(matched) === bytes[from + matched]) matched++;
  if (matched === length) return cached;
  return (cache[slot] = bytes.toString('latin1', from, from + length));
}
