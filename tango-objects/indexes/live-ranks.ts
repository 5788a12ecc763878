/**
 * Converts between the ranks of a sorted list and its live positions, which count only the ranks that are not
 * masked. The masks are bits in a copy-on-write radix tree, so a snapshot is O(1), and all else is O(log n).
 *
 *   rank            0  1  2  3  4  5
 *   masked             x  x     x
 *   live position   0        1     2
 */
const SLOT_BITS = 4;
const SLOTS = 2 ** SLOT_BITS;
const SLOT_MASK = SLOTS - 1;

interface MaskNode {
  /** Identifies the tree that may modify the node in place. */
  readonly owner: object;
  /** The number of masked ranks in each slot. In a leaf, element SLOTS + i has the bits of slot i. */
  readonly numbers: number[];
  /** A leaf's children are unused. */
  readonly children: MaskNode[];
}

/** A subtree of any height without masked ranks. */
const EMPTY: MaskNode = { owner: {}, numbers: new Array(2 * SLOTS).fill(0), children: [] };
for (let i = 0; i < SLOTS; i++) EMPTY.children.push(EMPTY);

export class LiveRanks {
  readonly #size: number;
  /** Each slot of the root covers 2^#shift ranks. In a leaf, the shift is SLOT_BITS. */
  readonly #shift: number;
  #owner = {};
  #root: MaskNode;

  /** All ranks from `size` on are live. */
  constructor(size: number, root = EMPTY) {
    let shift = SLOT_BITS;
    while (size >>> shift >= SLOTS) shift += SLOT_BITS;
    this.#size = size;
    this.#shift = shift;
    this.#root = root;
  }

  snapshot(): LiveRanks {
    this.#owner = {};
    return new LiveRanks(this.#size, this.#root);
  }

  /** Masks a live rank, or unmasks a masked rank. */
  setMasked(rank: number, isMasked: boolean): void {
    let node = (this.#root = this.#writable(this.#root));
    for (let shift = this.#shift; ; shift -= SLOT_BITS) {
      const slot = (rank >>> shift) & SLOT_MASK;
      node.numbers[slot] += isMasked ? 1 : -1;
      if (shift === SLOT_BITS) return void (node.numbers[SLOTS + slot] ^= 1 << (rank & SLOT_MASK));
      node = node.children[slot] = this.#writable(node.children[slot]);
    }
  }

  /** Returns the number of live ranks below `rank`. */
  countBefore(rank: number): number {
    const end = Math.min(rank, this.#size);
    let live = rank;
    for (let node = this.#root, shift = this.#shift; node !== EMPTY; shift -= SLOT_BITS) {
      const slot = (end >>> shift) & SLOT_MASK;
      for (let i = 0; i < slot; i++) live -= node.numbers[i];
      const below = (1 << (end & SLOT_MASK)) - 1;
      for (let bits = node.numbers[SLOTS + slot] & below; bits !== 0; bits &= bits - 1) live--;
      node = node.children[slot];
    }
    return live;
  }

  /** Returns the rank at a live position. */
  rankOf(position: number): number {
    let rank = 0;
    for (let node = this.#root, shift = this.#shift; node !== EMPTY; shift -= SLOT_BITS) {
      const span = 1 << shift;
      let slot = 0;
      for (; slot < SLOT_MASK && position >= span - node.numbers[slot]; slot++)
        position -= span - node.numbers[slot];
      rank += slot * span;
      // Each masked rank up to the result moves the result by one.
      const bits = node.numbers[SLOTS + slot];
      for (let bit = 0; bits >> bit !== 0 && bit <= position; bit++) position += (bits >> bit) & 1;
      node = node.children[slot];
    }
    return rank + position;
  }

  #writable(node: MaskNode): MaskNode {
    if (node.owner === this.#owner) return node;
    return { owner: this.#owner, numbers: node.numbers.slice(), children: node.children.slice() };
  }
}
