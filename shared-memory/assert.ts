/** Assertions that stay enabled in production, so that a thread stops before it spreads corrupt state. */

/** Indicates a bug in this library or corrupted memory. It never occurs in normal operation. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/** Throws InvariantError unless `condition` is truthy. `invariant` states what must be true. */
export function assert(condition: unknown, invariant: string): asserts condition {
  if (!condition) throw new InvariantError(invariant);
}
