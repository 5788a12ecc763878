/**
 * A node of the B+ tree in sorted-entries.ts: rows, kept as columns. A leaf has a row for each entry, and a
 * branch one that sums up each child.
 *
 *              keys                        values   numbers            deadlines
 *   leaf       key                         value    version            deadline
 *   branch     divides it from the child   child    entries below it   none below it is earlier
 *              before
 */
import { NEVER, TIMELESS } from '../map/versioned-entries.ts';

export class SortedNode<K> {
  /** The token of the tree that may change the node in place. */
  readonly owner: object;
  readonly isLeaf: boolean;
  keys: K[] = [];
  values: unknown[] = [];
  numbers: number[] = [];
  /** undefined: NEVER in each row. */
  deadlines: number[] | undefined;
  /** From this time on, all entries in it or below it are due: a cursor passes them at once. */
  latest = TIMELESS;

  constructor(owner: object, isLeaf: boolean) {
    this.owner = owner;
    this.isLeaf = isLeaf;
  }

  /** How many entries are in it, or below it. */
  get size(): number {
    return this.before(this.keys.length);
  }

  get earliest(): number {
    return this.deadlines === undefined ? NEVER : Math.min(...this.deadlines);
  }

  /** How many entries the rows before this one stand for. */
  before(row: number): number {
    if (this.isLeaf) return row;
    let sum = 0;
    for (let i = 0; i < row; i++) sum += this.numbers[i];
    return sum;
  }

  child(row: number): SortedNode<K> {
    return this.values[row] as SortedNode<K>;
  }

  /** The child, which this node's owner may change afterwards. */
  ownChild(row: number): SortedNode<K> {
    const child = this.child(row);
    return child.owner === this.owner ? child : (this.values[row] = child.copy(this.owner));
  }

  deadline(row: number): number {
    return this.deadlines === undefined ? NEVER : this.deadlines[row];
  }

  setDeadline(row: number, deadline: number): void {
    if (deadline === NEVER && this.deadlines === undefined) return;
    (this.deadlines ??= this.keys.map(() => NEVER))[row] = deadline;
  }

  insert(row: number, key: K, value: unknown, number: number, deadline: number): void {
    const { keys, values, numbers, deadlines } = this;
    for (let i = keys.length; i > row; i--) {
      keys[i] = keys[i - 1];
      values[i] = values[i - 1];
      numbers[i] = numbers[i - 1];
      if (deadlines !== undefined) deadlines[i] = deadlines[i - 1];
    }
    keys[row] = key;
    values[row] = value;
    numbers[row] = number;
    this.setDeadline(row, deadline);
  }

  insertChild(row: number, child: SortedNode<K>): void {
    this.insert(row, child.keys[0], child, child.size, child.earliest);
    this.latest = Math.max(this.latest, child.latest);
  }

  remove(row: number, count: number): void {
    this.keys.splice(row, count);
    this.values.splice(row, count);
    this.numbers.splice(row, count);
    this.deadlines?.splice(row, count);
  }

  /** A node with the rows of [from, to). */
  copy(owner: object, from = 0, to = this.keys.length): SortedNode<K> {
    const copy = new SortedNode<K>(owner, this.isLeaf);
    copy.keys = this.keys.slice(from, to);
    copy.values = this.values.slice(from, to);
    copy.numbers = this.numbers.slice(from, to);
    copy.deadlines = this.deadlines?.slice(from, to);
    if (to - from === this.keys.length) copy.latest = this.latest;
    else {
      for (let row = from; row < to; row++) {
        copy.latest = Math.max(
          copy.latest,
          this.isLeaf ? this.deadline(row) : this.child(row).latest,
        );
      }
    }
    return copy;
  }

  /** Makes two of a child; the second one begins with its row `at`. Copies have no room to spare. */
  split(row: number, at: number): void {
    const child = this.child(row);
    this.values[row] = child.copy(this.owner, 0, at);
    this.numbers[row] = child.before(at);
    this.insertChild(row + 1, child.copy(this.owner, at));
  }

  /** Makes one of a child and the next. */
  join(row: number): void {
    const left = this.ownChild(row);
    const right = this.child(row + 1);
    for (let i = 0; i < right.keys.length; i++) {
      // The first key of a branch divides nothing, and lower ones may have been set since.
      const key = i === 0 && !right.isLeaf ? this.keys[row + 1] : right.keys[i];
      left.insert(left.keys.length, key, right.values[i], right.numbers[i], right.deadline(i));
    }
    left.latest = Math.max(left.latest, right.latest);
    this.numbers[row] += this.numbers[row + 1];
    this.setDeadline(row, left.earliest);
    this.remove(row + 1, 1);
  }

  /** How many entries come before the first one whose key fails the test. All later ones must fail it. */
  countWhile(test: (key: K) => boolean): number {
    let low = this.isLeaf ? 0 : 1;
    for (let high = this.keys.length; low < high; ) {
      const middle = (low + high) >> 1;
      if (test(this.keys[middle])) low = middle + 1;
      else high = middle;
    }
    return this.isLeaf ? low : this.before(low - 1) + this.child(low - 1).countWhile(test);
  }

  /**
   * Visits the entries with ranks in [from, to) that are due, until `visit` returns false; returns false
   * then. Corrects the deadlines of branches on its way, which is right for every tree that shares them.
   */
  visitDue(
    now: number,
    from: number,
    to: number,
    visit: (key: K, deadline: number) => boolean,
  ): boolean {
    const { deadlines } = this;
    if (deadlines === undefined) return true;
    for (let row = 0, end = 0; row < deadlines.length && end < to; row++) {
      const start = end;
      end += this.isLeaf ? 1 : this.numbers[row];
      if (end <= from || deadlines[row] > now) continue;
      if (this.isLeaf) {
        if (!visit(this.keys[row], deadlines[row])) return false;
      } else {
        if (!this.child(row).visitDue(now, from - start, to - start, visit)) return false;
        deadlines[row] = this.child(row).earliest;
      }
    }
    return true;
  }
}
