/** The entries of a sorted map or of an ordered index: a B+ tree that counts, and is copied on write. */
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import { WHOLE } from '../map/key-range.ts';
import { RangeCursor } from '../map/range-cursor.ts';
import { NEVER, type VersionedEntries } from '../map/versioned-entries.ts';
import { compareKeys } from './key-order.ts';
import { SortedNode } from './sorted-node.ts';

const WIDTH = 48;

export class SortedEntries<K, V> implements VersionedEntries<K, V> {
  readonly #compare: (one: K, other: K) => number;
  readonly #width: number;
  /** Nodes with another owner are shared with a cursor, or with the tree below a trial. */
  #owner = {};
  #root = new SortedNode<K>(this.#owner, true);
  /** How often frozen() was called. */
  #freezes = 0;
  /** The leaf in which #find() has looked. */
  #leaf = this.#root;

  /** By default keys are as orderedKey() returns them. `width`: the most rows that a node has. */
  constructor(compare: (one: K, other: K) => number = compareKeys, width = WIDTH) {
    this.#compare = compare;
    this.#width = width;
  }

  get size(): number {
    return this.#root.size;
  }

  get earliest(): number {
    return this.#root.earliest;
  }

  /** The tree, until the next change. */
  get root(): SortedNode<K> {
    return this.#root;
  }

  /** The tree as it is now, whatever is changed later. */
  frozen(): SortedNode<K> {
    this.#owner = {};
    this.#freezes++;
    return this.#root;
  }

  cursor(): RangeCursor<K, V> {
    return new RangeCursor(this.frozen(), WHOLE);
  }

  has(key: K): boolean {
    return this.#find(key) >= 0;
  }

  get(key: K): V | undefined {
    const row = this.#find(key);
    return row < 0 ? undefined : (this.#leaf.values[row] as V);
  }

  version(key: K): number | undefined {
    const row = this.#find(key);
    return row < 0 ? undefined : this.#leaf.numbers[row];
  }

  deadline(key: K): number {
    const row = this.#find(key);
    return row < 0 ? NEVER : this.#leaf.deadline(row);
  }

  /** How many keys come before this one; undefined: it is absent. */
  rank(key: K): number | undefined {
    for (let node = this.#root, before = 0; ; ) {
      const row = this.#rowOf(node, key);
      if (node.isLeaf) return row < 0 ? undefined : before + row;
      before += node.before(row);
      node = node.child(row);
    }
  }

  due(now: number, max: number): K[] {
    const keys: K[] = [];
    this.#root.visitDue(now, 0, this.size, (key) => keys.push(key) < max);
    return keys;
  }

  set(key: K, value: V, version: number, deadline = NEVER): void {
    const root = this.#ownRoot();
    this.#set(root, key, value, version, deadline);
    if (root.keys.length <= this.#width) return;
    this.#root = new SortedNode(this.#owner, false);
    this.#root.insertChild(0, root);
    this.#root.split(0, this.#width >> 1);
  }

  delete(key: K): boolean {
    const rank = this.rank(key);
    if (rank !== undefined) this.deleteRanks(rank, rank + 1);
    return rank !== undefined;
  }

  /** Deletes the entries of [from, to), within [0, size]. O(log n), however many they are. */
  deleteRanks(from: number, to: number): void {
    if (from >= to) return;
    if (from === 0 && to === this.size) return this.clear();
    this.#delete(this.#ownRoot(), from, to);
    while (!this.#root.isLeaf && this.#root.keys.length === 1) this.#root = this.#root.child(0);
  }

  clear(): void {
    this.#root = this.#leaf = new SortedNode(this.#owner, true);
  }

  /** Changes made on trial are in nodes of their own, so this is O(1), and each change O(log n). */
  tryOut(): Undo {
    const root = this.#root;
    const owner = this.#owner;
    const freezes = this.#freezes;
    this.#owner = {};
    return nestable(() => {
      this.#root = root;
      // A cursor that was made on trial shares nodes with this root, too.
      if (this.#freezes === freezes) this.#owner = owner;
    });
  }

  fresh(): SortedEntries<K, V> {
    return new SortedEntries(this.#compare, this.#width);
  }

  become(other: SortedEntries<K, V>): void {
    this.#root = other.#root;
    this.#leaf = other.#leaf;
    this.#owner = other.#owner;
  }

  /** The key's row in #leaf; below 0: it is absent. */
  #find(key: K): number {
    let node = this.#root;
    while (!node.isLeaf) node = node.child(this.#rowOf(node, key));
    this.#leaf = node;
    return this.#rowOf(node, key);
  }

  /** Where the key is or belongs. For a key that a leaf lacks, the complement (~) of that. */
  #rowOf({ keys, isLeaf }: SortedNode<K>, key: K): number {
    let low = isLeaf ? 0 : 1;
    for (let high = keys.length; low < high; ) {
      const middle = (low + high) >> 1;
      const order = this.#compare(keys[middle], key);
      if (order === 0) return middle;
      if (order < 0) low = middle + 1;
      else high = middle;
    }
    return isLeaf ? ~low : low - 1;
  }

  #ownRoot(): SortedNode<K> {
    if (this.#root.owner !== this.#owner) this.#root = this.#root.copy(this.#owner);
    return this.#root;
  }

  /** Returns whether the key is new. The node may have a row too many afterwards. */
  #set(node: SortedNode<K>, key: K, value: V, version: number, deadline: number): boolean {
    const row = this.#rowOf(node, key);
    if (deadline > node.latest) node.latest = deadline;
    if (row < 0) {
      node.insert(~row, key, value, version, deadline);
      return true;
    }
    if (node.isLeaf) {
      node.values[row] = value;
      node.numbers[row] = version;
      node.setDeadline(row, deadline);
      return false;
    }
    const child = node.ownChild(row);
    if (deadline < node.deadline(row)) node.setDeadline(row, deadline);
    if (!this.#set(child, key, value, version, deadline)) return false;
    node.numbers[row]++;
    const width = this.#width;
    if (child.keys.length <= width) return true;
    // If keys are set in their order, as from a checkpoint, the nodes stay full.
    const isLast = row === node.keys.length - 1 && child.keys[width] === key;
    node.split(row, isLast ? width : width >> 1);
    return true;
  }

  /** Something of the node remains. */
  #delete(node: SortedNode<K>, from: number, to: number): void {
    if (node.isLeaf) return node.remove(from, to - from);
    let row = 0;
    for (let end = 0; end < to; row++) {
      const start = end;
      end += node.numbers[row];
      if (end <= from) continue;
      const first = Math.max(from, start) - start;
      const last = Math.min(to, end) - start;
      node.numbers[row] -= last - first;
      if (node.numbers[row] === 0) node.remove(row--, 1);
      else this.#delete(node.ownChild(row), first, last);
    }
    this.#mend(node, row - 1);
    this.#mend(node, row - 2);
  }

  /** Joins a child and the next if that leaves room to grow. */
  #mend(branch: SortedNode<K>, row: number): void {
    if (row < 0 || row + 1 >= branch.keys.length) return;
    const rows = branch.child(row).keys.length + branch.child(row + 1).keys.length;
    if (rows <= 0.75 * this.#width) branch.join(row);
  }
}
