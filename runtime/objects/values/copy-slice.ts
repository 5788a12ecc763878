/** In V8, a slice of a string keeps the whole string in memory, unless the slice is short. */

/** V8 copies a shorter slice. */
const SLICE_LENGTH_MIN = 13;

/** Like text.slice(), but the result retains no other string. It costs a third of Buffer.toString(). */
export function copySlice(text: string, start: number, end: number): string {
  if (end - start < SLICE_LENGTH_MIN) return text.slice(start, end);
  const first = text[start];
  const joined = first + text.slice(start + 1, end);
  // The search makes V8 copy both parts into one string. V8 would omit it if its result, 0, were unused.
  return joined.slice(joined.indexOf(first));
}
