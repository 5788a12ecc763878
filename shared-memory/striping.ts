/** Maps the positions of a range to its chains, round robin (protocol.md#projection). */

/**
 * Returns the address of a position in the storage units of its chain.
 * @param chains The chains of the range, each with the address of its first position.
 * @param relative The distance of the position from the start of the range.
 */
export function addressOf(chains: readonly { readonly start: number }[], relative: number): number {
  if (chains.length === 1) return chains[0].start + relative;
  const index = relative % chains.length;
  return chains[index].start + (relative - index) / chains.length;
}
