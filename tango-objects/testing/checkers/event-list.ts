/**
 * The calls and returns that a search has not yet linearized, as a doubly linked list in time order.
 * Removed nodes retain their links, so they can be reinserted in place (Knuth's dancing links).
 */

/** The sentinel node. The other nodes are numbered from 1 in time order. */
const HEAD = 0;

export class EventList {
  /** The matching return node for a call node, and 0 for a return node. */
  readonly #returnOf: Int32Array;
  readonly #callers: Int32Array;
  readonly #next: Int32Array;
  readonly #previous: Int32Array;

  /** `callers[node]` is the index of the node's operation, or -1 if the node is not in the list. */
  constructor(callers: Int32Array) {
    const nodes = callers.length;
    this.#callers = callers;
    this.#returnOf = new Int32Array(nodes);
    this.#next = new Int32Array(nodes);
    this.#previous = new Int32Array(nodes);
    const calls = new Map<number, number>();
    let last = HEAD;
    for (let node = 1; node < nodes; node++) {
      const caller = callers[node];
      if (caller < 0) continue;
      const call = calls.get(caller);
      if (call === undefined) calls.set(caller, node);
      else this.#returnOf[call] = node;
      this.#next[last] = node;
      this.#previous[node] = last;
      last = node;
    }
    this.#next[last] = HEAD;
    this.#previous[HEAD] = last;
  }

  get isEmpty(): boolean {
    return this.#next[HEAD] === HEAD;
  }

  get first(): number {
    return this.#next[HEAD];
  }

  after(node: number): number {
    return this.#next[node];
  }

  isCall(node: number): boolean {
    return this.#returnOf[node] !== 0;
  }

  callerOf(node: number): number {
    return this.#callers[node];
  }

  /** Returns the first return node. The list must not be empty. */
  firstReturn(): number {
    let node = this.first;
    while (this.isCall(node)) node = this.#next[node];
    return node;
  }

  /** Removes a call and its return. */
  lift(call: number): void {
    this.#unlink(call);
    this.#unlink(this.#returnOf[call]);
  }

  /** Undoes the most recent `lift` that is still in effect. The nodes are relinked in reverse order. */
  unlift(call: number): void {
    this.#link(this.#returnOf[call]);
    this.#link(call);
  }

  #unlink(node: number): void {
    this.#next[this.#previous[node]] = this.#next[node];
    this.#previous[this.#next[node]] = this.#previous[node];
  }

  #link(node: number): void {
    this.#next[this.#previous[node]] = node;
    this.#previous[this.#next[node]] = node;
  }
}
