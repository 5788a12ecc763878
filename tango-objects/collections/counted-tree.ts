/**
 * A list stored as a counted B+ tree, in which each branch knows how many elements it contains. Reading,
 * setting, inserting and deleting by index are O(log n). A fork shares all nodes and copies them on write.
 */

/**
 * The default maximum number of items in a node: elements in a leaf, or children in a branch. The limit keeps
 * changes O(log n), as docs/guides/objects.md promises.
 */
const WIDTH = 64;

type Node<T> = Leaf<T> | Branch<T>;

class Leaf<T> {
  /**
   * The token of the tree that may modify the node in place. Any other tree copies the node first. It is
   * not the tree itself, because a shared node would then prevent garbage collection of that whole tree.
   */
  readonly owner: object;
  readonly items: T[];

  constructor(owner: object, items: T[]) {
    this.owner = owner;
    this.items = items;
  }

  get size(): number {
    return this.items.length;
  }
}

class Branch<T> {
  readonly owner: object;
  readonly items: Node<T>[];
  /** The number of elements in this subtree. */
  size: number;

  constructor(owner: object, items: Node<T>[]) {
    this.owner = owner;
    this.items = items;
    this.size = items.reduce((sum, { size }) => sum + size, 0);
  }
}

export class CountedTree<T> {
  readonly #width: number;
  readonly #owner = {};
  #root: Node<T>;

  /** @param width The maximum number of items in a node. */
  constructor(elements: Iterable<T> = [], width = WIDTH) {
    this.#width = width;
    this.#root = new Leaf<T>(this.#owner, []);
    for (const element of elements) this.push(element);
  }

  /** Returns a copy-on-write copy in O(1). The original must not be modified while the fork is in use. */
  fork(): CountedTree<T> {
    const fork = new CountedTree<T>([], this.#width);
    fork.#root = this.#root;
    return fork;
  }

  get length(): number {
    return this.#root.size;
  }

  /** Returns an element. As in set() and delete(), `index` must be in [0, length). */
  at(index: number): T {
    let node = this.#root;
    let rest = index;
    while (node instanceof Branch) {
      let slot = 0;
      while (rest >= node.items[slot].size) rest -= node.items[slot++].size;
      node = node.items[slot];
    }
    return node.items[rest];
  }

  set(index: number, element: T): void {
    let node = this.#writable(this.#root);
    this.#root = node;
    let rest = index;
    while (node instanceof Branch) {
      let slot = 0;
      while (rest >= node.items[slot].size) rest -= node.items[slot++].size;
      node = this.#writableChild(node, slot);
    }
    node.items[rest] = element;
  }

  /** Appends an element and returns the new length. */
  push(element: T): number {
    this.insert(this.length, element);
    return this.length;
  }

  /** Inserts an element. `index` must be in [0, length]. */
  insert(index: number, element: T): void {
    this.#root = this.#writable(this.#root);
    const right = this.#insert(this.#root, index, element);
    if (right !== undefined) this.#root = new Branch(this.#owner, [this.#root, right]);
  }

  /** Removes an element and returns it. */
  delete(index: number): T {
    this.#root = this.#writable(this.#root);
    const element = this.#delete(this.#root, index);
    while (this.#root instanceof Branch && this.#root.items.length <= 1) {
      this.#root = this.#root.items[0] ?? new Leaf<T>(this.#owner, []);
    }
    return element;
  }

  /** Yields all elements in order. The tree must not change during the iteration. */
  *values(): Iterable<T> {
    for (let from = 0; from < this.length; from += this.#width) {
      yield* this.slice(from, Math.min(from + this.#width, this.length));
    }
  }

  /** Returns the m elements in [from, to) in O(log n + m). Both bounds must be in [0, length]. */
  slice(from = 0, to = this.length): T[] {
    const found: T[] = [];
    collect(this.#root, from, to, found);
    return found;
  }

  /**
   * Inserts into the subtree of `node`, which this tree must own. Returns the new right sibling after a
   * split.
   */
  #insert(node: Node<T>, index: number, element: T): Node<T> | undefined {
    if (node instanceof Leaf) {
      const isLast = index === node.items.length;
      if (isLast) node.items.push(element);
      else node.items.splice(index, 0, element);
      if (node.items.length <= this.#width) return undefined;
      return new Leaf(this.#owner, this.#splitOff(node.items, isLast));
    }
    let slot = 0;
    let rest = index;
    while (rest > node.items[slot].size) rest -= node.items[slot++].size;
    const right = this.#insert(this.#writableChild(node, slot), rest, element);
    node.size++;
    if (right === undefined) return undefined;
    const isLast = slot + 1 === node.items.length;
    node.items.splice(slot + 1, 0, right);
    if (node.items.length <= this.#width) return undefined;
    const branch = new Branch(this.#owner, this.#splitOff(node.items, isLast) as Node<T>[]);
    node.size -= branch.size;
    return branch;
  }

  /**
   * Removes and returns the items for the new sibling of an overfull node: the upper half, or only the last
   * item if that was just added. Appending therefore leaves the nodes full:
   * `tangolog bench structures`, row "list, memory".
   */
  #splitOff<I>(items: I[], isAtEnd: boolean): I[] {
    return items.splice(isAtEnd ? this.#width : this.#width >> 1);
  }

  #delete(node: Node<T>, index: number): T {
    if (node instanceof Leaf) return node.items.splice(index, 1)[0];
    let slot = 0;
    let rest = index;
    while (rest >= node.items[slot].size) rest -= node.items[slot++].size;
    const element = this.#delete(this.#writableChild(node, slot), rest);
    node.size--;
    this.#rebalance(node, slot);
    return element;
  }

  /**
   * Removes an empty child, or merges a small child with a sibling if both fit in one node. The tree of a
   * list that shrinks then stays O(log n) deep, as docs/guides/objects.md promises.
   */
  #rebalance(branch: Branch<T>, slot: number): void {
    const { items } = branch;
    if (items[slot].size === 0) {
      items.splice(slot, 1);
      return;
    }
    if (items[slot].items.length > this.#width >> 2 || items.length === 1) return;
    const left = slot === 0 ? 0 : slot - 1;
    const right = items[left + 1];
    if (items[left].items.length + right.items.length > this.#width) return;
    const joined = this.#writableChild(branch, left);
    (joined.items as unknown[]).push(...right.items);
    if (joined instanceof Branch) joined.size += right.size;
    items.splice(left + 1, 1);
  }

  #writableChild(branch: Branch<T>, slot: number): Node<T> {
    const own = this.#writable(branch.items[slot]);
    branch.items[slot] = own;
    return own;
  }

  #writable(node: Node<T>): Node<T> {
    if (node.owner === this.#owner) return node;
    return node instanceof Leaf
      ? new Leaf(this.#owner, node.items.slice())
      : new Branch(this.#owner, node.items.slice());
  }
}

/** Appends the elements in [from, to) of a subtree to `into`. The bounds may lie outside the subtree. */
function collect<T>(node: Node<T>, from: number, to: number, into: T[]): void {
  if (from >= to) return;
  if (node instanceof Leaf) {
    for (let i = Math.max(0, from); i < Math.min(to, node.items.length); i++) {
      into.push(node.items[i]);
    }
    return;
  }
  let start = 0;
  for (const child of node.items) {
    if (start >= to) return;
    if (start + child.size > from) collect(child, from - start, to - start, into);
    start += child.size;
  }
}
